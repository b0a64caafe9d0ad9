import { expect, it } from 'vitest';
import { mayHavePrefix, RouteNames } from '../../../../src/engine/transaction/index.ts';

it.each([
  ['/reserve', '/res', false],
  ['/reserve', '/reserve/seat', false],
  ['/reserve/seat', '/reserve', true],
  ['/reserve/seat', '/*/seat', true],
  ['/sellers/4711/pay', '/sellers/4711', true],
  ['/sellers/4711/pay', '/sellers/4711/refund', false],
  ['/a/b/c/d/e/f/g/h', '/a/b/c/d/e/f/g', true],
])('the route of %s may have the prefix %s: %s', (path, prefix, expected) => {
  expect(mayHavePrefix(new RouteNames(() => 100).routeOf(path), prefix)).toBe(expected);
});
