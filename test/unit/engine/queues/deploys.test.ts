// A rolling deploy: workflows that only some of a queue's workers can run.

import { describe, expect, it } from 'vitest';
import { CALLBACK_ROW } from '../../../../src/engine/patterns/index.ts';
import { liveQueuesOf } from '../../../../src/engine/queues/live.ts';
import { QueueLeader } from './leader.ts';
import { ModelWorker, type Program } from './model-worker.ts';

const OLD: Program = { workflows: ['order'] };
const NEW: Program = { workflows: ['order'], step: (_item, done) => done() };

const oldWorkers = (node: QueueLeader, count: number): ModelWorker[] =>
  Array.from({ length: count }, (_, at) => new ModelWorker(node, `old-${at}`, OLD));
const runCounts = (workers: readonly ModelWorker[]): number[] =>
  workers.map(({ taken }) => taken.length);

describe('QU7: a workflow that a worker rejects', () => {
  it.each(['first', 'last'])(
    'reaches the new worker at once, if that has come %s',
    async (when) => {
      const node = new QueueLeader();
      const early = when === 'first' ? new ModelWorker(node, 'new', NEW) : undefined;
      const old = oldWorkers(node, 3);
      const fresh = early ?? new ModelWorker(node, 'new', NEW);
      const gids = Array.from({ length: 20 }, (_, at) => `g${at}`);
      for (const gid of gids) node.start(gid);
      await node.clock.advance(200);
      expect(fresh.taken.toSorted()).toEqual(gids.toSorted());
      expect(new Set(gids.map((gid) => node.statusOf(gid)))).toEqual(new Set(['succeed']));
      for (const { taken } of old) expect(taken).toEqual([...new Set(taken)]);
      expect(old.flatMap(({ taken }) => taken)).not.toEqual([]);
    },
  );

  it('goes to each worker once, and then backs off as after one error', async () => {
    const node = new QueueLeader();
    const old = oldWorkers(node, 4);
    node.start('g');
    await node.clock.advance(9_900);
    expect(runCounts(old)).toEqual([1, 1, 1, 1]);
    expect(liveQueuesOf(node.scheduler, node.clock.nowMs)).toMatchObject([{ backlog: 0 }]);
    await node.clock.advance(19_000);
    expect(runCounts(old)).toEqual([2, 2, 2, 2]);
    expect(node.committedNow('g')?.state.branches[CALLBACK_ROW].intervalMs).toBe(20_000);
  });

  it('costs a large fleet only a few runs after each further backoff', async () => {
    const node = new QueueLeader();
    const old = oldWorkers(node, 30);
    node.start('g');
    await node.clock.advance(9_000);
    expect(old.flatMap(({ taken }) => taken)).toHaveLength(30);
    await node.clock.advance(9_000);
    expect(old.flatMap(({ taken }) => taken).length).toBeLessThanOrEqual(35);
  });

  it('goes to a worker that arrives in the middle of a long backoff', async () => {
    const node = new QueueLeader();
    oldWorkers(node, 1);
    node.start('g');
    await node.clock.advance(100_000);
    const fresh = new ModelWorker(node, 'new', NEW);
    await node.clock.advance(100);
    expect([fresh.taken, node.statusOf('g')]).toEqual([['g'], 'succeed']);
  });

  it('waits for a new worker that is full, and takes its next place', async () => {
    const node = new QueueLeader();
    oldWorkers(node, 3);
    node.poll({ worker: 'new', room: 0 });
    node.start('g');
    await node.clock.advance(2_000);
    expect(await node.take({ worker: 'new', room: 1 })).toEqual(['g']);
  });

  it('stays where it is while its queue is paused', async () => {
    const node = new QueueLeader();
    oldWorkers(node, 1);
    node.start('g');
    await node.clock.advance(100);
    node.changeTarget('queue:shop', { kind: 'pause', forMs: null });
    const fresh = new ModelWorker(node, 'new', NEW);
    await node.clock.advance(5_000);
    expect(fresh.taken).toEqual([]);
  });
});

it.each(['assent.fanOut', 'assent.fanOutIndependent'])(
  'QU1: a slice of %s goes only to a worker that knows its items',
  async (slice) => {
    const node = new QueueLeader();
    const items = Array.from({ length: 200 }, () => 'x'.repeat(600));
    node.start('g', slice, 'shop', JSON.stringify({ items, workflow: 'payout' }));
    expect(await node.take({ worker: 'old', workflows: [slice, 'order'] })).toEqual([]);
    expect(liveQueuesOf(node.scheduler, node.clock.nowMs)[0]?.work).toMatchObject([
      { name: 'payout', workerCount: 0 },
    ]);
    const response = node.poll({ worker: 'new', workflows: [slice, 'payout'] });
    await node.clock.advance(20);
    expect(response.work).toMatchObject([{ gid: 'g', name: slice }]);
  },
);

it('a slice whose items have another queue goes to any worker of its own', async () => {
  const node = new QueueLeader();
  const input = { workflow: 'payout', start: { query_prepared: 'queue:bank' }, items: [1] };
  node.start('g', 'assent.fanOut', 'shop', JSON.stringify(input));
  expect(await node.take({ workflows: ['assent.fanOut', 'order'] })).toEqual(['g']);
});
