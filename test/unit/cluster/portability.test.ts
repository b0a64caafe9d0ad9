// The scripts of cluster/ keep to what macOS has: bash 3.2 and BSD tools. The imitation of macOS, under
// which test/deploy/package runs them, has the bash and the tools of Linux.

import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const LINES = readdirSync('cluster')
  .filter((name) => name.endsWith('.sh') || name === 'assent')
  .flatMap((name) => readFileSync(`cluster/${name}`, 'utf8').split('\n'))
  .filter((line) => !/^\s*#|if has_proc; then/.test(line));

it.each([
  [
    'bash 4',
    /\b(mapfile|readarray|coproc|BASHPID|EPOCH\w+|wait -n)\b|(declare|local) -[Agn]|\[-\d\]|(@Q|,,|\^\^)\}|&>>|\|&/,
  ],
  [
    "GNU's options",
    /\b(cp|cut|grep|head|ls|mkdir|mktemp|mv|paste|realpath|rm|rmdir|sed|sort|stat|tail|tar|tr|wc|xargs)( -\w+)* --\w|sed -i|stat -c|date -d|grep -P/,
  ],
  ['what only Linux has', /\/proc\/|\b(setsid|flock|nproc|tac|timeout \d)/],
])('no script uses %s', (_what, pattern) => {
  expect(LINES.filter((line) => pattern.test(line))).toEqual([]);
});
