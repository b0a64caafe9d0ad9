// The search by name and label: state/terms.ts TI1, state/terms.ts TI2, and queries/candidates.ts.

import { describe, expect, it, onTestFinished } from 'vitest';
import { bootstrapCluster, Recovery } from '../../../../src/engine/backup/index.ts';
import { countRecords } from '../../../../src/engine/backup/record-counts.ts';
import { CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import { matches, type TransactionFilter } from '../../../../src/engine/descriptions/index.ts';
import { byKey, indexPairsOf, type Pair } from '../../../../src/engine/history/index.ts';
import { countTransactions, searchTransactions } from '../../../../src/engine/queries/index.ts';
import { findLeftoverKeys } from '../../../../src/engine/queries/leftover-keys.ts';
import { getUnexpired } from '../../../../src/engine/state/history.ts';
import {
  expiryOfValue,
  HISTORY_KEYS_FROM,
  hasSearchIndex,
  historyKey,
  isHistoryKey,
  readTransactionSync,
  SEARCH_START_KEY,
  type StateReader,
  stateKey,
  watermarkOf,
} from '../../../../src/engine/state/index.ts';
import { CLUSTER_VERSION_MAX } from '../../../../src/raft/index.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { Disk, sourceOf, TARGET } from '../backup/fixture.ts';
import { settled, startRestored } from '../backup/restored-replica.ts';
import { bareInput, DAY_MS, DEFAULTS, result, START_MS, sagaInput } from '../machine/fixtures.ts';
import { WithHistory } from '../machine/history-fixtures.ts';
import { seededRandom } from '../store/harness.ts';

const named = (name?: string, labels?: Record<string, string>) => ({
  options: { extensions: { ...(name && { name }), ...(labels && { labels }) } },
});

class Indexed extends WithHistory {
  keyCount = 0;
  readonly reader: StateReader = {
    get: async (key) => getUnexpired(this.state, key),
    range: async (range) => {
      const pairs = range.gte < HISTORY_KEYS_FROM ? this.#live(range) : this.#history(range);
      this.keyCount += Math.min(pairs.length, range.limit);
      return pairs.slice(0, range.limit);
    },
  };

  #live(range: { gte: string; lt: string }): readonly Pair[] {
    return this.state.keys(range).map((key) => [key, this.state.get(key)!]);
  }

  #history(range: { gte: string; lt: string }): readonly Pair[] {
    const watermarkMs = watermarkOf(this.state) ?? 0;
    const records = [...this.state.values].filter(
      ([key, value]) => isHistoryKey(key) && expiryOfValue(value) > watermarkMs,
    );
    return indexPairsOf(records, range).toSorted(byKey);
  }

  /** Below cluster version 13, a cluster had a history, and no index. */
  withoutIndex(): this {
    this.expire(0).state.delete(SEARCH_START_KEY);
    return this;
  }

  upgrade(): this {
    return this.expire(0);
  }

  get termKeys(): readonly string[] {
    return this.state.keys({ gte: '\x13', lt: '\x14' });
  }

  search(filter: TransactionFilter, limit?: number) {
    return searchAll(this.reader, filter, limit);
  }
}

async function searchAll(reader: StateReader, filter: TransactionFilter, limit = 100) {
  const found = { gids: [] as string[], scanned: 0, pageCount: 0 };
  for (let cursor: string | undefined = ''; cursor !== undefined; found.pageCount += 1) {
    const page = await searchTransactions(() => reader, { filter, cursor, limit, nowMs: 0 });
    found.gids.push(...page!.transactions.map(({ state }) => state.gid));
    found.scanned += page!.scanned;
    cursor = page!.cursor;
  }
  return found;
}

function upgraded(): Indexed {
  const node = new Indexed().upgrade();
  node.nowMs += 1;
  return node;
}

it.each([1, 2, 3])(
  'finds what a full scan finds, across an upgrade, late results and retention (seed %i)',
  async (seed) => {
    const random = seededRandom(seed);
    const pick = <T>(...all: readonly T[]): T => all[Math.floor(random.next() * all.length)]!;
    const node = new Indexed().withoutIndex();
    const gids: string[] = [];
    for (let at = 0; at < 160; at += 1) {
      if (at === 50) node.upgrade();
      const labels = { shop: pick('a', 'a', 'a', 'ä=b'), customer: pick('', '1', '2', '3', '4') };
      const more = named(pick('buy', 'buy', 'shop=a', undefined), pick(labels, labels, undefined));
      const gid = `${pick('g', 'ü')}${at}`;
      gids.push(gid);
      if (at % 5 === 0) node.prepare(bareInput(gid, { type: 'tcc', ...more }));
      else node.submit(sagaInput(gid, 1, more), { ...DEFAULTS, retentionMs: pick(1, 3) * DAY_MS });
      // A result for one that was stopped makes a live copy of its record.
      node.operate({
        kind: 'forceStop',
        gid: pick(...gids, ...gids.map(() => '-')),
        by: 'o',
        reason: '',
      });
      node.advance(pick(...gids), 'submitted', [result(1, 'success')], { to: 'succeed' });
      node.nowMs += pick(0, 0, 1);
    }
    node.nowMs += 2 * DAY_MS;
    node.expire(node.nowMs);
    const all = gids
      .flatMap((gid) => readTransactionSync(node.state, gid, 'withoutPayloads') ?? [])
      .sort(
        ({ state: a }, { state: b }) => b.createTimeMs - a.createTimeMs || (a.gid < b.gid ? -1 : 1),
      );
    expect(all.length).toBeLessThan(gids.length);
    expect(gids.map((gid) => node.placeOf(gid))).toEqual(
      expect.arrayContaining(['live', 'history', 'live,history']),
    );
    for (let round = 0; round < 150; round += 1) {
      const filter: TransactionFilter = {
        name: pick('buy', 'shop=a', undefined),
        labels: pick(['shop=a'], ['shop=ä=b'], ['customer=', 'shop=a'], ['customer=1', 'shop'], []),
        type: pick('tcc', 'saga', undefined, undefined),
        statuses: pick(['failed'], ['prepared', 'submitted'], undefined, undefined),
        createdFromMs: pick(START_MS + 10, START_MS + 30, undefined, undefined),
        createdToMs: pick(START_MS + 12, START_MS + 40, undefined, undefined),
      };
      const expected = all.filter((one) => matches(filter, one, 0)).map(({ state }) => state.gid);
      expect((await node.search(filter, pick(1, 3, 100))).gids).toEqual(expected);
      const { name, labels, ...rest } = filter;
      const counted: TransactionFilter[] = [
        filter,
        { ...rest, name },
        { ...rest, labels },
        { ...rest, labels: ['shop'] },
        { ...rest, name, gidPrefix: 'ü' },
      ];
      for (const one of counted) {
        expect(await countTransactions(() => node.reader, { filter: one, nowMs: 0 })).toEqual({
          count: all.filter((each) => matches(one, each, 0)).length,
          isComplete: true,
        });
      }
    }
  },
);

it.each<TransactionFilter>([{ name: 'buy' }, { labels: ['shop=a'], statuses: ['succeed'] }])(
  'counts %j without reading a transaction',
  async (filter) => {
    const node = upgraded();
    for (const gid of ['a', 'b', 'c']) node.finish(gid, named('buy', { shop: 'a' }));
    node.finish('d', named('sell', { shop: 'b' }));
    const get = (key: string) =>
      key === SEARCH_START_KEY ? node.reader.get(key) : expect.unreachable();
    const total = await countTransactions(() => ({ ...node.reader, get }), { filter, nowMs: 0 });
    expect(total).toEqual({ count: 3, isComplete: true });
  },
);

it('finds one that was stored in the millisecond in which the index began, before or after it', async () => {
  const node = new Indexed().withoutIndex();
  node.finish('a', named('buy'));
  node.upgrade().finish('b', named('buy'));
  node.nowMs += 1;
  node.expire(0).finish('c', named('buy'));
  node.nowMs += 1;
  node.expire(0).finish('other', named('sell'));
  expect(await node.search({ name: 'buy' })).toMatchObject({ gids: ['c', 'a', 'b'], scanned: 3 });
});

describe('among many', () => {
  const node = upgraded();
  for (let at = 0; at < 1_500; at += 1) {
    const more = named('buy', { shop: 'a', customer: String(at % 700) });
    if (at === 3) node.prepare(bareInput('g3', { type: 'tcc', ...more }));
    else node.finish(`g${at}`, more);
    node.nowMs += 1;
  }

  it.each<[TransactionFilter, string[]]>([
    [{ labels: ['customer=3'] }, ['g1403', 'g703', 'g3']],
    [{ name: 'buy', labels: ['shop=a', 'customer=3'] }, ['g1403', 'g703', 'g3']],
    [{ name: 'buy', statuses: ['prepared', 'failed'] }, ['g3']],
    [{ name: 'buy', type: 'tcc' }, ['g3']],
    [{ name: 'sell' }, []],
  ])('%j reads only its matches, in one page', async (filter, gids) => {
    node.keyCount = 0;
    expect(await node.search(filter, 10)).toEqual({ gids, scanned: gids.length, pageCount: 1 });
    expect(node.keyCount).toBeLessThan(30);
  });

  it('rejects a cursor that it never gave out', async () => {
    const search = { filter: { name: 'buy' }, cursor: '1AA', limit: 1, nowMs: 0 };
    expect(await searchTransactions(() => node.reader, search)).toBeUndefined();
  });
});

it('finds a typed workflow by its name', async () => {
  const node = upgraded();
  for (const name of ['buy', 'sell']) {
    const input = { queryPrepared: 'http://ap/', customData: JSON.stringify({ name }) };
    const transaction = bareInput(name, { type: 'workflow', ...input });
    node.operate({ kind: 'startWorkflow', transaction, defaults: DEFAULTS, run: 'r', events: [] });
  }
  expect(await node.search({ name: 'sell' })).toMatchObject({ gids: ['sell'], scanned: 1 });
});

it('writes nothing new for a transaction without terms, or before the index begins', () => {
  const [old, plain] = [new Indexed().withoutIndex(), upgraded()];
  old.nowMs += 1;
  for (const node of [old, plain]) node.finish('plain');
  expect(plain.state.get(historyKey('plain'))).toEqual(old.state.get(historyKey('plain')));
  old.submit(sagaInput('running', 1, named('buy')));
  old.finish('ended', named('buy'));
  expect([hasSearchIndex(old.state), old.termKeys]).toEqual([false, []]);
  expect(old.state.get(historyKey('ended'))?.[6]).toBe(1);
});

it('leaves no live key of a transaction that has ended, expired or was discarded', async () => {
  const node = upgraded();
  node.finish('ended', named('buy', { a: 'b' }));
  for (const gid of ['late', 'broken']) node.submit(sagaInput(gid, 1, named('buy')));
  node.operate({ kind: 'forceStop', gid: 'late', by: 'operator', reason: '' });
  node.advance('late', 'submitted', [result(1, 'success')]);
  expect(node.termKeys).toHaveLength(2);
  node.state.delete(stateKey('broken'));
  node.give('discardTransaction', {
    gid: 'broken',
    keys: await findLeftoverKeys(node.reader, 'broken'),
  });
  node.nowMs += 4 * DAY_MS;
  node.expire(node.nowMs).apply({ kind: 'purge', gids: ['late'] });
  expect(node.termKeys).toEqual([]);
  expect(await node.search({ name: 'buy' })).toMatchObject({ gids: [], scanned: 0 });
});

async function restored(old: Indexed, clock: ManualClock, version = CLUSTER_VERSION_MAX) {
  const disk = new Disk();
  const voters = TARGET.identity.voters.map((voter) => ({ ...voter, address: 'a:1' }));
  const identity = { ...TARGET.identity, voters, version };
  await bootstrapCluster(disk, sourceOf(old), { ...TARGET, identity });
  const replica = await startRestored(disk, clock, () => undefined);
  onTestFinished(() => settled(clock, replica.stop()));
  return replica;
}

it('is restored from a backup, which counts no term as a transaction', async () => {
  const clock = new ManualClock();
  const old = new Indexed();
  old.nowMs = clock.wallMs() - 1_000;
  old.upgrade().nowMs += 1;
  old.finish('ended', named('buy', { a: 'b' }));
  old.submit(sagaInput('running', 1, named('buy')));
  old.finish('other', named('sell'));
  const replica = await restored(old, clock);
  expect(await settled(clock, searchAll(replica.store.reader, { name: 'buy' }))).toMatchObject({
    gids: ['ended', 'running'],
    scanned: 2,
  });
  const image = await settled(clock, replica.store.snapshot());
  expect(await settled(clock, countRecords(image))).toMatchObject({
    transactionCount: 3,
    problems: [],
  });
  await image.close();
});

it('LT4: is started by the leader that is in office when the upgrade is finalized', async () => {
  const clock = new ManualClock();
  const old = new Indexed();
  old.nowMs = clock.wallMs() - 1_000;
  const replica = await restored(old.withoutIndex(), clock, 12);
  await settled(clock, new Promise<void>((resolve) => clock.after(3_000, resolve)));
  expect(hasSearchIndex(replica.store.apply)).toBe(false);
  const finalize = { kind: 'finalize', clusterVersion: CLUSTER_VERSION_MAX } as const;
  const outcome = await settled(clock, replica.members.change(finalize, 5_000));
  expect(outcome).toMatchObject({ kind: 'done' });
  await settled(clock, new Recovery(replica).release(5_000, { actor: CLUSTER_ACTOR, reason: '' }));
  await settled(clock, new Promise<void>((resolve) => clock.after(3_000, resolve)));
  expect(hasSearchIndex(replica.store.apply)).toBe(true);
});
