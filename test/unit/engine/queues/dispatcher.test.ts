// Queues on a leader: which worker gets what, and what happens when a worker or a response is lost.

import { describe, expect, it } from 'vitest';
import { type Answer, audienceOf } from '../../../../src/engine/queues/index.ts';
import { hasWorkForWorkers, liveQueuesOf } from '../../../../src/engine/queues/live.ts';
import { WORKER_SLOTS_MAX } from '../../../../src/engine/queues/worker-slots.ts';
import { QueueLeader } from './leader.ts';

const numbered = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const liveOf = (node: QueueLeader) => liveQueuesOf(node.scheduler, node.clock.nowMs);

async function withBacklog(gids: readonly string[], name?: string): Promise<QueueLeader> {
  const node = new QueueLeader();
  for (const gid of gids) {
    node.start(gid, name);
    await node.clock.advance(1);
  }
  await node.clock.advance(20);
  return node;
}

describe('workflows', () => {
  it('go to an open poll, many in one response, and never to a transport', async () => {
    const node = new QueueLeader();
    const response = node.poll();
    for (const gid of ['a', 'b', 'c']) node.start(gid);
    await node.clock.advance(20);
    expect(response.work?.map(({ gid }) => gid).toSorted()).toEqual(['a', 'b', 'c']);
    expect(node.caller.askedCount).toBe(0);
  });

  it('QU1: go only to a worker of their queue that knows their name, within its room', async () => {
    const node = await withBacklog(['a', 'b', 'c']);
    node.start('new', 'refund');
    node.start('foreign', 'order', 'bank');
    expect(await node.take({ room: 2 })).toEqual(['a', 'b']);
    expect(await node.take({ room: 0 })).toEqual([]);
    expect(await node.take()).toEqual(['c']);
    expect(await node.take()).toEqual([]);
    expect(await node.take({ worker: 'b', workflows: ['order', 'refund'] })).toEqual(['new']);
  });

  it('QU1: a token with a prefix gets only the gids with that prefix', async () => {
    const node = await withBacklog(['other-1', 'sh-1', 'shop-1', 's-1', 'sh-2']);
    expect(await node.take({}, { name: 't', gidPrefix: 'shop' })).toEqual(['shop-1']);
    const short = await node.take({}, { name: 'u', gidPrefix: 'sh' });
    expect(short).toEqual(['sh-1', 'sh-2']);
    node.start('other-2');
    await node.clock.advance(20);
    expect((await node.take()).toSorted()).toEqual(['other-1', 'other-2', 's-1']);
  });

  it('QU2, CL6: wait without a worker at no cost, and count no attempt', async () => {
    const node = await withBacklog(numbered('g', 30));
    const [commands, loads] = [node.committed.length, node.loadCount];
    await node.clock.advance(3_600_000);
    expect([node.committed.length, node.loadCount]).toEqual([commands, loads]);
    expect(node.scheduler.stats().runningCount).toBe(0);
    expect(liveOf(node)).toMatchObject([{ name: 'shop', backlog: 30, workerCount: 0 }]);
    expect(liveOf(node)[0]?.oldestWaitMs).toBeGreaterThanOrEqual(3_600_000);
    expect([...(await node.take()), ...(await node.take())]).toEqual(numbered('g', 30));
  });

  it('take turns by name, so a checkout does not wait behind a batch', async () => {
    const node = await withBacklog(numbered('batch', 400), 'billing');
    const worker = { workflows: ['billing', 'checkout'], room: 1 };
    expect(await node.take(worker)).toEqual(['batch0']);
    node.start('checkout', 'checkout');
    await node.clock.advance(20);
    const next = [await node.take(worker), await node.take(worker), await node.take(worker)];
    expect(next.flat()).toEqual(['batch1', 'checkout', 'batch2']);
  });

  it('QU6: stop coming while a worker begins none of those that it has', async () => {
    const node = await withBacklog(numbered('g', 100));
    expect(await node.take()).toHaveLength(32);
    const next = node.poll();
    await node.clock.advance(2_500);
    expect(next.work).toBeUndefined();
  });

  it('spread over the idle workers', async () => {
    const node = new QueueLeader();
    const responses = ['a', 'b', 'c'].map((worker) => node.poll({ worker }));
    for (const gid of numbered('g', 3)) node.start(gid);
    await node.clock.advance(20);
    expect(responses.map(({ work }) => work?.length)).toEqual([1, 1, 1]);
  });

  it('QU3: are delivered again after a lost response, to a poll that is newer than the loss', async () => {
    const node = new QueueLeader();
    const dead = numbered('dead', 5).map((worker) => node.poll({ worker }));
    node.start('g');
    const commands = node.committed.length;
    await node.clock.advance(2_000);
    const live = node.poll({ worker: 'live' });
    await node.clock.advance(1_300);
    expect(dead.flatMap(({ work }) => work ?? [])).toHaveLength(1);
    expect(live.work).toMatchObject([{ gid: 'g' }]);
    expect(node.committed).toHaveLength(commands);
  });

  it('keep their place in a backlog, if the response that carried them is lost', async () => {
    const node = await withBacklog(numbered('g', 20));
    expect(await node.take({ worker: 'dead', room: 3 })).toEqual(['g0', 'g1', 'g2']);
    await node.clock.advance(3_300);
    expect(await node.take({ room: 4 })).toEqual(['g0', 'g1', 'g2', 'g3']);
  });

  it('QU3: are not delivered again while a run has the lease, but when it expires', async () => {
    const node = await withBacklog(['g']);
    expect(await node.take()).toEqual(['g']);
    node.run('g', false);
    expect(node.scheduler.stats().inflightCallCount).toBe(0);
    await node.clock.advance(14_000);
    expect(await node.take()).toEqual([]);
    await node.clock.advance(1_100);
    expect(liveOf(node)).toMatchObject([{ backlog: 1 }]);
    node.run('g');
    expect([node.statusOf('g'), liveOf(node)[0]?.backlog]).toEqual(['succeed', 0]);
  });

  it('leave the backlog when a run takes their lease directly', async () => {
    const node = await withBacklog(['a', 'b']);
    node.run('a', false);
    expect(await node.take()).toEqual(['b']);
  });

  it('come back soon if a worker is busy, and after a backoff if it fails', async () => {
    const node = await withBacklog(['g']);
    const answer = async (outcome: Answer['outcome']): Promise<void> => {
      const response = node.poll();
      await node.clock.advance(20);
      const id = response.work?.[0]?.id ?? '';
      node.scheduler.dispatcher.answer('shop', { id, gid: 'g', outcome, detail: 'no access' });
      await node.clock.advance(1_000);
    };
    await answer('busy');
    expect(node.advances).toEqual([]);
    await answer('error');
    expect(node.advances).toMatchObject([
      { results: [{ outcome: 'unknown', detail: 'threw in its worker: no access' }] },
    ]);
    expect(await node.take()).toEqual([]);
    await node.clock.advance(25_000);
    expect(await node.take()).toEqual(['g']);
  });

  it('go to another worker if theirs does not poll again', async () => {
    const node = await withBacklog(['a']);
    expect(await node.take()).toEqual(['a']);
    node.run('a');
    node.start('b');
    await node.clock.advance(20);
    const other = node.poll({ worker: 'other' });
    await node.clock.advance(800);
    expect(other.work).toMatchObject([{ gid: 'b' }]);
  });

  /** `b` waits for the next poll of a worker that has just got `a`. */
  async function betweenPolls(): Promise<QueueLeader> {
    const node = await withBacklog(['a']);
    expect(await node.take()).toEqual(['a']);
    node.run('a');
    node.start('b');
    await node.clock.advance(20);
    expect(node.scheduler.stats().inflightCallCount).toBe(1);
    return node;
  }

  it('QU1: that are set aside for a worker go only to a poll that still names them', async () => {
    const node = await betweenPolls();
    expect(await node.take({ workflows: ['refund'] })).toEqual([]);
    expect(await node.take({ worker: 'other' })).toEqual(['b']);
  });

  it('that are set aside for a worker are not delivered after a pause', async () => {
    const node = await betweenPolls();
    node.changeTarget('queue:shop', { kind: 'pause', forMs: null });
    expect(await node.take()).toEqual([]);
    expect(liveOf(node)).toMatchObject([{ heldBack: 1 }]);
  });

  it('reach a worker again after a failover, which ends the open polls', async () => {
    const node = await withBacklog(['a', 'b']);
    expect(await node.take({ room: 1 })).toEqual(['a']);
    const open = node.poll({ worker: 'idle', workflows: ['refund'] });
    node.leadAgain();
    expect(open.work).toEqual([]);
    await node.clock.advance(500);
    expect([...(await node.take()), ...(await node.take())].toSorted()).toEqual(['a', 'b']);
  });

  it('are not delivered by a leader without its dispatch lease', async () => {
    const node = await withBacklog(['g']);
    node.lease = false;
    expect(await node.take()).toEqual([]);
    node.lease = true;
    await node.clock.advance(50);
    expect(node.scheduler.stats().inflightCallCount).toBe(1);
  });
});

describe('a pause or a limit of the queue', () => {
  it('holds the work back until the queue is resumed', async () => {
    const node = await withBacklog(['a']);
    node.changeTarget('queue:shop', { kind: 'pause', forMs: null });
    node.start('b');
    expect(await node.take()).toEqual([]);
    expect(liveOf(node)).toMatchObject([{ backlog: 2, heldBack: 2, work: [] }]);
    node.changeTarget('queue:shop', { kind: 'resume' });
    const first = node.poll();
    await node.clock.advance(100);
    const gids = [...(first.work ?? []).map(({ gid }) => gid), ...(await node.take())];
    expect(gids.toSorted()).toEqual(['a', 'b']);
  });

  it('paces the deliveries', async () => {
    const node = await withBacklog(numbered('g', 100));
    node.changeTarget('queue:shop', { kind: 'limits', limits: { callsPerSecond: 10 } });
    let count = 0;
    for (let round = 0; round < 150; round += 1) {
      const gids = await node.take();
      for (const gid of gids) node.run(gid);
      count += gids.length;
    }
    expect(count).toBeGreaterThanOrEqual(25);
    expect(count).toBeLessThanOrEqual(41);
  });

  /** A worker takes `room` workflows, as fast as it gets them. */
  async function fill(node: QueueLeader, room: number, workflows = ['order']): Promise<string[]> {
    const gids: string[] = [];
    while (gids.length < room) {
      const response = node.poll({ room: room - gids.length, workflows });
      while (response.work === undefined) await node.clock.advance(10);
      expect(response.work).not.toEqual([]);
      await node.clock.advance(10);
      for (const { gid } of response.work) node.run(gid);
      gids.push(...response.work.map(({ gid }) => gid));
    }
    return gids;
  }

  it.each([{ callsPerSecond: 10 }, { concurrency: 2 }])(
    'QU5: does not read the backlog again whenever the worker is full, with %o',
    async (limits) => {
      const node = await withBacklog(numbered('g', 200));
      node.changeTarget('queue:shop', { kind: 'limits', limits });
      const [loads, startMs] = [node.loadCount, node.clock.nowMs];
      const gids: string[] = [];
      for (let round = 0; round < 10; round += 1) {
        gids.push(...(await fill(node, 5)));
        await node.clock.advance(300);
      }
      expect(node.loadCount - loads).toBeLessThan(5 * gids.length);
      expect(gids).toEqual(numbered('g', 50));
      expect(node.clock.nowMs - startMs).toBeLessThan(8_000);
    },
  );

  it('QU5: serves a backlog that exceeds the room at the limit, and a checkout in turn', async () => {
    const node = await withBacklog(numbered('g', 200));
    node.changeTarget('queue:shop', { kind: 'limits', limits: { callsPerSecond: 10 } });
    const worker = { workflows: ['order', 'checkout'], room: 10 };
    const gids: string[] = [];
    let response = node.poll(worker);
    for (let round = 0; round < 200; round += 1) {
      if (round === 100) node.start('checkout', 'checkout');
      if (round === 120) expect(gids).toContain('checkout');
      await node.clock.advance(20);
      if (response.work === undefined) continue;
      for (const { gid } of response.work) node.run(gid);
      gids.push(...response.work.map(({ gid }) => gid));
      response = node.poll(worker);
    }
    expect(gids.length).toBeGreaterThanOrEqual(39);
  });

  it('QU5: lets the backlog follow when the items at the throttle have ended there', async () => {
    const node = await withBacklog(['a', 'b']);
    node.changeTarget('queue:shop', { kind: 'pause', forMs: null });
    const response = node.poll({ room: 1 });
    await node.clock.advance(20);
    expect(response.work).toBeUndefined();
    expect(hasWorkForWorkers(node.scheduler.dispatcher)).toBe(false);
    node.run('a');
    node.changeTarget('queue:shop', { kind: 'resume' });
    await node.clock.advance(100);
    expect(response.work).toMatchObject([{ gid: 'b' }]);
  });
});

describe('a check-back', () => {
  async function due(): Promise<QueueLeader> {
    const node = new QueueLeader();
    node.prepare('m', 'orders-db');
    await node.clock.advance(36_000);
    return node;
  }

  async function deliver(node: QueueLeader): Promise<string> {
    const response = node.poll({ barriers: ['orders-db'] });
    await node.clock.advance(20);
    expect(response.work).toMatchObject([{ gid: 'm', kind: 'checkBack', name: 'orders-db' }]);
    return response.work?.[0]?.id ?? '';
  }

  it('QU1: stays prepared while no worker has its barrier', async () => {
    const node = await due();
    expect(await node.take({ barriers: ['other-db'], workflows: ['orders-db'] })).toEqual([]);
    await node.clock.advance(86_400_000);
    expect([node.statusOf('m'), node.caller.askedCount]).toEqual(['prepared', 0]);
    expect(liveOf(node)[0]?.work).toMatchObject([{ kind: 'checkBack', name: 'orders-db' }]);
  });

  it.each([
    ['committed', 'succeed', ['action 01']],
    ['not_committed', 'failed', []],
    ['busy', 'prepared', []],
    ['error', 'prepared', []],
  ] as const)('that is answered %s leaves the message %s', async (outcome, status, calls) => {
    const node = await due();
    const id = await deliver(node);
    node.scheduler.dispatcher.answer('shop', { id, gid: 'm', outcome, detail: '' });
    await node.clock.advance(100);
    expect([node.statusOf('m'), node.caller.sequence]).toEqual([status, calls]);
  });

  it('QU3: is decided by no silence, and by no answer of another delivery or queue', async () => {
    const node = await due();
    const { dispatcher } = node.scheduler;
    const lost = await deliver(node);
    await node.clock.advance(60_000);
    const id = await deliver(node);
    dispatcher.answer('shop', { id: lost, gid: 'm', outcome: 'not_committed', detail: '' });
    dispatcher.answer('bank', { id, gid: 'm', outcome: 'not_committed', detail: '' });
    node.leadAgain();
    dispatcher.answer('shop', { id, gid: 'm', outcome: 'not_committed', detail: '' });
    await node.clock.advance(100);
    expect([node.statusOf('m'), node.caller.askedCount]).toEqual(['prepared', 0]);
  });

  it('QU1: follows its address to another barrier, while it waits', () => {
    const { dispatcher } = new QueueLeader().scheduler;
    for (const name of ['wrong-db', 'orders-db'])
      dispatcher.admit('m', audienceOf('shop', { kind: 'checkBack', name }, 'm'), 0);
    expect(dispatcher.waiterOf('m')?.list.audience.name).toBe('orders-db');
  });

  it('QU3: that is in flight at an abort is not recorded as a success', async () => {
    const node = await due();
    await deliver(node);
    node.applyNow(node.request({ kind: 'abort', gid: 'm', type: 'msg', rollbackReason: '' }));
    await node.clock.advance(100);
    expect([node.statusOf('m'), node.advances]).toEqual(['failed', []]);
    expect(node.scheduler.stats().inflightCallCount).toBe(0);
  });

  it('that is in flight does not delay the message after its submit', async () => {
    const node = await due();
    await deliver(node);
    const { definition } = node.committedNow('m') ?? {};
    await node.submit({ gid: 'm', type: 'msg', options: {}, steps: definition?.steps } as never);
    await node.clock.advance(50);
    expect(node.statusOf('m')).toBe('succeed');
  });
});

describe('polls', () => {
  it('end empty after their wait, at the next poll, and when the worker leaves', async () => {
    const node = new QueueLeader();
    const first = node.poll();
    await node.clock.advance(2_900);
    expect(first.work).toBeUndefined();
    await node.clock.advance(400);
    const [second, third] = [node.poll(), node.poll()];
    expect([first.work, second.work, third.work]).toEqual([[], [], undefined]);
    node.poll({ isLeaving: true });
    node.start('g');
    await node.clock.advance(20);
    expect(third.work).toEqual([]);
    expect(liveOf(node)).toMatchObject([{ workerCount: 0, backlog: 1 }]);
  });

  it('that arrive late replace no newer one', async () => {
    const node = new QueueLeader();
    const [newer, late] = [node.poll({ seq: 9 }), node.poll({ seq: 8 })];
    node.start('g');
    await node.clock.advance(20);
    expect([newer.work?.length, late.work]).toEqual([1, []]);
  });

  it('of one token take at most half of the slots, which silent workers give back', async () => {
    const node = new QueueLeader();
    const workflows = numbered('w', 1_000);
    for (const worker of numbered('a', WORKER_SLOTS_MAX / 20)) node.poll({ worker, workflows });
    expect(() => node.poll({ worker: 'more' })).toThrow('too many workers');
    expect(node.poll({}, { name: 'other' })).toEqual({});
    await node.clock.advance(14_000);
    expect(liveOf(node)).toEqual([]);
    expect(node.poll({ worker: 'more' })).toEqual({});
  });
});

it('QU4: a queue holds at most half of the limit in memory, and the rest still runs', async () => {
  const node = new QueueLeader({ config: { heldBackMax: 20 } });
  for (const gid of numbered('g', 30)) node.start(gid);
  await node.clock.advance(20);
  expect(liveOf(node)).toMatchObject([{ backlog: 10 }]);
  for (let round = 0; round < 200; round += 1) for (const gid of await node.take()) node.run(gid);
  expect(new Set(numbered('g', 30).map((gid) => node.statusOf(gid)))).toEqual(new Set(['succeed']));
});
