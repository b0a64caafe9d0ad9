// Lists and searches show each transaction once, whether it is live, in the history, or in both.

import { expect, it } from 'vitest';
import { CLUSTER_ACTOR } from '../../../../src/engine/machine/index.ts';
import { StateQueries, searchTransactions } from '../../../../src/engine/queries/index.ts';
import { LIVE_END } from '../../../../src/engine/state/index.ts';
import type { Store } from '../../../../src/engine/store/index.ts';
import { Replica, result, sagaInput } from '../machine/fixtures.ts';
import { StoreFixture } from '../store/harness.ts';

/** Created in this order. `x1` and `x5` are in the history, and `x2` has a live copy besides. */
async function mixed(): Promise<{ readonly store: Store; readonly node: StoreFixture }> {
  const replica = new Replica();
  const input = JSON.stringify({ untilMs: 0 });
  replica.operate({
    kind: 'directive',
    name: 'expireHistory',
    input,
    actor: CLUSTER_ACTOR,
    reason: '',
  });
  for (const gid of ['x0', 'x1', 'x2', 'x3', 'x4', 'x5']) {
    replica.submit(sagaInput(gid, 1));
    replica.nowMs += 1;
  }
  for (const gid of ['x1', 'x2', 'x5'])
    replica.operate({ kind: 'forceStop', gid, by: 'operator', reason: 'test' });
  replica.advance('x2', 'submitted', [result(1, 'success')]);
  const node = new StoreFixture(1);
  const store = await node.open();
  for (const [key, value] of replica.state.values) store.apply.put(key, value);
  store.apply.commitBatch({ index: 1, term: 1, timeMs: replica.nowMs });
  await store.flush();
  return { store, node };
}

async function searched(reader: Store['reader'], gidPrefix: string): Promise<string> {
  const gids: string[] = [];
  for (let cursor: string | undefined = ''; cursor !== undefined; ) {
    const search = { filter: { gidPrefix }, cursor, limit: 10, nowMs: 0 };
    const page = await searchTransactions(() => reader, search);
    gids.push(...page!.transactions.map(({ state }) => state.gid));
    cursor = page!.cursor;
  }
  return gids.join(' ');
}

it.each([1, 2, 9])('a list in pages of %i', async (limit) => {
  const { store, node } = await mixed();
  const queries = new StateQueries(() => store.reader, node.clock);
  const all = {
    status: undefined,
    type: undefined,
    createdFromMs: undefined,
    createdToMs: undefined,
  };
  const gids: string[] = [];
  let position = '';
  do {
    const page = await queries.list({ ...all, position, limit, bytesMax: 1_000_000 });
    gids.push(...page!.transactions.map(({ state }) => state.gid));
    position = page!.nextPosition;
  } while (position !== '');
  expect(gids.join(' ')).toBe('x5 x4 x3 x2 x1 x0');
});

it('a search, by time and by gid', async () => {
  const { reader } = (await mixed()).store;
  expect(await searched(reader, '')).toBe('x5 x4 x3 x2 x1 x0');
  expect(await searched(reader, 'x')).toBe('x0 x1 x2 x3 x4 x5');
});

it('a search by gid skips no live transaction when their states fill a page', async () => {
  const { reader } = (await mixed()).store;
  const withLargeStates: Store['reader'] = {
    get: (key) => reader.get(key),
    async range(range) {
      const pairs = await reader.range(range);
      if (range.gte >= LIVE_END) return pairs;
      return pairs.slice(0, 1).map(([key]) => [key, new Uint8Array(range.bytesMax ?? 0)]);
    },
  };
  expect(await searched(withLargeStates, 'x')).toBe('x0 x1 x2 x3 x4 x5');
});
