// Conditions that would stop every leader in turn, or fill every disk: each has a bound, or a way out.

import { describe, expect, it } from 'vitest';
import { changeTarget, discardTransaction } from '../../../../src/engine/admin/index.ts';
import { countRecords } from '../../../../src/engine/backup/index.ts';
import { CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import { findLeftoverKeys } from '../../../../src/engine/queries/index.ts';
import { definitionKey, payloadKey, stateKey } from '../../../../src/engine/state/index.ts';
import { progressKey } from '../../../../src/engine/state/keyspace.ts';
import { DEFAULT_STORE_CONFIG } from '../../../../src/engine/store/index.ts';
import { InvariantViolated } from '../../../simulation/violation.ts';
import { expectBoundedPurge } from '../execution/bounded-purge.ts';
import { DEFAULTS, Replica, sagaInput } from '../machine/fixtures.ts';
import { applyEntry, StoreFixture } from '../store/harness.ts';
import { Cluster } from './simulated-cluster.ts';

const MIB = 2 ** 20;

it('P8: a purge reads about two MiB, however many large transactions it is given', () => {
  expectBoundedPurge(
    new Replica(),
    (replica, gids) => () => replica.apply({ kind: 'purge', gids }),
  );
});

it('P8: large values that are read at once are handed out in turns of their own', async () => {
  const fixture = new StoreFixture(1, DEFAULT_STORE_CONFIG);
  const store = await fixture.open();
  const keys = ['\x09a', '\x09b', '\x09c'];
  await applyEntry(
    store,
    1,
    keys.map((key) => [key, 'x'.repeat(MIB)]),
  );
  const turns: (() => void)[] = [];
  fixture.clock.defer = (run) => void turns.push(run);
  let readCount = 0;
  for (const key of keys) void store.reader.get(key).then(() => (readCount += 1));
  for (const expected of [0, 1, 2, 3]) {
    await fixture.clock.advance(0);
    expect(readCount).toBe(expected);
    turns.shift()?.();
  }
});

describe.each([
  ['a part', [progressKey('big', 0)]],
  ['a payload', [payloadKey('big', 0)]],
  ['its definition', [definitionKey('big')]],
  ['its state', [stateKey('big')]],
  ['both records', [definitionKey('big'), stateKey('big')]],
])('an unfinished transaction that lacks %s on every node', (_what, lostKeys) => {
  it('P8, LO1: ends no leader, is never taken for new, and can be discarded', async () => {
    const cluster = await new Cluster(3).start();
    const execute = (kind: 'prepare' | 'submit', transaction: ReturnType<typeof sagaInput>) =>
      cluster.settled(
        cluster.replica(0).coordinator.execute({ kind, transaction, defaults: DEFAULTS }, 9_000),
      );
    const big = sagaInput('big', 1, { payloads: [new Uint8Array(20_000)] });
    await execute('prepare', big);
    await cluster.pass(1_000);
    for (const host of cluster.hosts) host.kill(false);
    for (const { kv } of cluster.hosts) {
      for (const key of lostKeys)
        expect(kv.paths().some((path) => kv.loseKey(path, key))).toBe(true);
    }
    for (const host of cluster.hosts) host.start();
    await cluster.pass(5_000);
    await execute('submit', sagaInput('other', 0));
    expect(await cluster.run(1_000)).toEqual([false, false, false]);
    expect(await cluster.statusOf(0, 'other')).toBe('succeed');
    await expect(cluster.statusOf(0, 'big')).rejects.toThrow('assent txn discard');
    const { store, admin } = cluster.replica(0);
    const problems = async () => {
      const image = await cluster.settled(store.snapshot());
      return (await cluster.settled(countRecords(image).finally(() => image.close()))).problems;
    };
    expect(await problems()).not.toEqual([]);
    const discard = async (gid: string) => {
      const keys = await cluster.settled(findLeftoverKeys(store.reader, gid));
      return cluster.settled(
        admin.propose(discardTransaction, { gid, keys }, { actor: CLUSTER_ACTOR }),
      );
    };
    expect(await discard('g7')).toMatchObject({ code: 'NOT_POSSIBLE' });
    expect(await discard('ig')).toMatchObject({ code: 'NO_SUCH_THING' });
    expect(await discard('big')).toMatchObject({ kind: 'done' });
    expect(await problems()).toEqual([]);
    expect(await execute('prepare', big)).toMatchObject({ result: { kind: 'success' } });
    expect(await cluster.run(3_000)).toEqual([false, false, false]);
  });
});

it.each([
  ['number', { unfinishedMax: 3 }],
  ['bytes', { unfinishedBytesMax: 3_000 }],
])(
  'P8: a target that takes no calls gets no new transactions beyond their %s, whoever leads',
  async (_what, scheduler) => {
    const cluster = await new Cluster(3, 1_000, { scheduler }).start();
    const submit = async (gid: string, action = 'http://dead/do') => {
      const transaction = sagaInput(gid, 1, {
        steps: [{ action, compensate: '' }],
        payloads: [new Uint8Array(1_000)],
      });
      const outcome = await cluster.settled(
        cluster
          .replica(1)
          .coordinator.execute({ kind: 'submit', transaction, defaults: DEFAULTS }, 9_000),
      );
      await cluster.pass(100);
      return outcome.kind === 'applied' && outcome.result.kind === 'error'
        ? outcome.result.code
        : outcome.kind;
    };
    const pause = {
      target: 'http://dead:80',
      change: { kind: 'pause', forMs: null },
    } as const;
    expect(
      await cluster.settled(
        cluster.replica(0).admin.propose(changeTarget, pause, { actor: CLUSTER_ACTOR }),
      ),
    ).toMatchObject({ kind: 'done' });
    for (const gid of ['a', 'b', 'c']) expect(await submit(gid)).toBe('applied');
    expect([await submit('d'), await submit('a'), await submit('elsewhere', '')]).toEqual([
      'OVERLOADED',
      'applied',
      'applied',
    ]);
    await cluster.settled(cluster.replica(0).transferLeadership(100));
    await cluster.pass(6_000);
    expect([await submit('d'), await cluster.statusOf(1, 'd')]).toEqual(['OVERLOADED', 'absent']);
    await cluster.settled(
      cluster
        .replica(1)
        .coordinator.execute({ kind: 'forceStop', gid: 'b', by: 'test', reason: '' }, 9_000),
    );
    expect(await submit('d')).toBe('applied');
  },
);

it('an error in an observer of entries ends no node', async () => {
  const cluster = await new Cluster(1).start();
  const { monitor, coordinator, bootId } = cluster.replica(0);
  monitor.applied = () => {
    throw new InvariantViolated('P8', 'on purpose');
  };
  const request = {
    kind: 'submit',
    transaction: sagaInput('seen', 0),
    defaults: DEFAULTS,
  } as const;
  expect(await cluster.settled(coordinator.execute(request, 9_000))).toMatchObject({
    kind: 'applied',
  });
  expect(cluster.replica(0).bootId).toBe(bootId);
});
