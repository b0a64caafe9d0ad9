import { expect, it } from 'vitest';
import { addReceiptRoute, sendsReceipts } from '../../../../src/engine/state/receipt-routes.ts';
import { MemoryState } from '../machine/fixtures.ts';

it('a route is known only by its own receipt, although routes share buckets', () => {
  const state = new MemoryState();
  const routes = Array.from({ length: 1_000 }, (_, at) => `http://bank/${at}`);
  const added = routes.slice(0, 500);
  for (const route of added) addReceiptRoute(state, route);
  expect(state.values.size).toBeLessThan(added.length);
  expect(routes.filter((route) => sendsReceipts(state, route))).toEqual(added);
});
