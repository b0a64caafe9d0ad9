// Text of strangers does no harm on a terminal, in a shell or in a spreadsheet.

import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { csvLine } from '../../../src/cli/csv.ts';
import {
  durationText,
  jsonLine,
  numberText,
  operand,
  sanitize,
  shellQuote,
  timeText,
} from '../../../src/cli/text.ts';

const HOSTILE = '\x1b]0;title\x07\x9b2J\r\n\x7f\u202e\u2066\u200b\u2028\u{e0041}\ud800';

it('control characters and turns of direction become visible, in keys too, and letters stay', () => {
  const [pair] = Object.entries(sanitize({ [HOSTILE]: [HOSTILE] }));
  expect(String(pair)).toMatch(/^\\u001b\]0;title[ -~]+$/);
  expect(sanitize('Überweisung 转账 🙂')).toBe('Überweisung 转账 🙂');
});

it('JSON is safe on a terminal, and still exact', () => {
  expect(jsonLine({ gid: HOSTILE })).toMatch(/^[ -~]+$/);
  expect(JSON.parse(jsonLine({ gid: HOSTILE }))).toEqual({ gid: HOSTILE });
});

it('a gid in a hint stays one word when it is pasted into a shell', () => {
  const gids = ["a'; echo b '", '$(echo a)', '`echo a`', 'a b', '*', '~', "\\'", '#a', '{a,b}'];
  const printed = execFileSync('bash', ['-c', `printf '%s\\n' ${gids.map(shellQuote).join(' ')}`]);
  expect(printed.toString()).toBe(`${gids.join('\n')}\n`);
  expect(operand('--all')).toBe("-- '--all'");
});

it('no cell of a CSV file is a formula', () => {
  expect(csvLine(['=1+1', '+a', '-a', ' @a', 'a;=b', 'a,"b"', 'a-b', -1, null])).toBe(
    `'=1+1,'+a,'-a,' @a,"a;'=b","a,""b""",a-b,-1,`,
  );
});

it('numbers and times are easy to read', () => {
  expect([999, 10_000, 1_234_567, 0.0125].map(numberText)).toEqual([
    '999',
    '10,000',
    '1,234,567',
    '0.0125',
  ]);
  expect([-5, 59_600, 3_660_000, 90_000_000].map(durationText)).toEqual([
    '0s',
    '1m 0s',
    '1h 1m',
    '1d 1h',
  ]);
  expect([1_500, 9e15].map(timeText)).toEqual(['1970-01-01T00:00:01Z', '9000000000000000 ms']);
});
