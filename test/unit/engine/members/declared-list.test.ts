import { expect, it } from 'vitest';
import { validateAddressList } from '../../../../src/engine/members/declared.ts';

it.each([
  ['a:1 b:1 c:1', undefined],
  ['a:1 b:1', 'declare 3 to 9 addresses, not 2'],
  ['a:1 a:2 a:3 a:4 a:5 a:6 a:7 a:8 a:9 a:10', 'declare 3 to 9 addresses, not 10'],
  ['a:1 b:1 A.:1', 'A.:1 is named twice'],
])('checks the declared list %s', (list, problem) => {
  expect(validateAddressList(list.split(' '))).toBe(problem);
});
