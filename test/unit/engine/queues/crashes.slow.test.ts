// A workflow that crashes its worker, which a supervisor restarts.

import { expect, it } from 'vitest';
import { blockerOf } from '../../../../src/engine/descriptions/index.ts';
import { QueueLeader } from './leader.ts';
import { ModelWorker } from './model-worker.ts';

const MINUTE_MS = 60_000;

/** Each `report` crashes its worker after `crashMs`, and each `order` takes `orderMs`. */
function supervised({ orderMs = 4_000, crashMs = 300, workerCount = 1, restartMs = 500 }) {
  const node = new QueueLeader();
  const workers = new Set<ModelWorker>();
  const counts = { workers: 0, crashes: 0 };
  const crash = (worker: ModelWorker): void => {
    if (!workers.delete(worker)) return;
    worker.crash();
    counts.crashes += 1;
    node.clock.after(restartMs, launch);
  };
  function launch(): void {
    counts.workers += 1;
    const worker = new ModelWorker(node, `w${counts.workers}`, {
      workflows: ['report', 'order'],
      step({ name }, done, own) {
        if (name === 'order') node.clock.after(orderMs, done);
        else node.clock.after(crashMs, () => crash(own));
      },
    });
    workers.add(worker);
  }
  for (let at = 0; at < workerCount; at += 1) launch();
  const orders: string[] = [];
  return {
    node,
    counts,
    workers,
    crash,
    orders,
    order(count: number): void {
      for (let at = 0; at < count; at += 1) {
        orders.push(`order-${orders.length}`);
        node.start(`order-${orders.length - 1}`);
      }
    },
    unfinished: () => orders.filter((gid) => node.statusOf(gid) !== 'succeed'),
    /** The attempts of its step that count towards `maxAttempts`. */
    charged(gid: string): number {
      const step = node.committedNow(gid)?.state.branches[1];
      return (step?.attemptCount ?? 0) - (step?.details?.excusedAttempts ?? 0);
    },
    errorOf: (gid: string) => blockerOf(node.committedNow(gid)!, node.clock.nowMs)?.errorKind,
  };
}

it.each([
  { count: 20, workerCount: 1, crashMs: 300, orderMs: 4_000 },
  { count: 20, workerCount: 1, crashMs: 12_000, orderMs: 20_000 },
  { count: 150, workerCount: 1, crashMs: 3_000, orderMs: 4_000 },
  { count: 60, workerCount: 3, crashMs: 3_000, orderMs: 4_000 },
  { count: 5, workerCount: 1, crashMs: 45_000, orderMs: 5 * MINUTE_MS },
])('QU6, FR1, LR3: only the culprit is named and charged: %o', async ({ count, ...timing }) => {
  const at = supervised(timing);
  at.node.start('report', 'report');
  at.order(count);
  const named = new Set<string>();
  for (let ms = 0; ms < 40 * MINUTE_MS; ms += 5_000) {
    await at.node.clock.advance(5_000);
    for (const gid of ['report', ...at.unfinished()])
      if (at.errorOf(gid) === 'crashes_worker') named.add(gid);
    if (at.unfinished().length === 0 && named.size > 0) break;
  }
  expect(at.unfinished()).toEqual([]);
  expect([...named]).toEqual(['report']);
  expect(at.orders.filter((gid) => at.charged(gid) > 0)).toEqual([]);
  expect(at.charged('report')).toBeGreaterThan(0);
});

it.each([500, 5 * MINUTE_MS])(
  'a known culprit waits for a long step that it has interrupted once, after a restart of %i ms',
  async (restartMs) => {
    const at = supervised({ orderMs: 10 * MINUTE_MS, restartMs });
    at.node.start('report', 'report');
    while (at.errorOf('report') !== 'crashes_worker') await at.node.clock.advance(5_000);
    await at.node.clock.advance(5_000);
    at.order(1);
    await at.node.clock.advance(22 * MINUTE_MS);
    expect(at.unfinished()).toEqual([]);
    expect(at.node.committedNow('order-0')?.state.branches[1]?.attemptCount).toBe(1);
  },
);

it('the runs of a worker that is killed once all go on together', async () => {
  const at = supervised({ orderMs: MINUTE_MS });
  at.order(100);
  await at.node.clock.advance(5_000);
  at.crash([...at.workers][0]!);
  await at.node.clock.advance(20_000);
  expect([...at.workers][0]?.running.size).toBe(100);
});

it('FR2: long steps that were killed three times do not wait for each other to end', async () => {
  const at = supervised({ orderMs: 60 * MINUTE_MS });
  at.order(4);
  for (let kills = 0; kills < 3; kills += 1) {
    do await at.node.clock.advance(1_000);
    while (([...at.workers][0]?.running.size ?? 0) < 4);
    at.crash([...at.workers][0]!);
  }
  await at.node.clock.advance(45_000);
  expect([...at.workers][0]?.running.size).toBe(1);
  await at.node.clock.advance(2 * MINUTE_MS);
  expect([...at.workers][0]?.running.size).toBe(4);
});

it('FR1: a long step that is killed again after its probation is not blamed', async () => {
  const at = supervised({ orderMs: 60 * MINUTE_MS });
  at.order(1);
  for (const lastsMs of [0, 0, 0, 2 * MINUTE_MS]) {
    do await at.node.clock.advance(1_000);
    while (([...at.workers][0]?.running.size ?? 0) < 1);
    await at.node.clock.advance(lastsMs);
    at.crash([...at.workers][0]!);
  }
  await at.node.clock.advance(2 * MINUTE_MS);
  expect(at.node.committedNow('order-0')?.state.branches[1]?.attemptCount).toBe(4);
  expect(at.charged('order-0')).toBe(0);
  expect(at.errorOf('order-0')).not.toBe('crashes_worker');
});
