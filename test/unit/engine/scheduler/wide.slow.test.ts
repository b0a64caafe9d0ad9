// Transactions with thousands of rows: what they may cost everybody else.

import { describe, expect, it } from 'vitest';
import type { Cancel } from '../../../../src/base/ports.ts';
import { createPatterns, type Pattern } from '../../../../src/engine/patterns/index.ts';
import { WidePacer } from '../../../../src/engine/scheduler/wide-pacer.ts';
import type { TransactionInput } from '../../../../src/engine/transaction/index.ts';
import { ManualClock } from '../../../support/scheduler-clock.ts';
import {
  NODE_DEFAULTS,
  type NodeOptions,
  SchedulerNode,
  saga,
} from '../../../support/scheduler-node.ts';

/** A node that counts the rows of every transaction that its scheduler examines. */
function countingNode(options: NodeOptions = {}) {
  const count = { looks: 0, rows: 0 };
  const counted = (pattern: Pattern | undefined): Pattern | undefined =>
    pattern && {
      ...pattern,
      next(transaction, nowMs, knowledge) {
        count.looks += 1;
        count.rows += transaction.state.branches.length;
        return pattern.next(transaction, nowMs, knowledge);
      },
    };
  const { saga: sagas, msg } = createPatterns();
  const patterns = { ...createPatterns(), saga: counted(sagas), msg: counted(msg) };
  const node = new SchedulerNode({ ...options, patterns });
  node.lead();
  return { node, count };
}

function concurrentSaga(gid: string, steps: number): TransactionInput {
  return saga(gid, steps, {
    customData: '{"concurrent":true}',
    steps: Array.from({ length: steps }, () => ({ action: 'http://hung/act', compensate: '' })),
  });
}

function message(gid: string, urls: readonly string[]): TransactionInput {
  return saga(gid, 0, {
    type: 'msg',
    options: { concurrent: true },
    steps: urls.map((action) => ({ action, compensate: '' })),
    payloads: urls.map(() => new Uint8Array([123])),
  });
}

/** Its timers only run every five milliseconds. */
class LateClock extends ManualClock {
  override after(delayMs: number, run: () => void): Cancel {
    return super.after(Math.ceil((this.nowMs + delayMs + 0.001) / 5) * 5 - this.nowMs, run);
  }
}

describe('wide transactions', () => {
  it.each([
    ['never answers', { kind: 'hang' }],
    ['fails at once', { kind: 'unknown', detail: 'connection reset' }],
    ['has a full queue', { kind: 'notSent', reason: 'queueFull' }],
    ['cannot be reached', { kind: 'unreachable' }],
  ] as const)(
    'examine a bounded number of rows a second when their service %s',
    async (_name, plan) => {
      const { node, count } = countingNode();
      node.caller.answer = () => plan;
      for (let i = 0; i < 4; i += 1) await node.submit(concurrentSaga(`wide${i}`, 500));
      await node.clock.advance(1000);
      // A fifth of the time, at the two microseconds that a row beyond the first 64 is taken to cost.
      expect(count.rows - 64 * count.looks).toBeLessThan(100_000 * 1.05);
      expect(count.looks).toBeGreaterThanOrEqual(4);
    },
  );

  it('record many results in several commands, each of which the log takes', async () => {
    const { node } = countingNode({ commitMs: 200 });
    await node.submit(
      message(
        'g',
        Array.from({ length: 1_500 }, (_, at) => `http://s${at % 20}/`),
      ),
    );
    await node.clock.advance(60_000);
    expect((await node.statuses('g'))[0]).toBe('succeed');
    const counts = node.committed.map(({ command }) =>
      command.kind === 'advance' ? command.results.length : 0,
    );
    expect(Math.max(...counts)).toBe(512);
    expect(counts.reduce((sum, count) => sum + count, 0)).toBe(1_500);
  });

  it('have their part of the time also on a busy node, where timers are late', async () => {
    const clock = new LateClock();
    let looks = 0;
    const turns = new WidePacer<{ rowCount: number }>(clock, () => {
      looks += 1;
    });
    for (let ms = 0; ms < 1000; ms += 5) {
      for (let i = 0; i < 20; i += 1) turns.add({ rowCount: 128 });
      await clock.advance(5);
    }
    // A fifth of a second is enough for 1,562 looks at 64 further rows.
    expect(looks).toBeGreaterThan(1_400);
    expect(looks).toBeLessThan(1_600);
  });

  it('save up no time while there are none', async () => {
    const clock = new ManualClock();
    let looks = 0;
    const turns = new WidePacer<{ rowCount: number }>(clock, () => {
      looks += 1;
    });
    turns.add({ rowCount: 128 });
    await clock.advance(3_600_000);
    for (let i = 0; i < 1_000; i += 1) turns.add({ rowCount: 128 });
    await clock.advance(0);
    // The first one, and what five milliseconds are enough for.
    expect(looks).toBeLessThan(10);
  });

  it('that are barely wide are not all evaluated without yielding', async () => {
    const clock = new ManualClock();
    let looks = 0;
    const turns = new WidePacer<{ rowCount: number }>(clock, () => {
      looks += 1;
    });
    for (let i = 0; i < 1_000; i += 1) turns.add({ rowCount: 64 });
    await clock.advance(0);
    expect(looks).toBeLessThan(100);
  });

  it('that are barely wide are barely slowed', async () => {
    const { node } = countingNode();
    node.caller.answer = () => ({ kind: 'success', afterMs: 1 });
    for (let i = 0; i < 50; i += 1) await node.submit(saga(`g${i}`, 33));
    await node.clock.advance(500);
    expect(node.caller.written).toHaveLength(50 * 33);
  });

  it('deal with everything that happened in one look', async () => {
    const { node, count } = countingNode();
    node.caller.answer = () => ({ kind: 'success', afterMs: 5 });
    await node.submit(concurrentSaga('g', 1000));
    await node.clock.advance(1000);
    expect((await node.statuses('g'))[0]).toBe('succeed');
    expect(count.looks).toBeLessThan(100);
  });

  it('CL2: have a bounded number of calls under way', async () => {
    const { node } = countingNode({ config: { callsPerTransactionMax: 100 } });
    node.caller.answer = () => ({ kind: 'hang' });
    await node.submit(concurrentSaga('g', 1000));
    await node.clock.advance(1000);
    expect(node.caller.inflightCount).toBeGreaterThanOrEqual(50);
    expect(node.caller.inflightCount).toBeLessThanOrEqual(100);
  });

  it('CL2: reach all other services while one never answers', async () => {
    const { node } = countingNode({ config: { callsPerTransactionMax: 100 } });
    node.caller.answer = ({ url }) => ({
      kind: url.startsWith('http://hung/') ? 'hang' : 'success',
    });
    const hung = Array.from({ length: 1000 }, () => 'http://hung/in');
    const healthy = Array.from({ length: 200 }, (_, i) => `http://s${i % 3}/in`);
    await node.submit(message('g', [...hung, ...healthy]));
    await node.clock.advance(1000);
    const reached = node.caller.written.filter(({ call }) => !call.url.startsWith('http://hung/'));
    expect(reached).toHaveLength(200);
  });

  it('are driven by the next leadership of a node that stopped leading before their turn', async () => {
    const { node } = countingNode();
    for (const gid of ['a', 'b']) {
      const submit = { kind: 'submit', transaction: concurrentSaga(gid, 300) } as const;
      node.applyNow(node.request({ ...submit, defaults: NODE_DEFAULTS }));
    }
    node.leadAgain();
    await node.clock.advance(1000);
    expect([(await node.statuses('a'))[0], (await node.statuses('b'))[0]]).toEqual([
      'succeed',
      'succeed',
    ]);
  });

  it('start and end in any order with small ones, and every one ends', async () => {
    const { node } = countingNode();
    let calls = 0;
    node.caller.answer = () => {
      calls += 1;
      return { kind: calls % 5 === 0 ? 'ongoing' : 'success', afterMs: calls % 7 };
    };
    const defaults = { ...NODE_DEFAULTS, retryIntervalMs: 100 };
    const gids = Array.from({ length: 20 }, (_, i) => `g${i}`);
    for (const [i, gid] of gids.entries()) {
      await node.submit(concurrentSaga(gid, i % 4 === 0 ? 300 : 3), defaults);
    }
    await node.clock.advance(20_000);
    const all = await Promise.all(gids.map((gid) => node.statuses(gid)));
    const statuses = all.map(([status]) => status);
    expect(statuses).toEqual(gids.map(() => 'succeed'));
    expect(node.scheduler.stats().runningCount).toBe(0);
  });
});
