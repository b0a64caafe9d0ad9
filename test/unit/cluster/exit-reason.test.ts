// Why a node ended, as cluster/start.sh tells it from the log of the node.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';

const SCRIPT = join(import.meta.dirname, '../../../cluster/exit-reason.mjs');
const lastWords = (...lines: readonly string[]): string =>
  execFileSync(process.execPath, [SCRIPT], { input: lines.join('\n'), encoding: 'utf8' }).trim();

const STACK = [
  '    at finalizeResolution (node:internal/modules/esm/resolve:275:11)',
  '    at ModuleLoader.resolve (node:internal/modules/esm/loader:640:38) {',
  "  code: 'ERR_MODULE_NOT_FOUND',",
  "  [cause]: Error: ENOENT: no such file or directory, open '/x'",
  "      at open (node:fs:1:1) { code: 'ENOENT' }",
  '}',
  '',
  'Node.js v24.1.0',
];
const RECORD = '{"level":"error","msg":"a branch failed"}';

it.each([
  [
    'an error that nobody caught',
    [
      RECORD,
      'node:internal/modules/esm/resolve:275',
      '    throw new ERR_MODULE_NOT_FOUND(',
      '          ^',
      '',
      "Error [ERR_MODULE_NOT_FOUND]: Cannot find package 'pino' imported from /a/log.js",
      ...STACK,
    ],
    "Cannot find package 'pino' imported from /a/log.js",
  ],
  [
    'an error whose text is its own line',
    ['TypeError: x is not a function', ...STACK],
    'x is not a function',
  ],
  [
    'what the node says itself',
    ['assent-node: ConfigError: no such port', ...STACK],
    'no such port',
  ],
  ['the last record of an error', [RECORD, '{"level":"info","msg":"stopped"}'], 'a branch failed'],
  ['a text without an error', ['Segmentation fault', '}'], 'Segmentation fault'],
])('tells the message of %s, without the stack', (_what, lines, message) => {
  expect(lastWords(...lines)).toBe(message);
});
