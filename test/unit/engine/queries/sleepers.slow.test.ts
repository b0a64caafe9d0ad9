// Sleeping workflows are counted, and not read: open-workflows.ts OW1 and unfinished-counter.ts SU4.

import { expect, it, vi } from 'vitest';
import { parkedUntilMs } from '../../../../src/engine/execution/index.ts';
import {
  collectStuckStats,
  countUnfinished,
  Monitor,
} from '../../../../src/engine/queries/index.ts';
import { UnfinishedCounter } from '../../../../src/engine/queries/unfinished-counter.ts';
import { type StateReader, startSearchIndex } from '../../../../src/engine/state/index.ts';
import type { WorkflowEvent } from '../../../../src/engine/transaction/index.ts';
import {
  bareInput,
  DAY_MS,
  DEFAULTS,
  Replica,
  result,
  START_MS,
  sagaInput,
} from '../machine/fixtures.ts';
import { readerOf } from './reader.ts';

const clock = { monotonicMs: () => 0, after: () => expect.unreachable() };
const sleep = (durationMs: number): WorkflowEvent[] => [
  { type: 'sleep', name: 'nap', durationMs },
  { type: 'suspend', retries: [] },
];

/** With a monitor that hears of every entry. */
class Watched extends Replica {
  reads = { keys: 0, values: 0 };
  isUnreadable = false;
  readonly #get = (key: string) => {
    this.reads.values += 1;
    return this.state.get(key);
  };
  readonly reader: StateReader = {
    get: async (key) => this.#get(key),
    range: async (range) => {
      if (this.isUnreadable) throw new Error('unreadable');
      const page = await readerOf(this.state).range(range);
      this.reads.keys += page.length;
      return page;
    },
  };
  readonly monitor = new Monitor({
    store: {
      apply: { get: this.#get, appliedTimeMs: START_MS },
      reader: this.reader,
      appliedIndex: 0,
    },
    clock,
    nowMs: () => this.nowMs,
    isQuarantined: () => false,
    recordOf: () => undefined,
  });
  readonly source = {
    reader: () => this.reader,
    workflows: () => this.monitor.workflows,
    clock,
    queryContext: () => this.monitor.queryContext(),
  };

  constructor(sleeperCount: number) {
    super();
    // As in a cluster, each workflow has a key in the search index too.
    startSearchIndex(this.state, this.nowMs - 1);
    const reindex = this.state.reindex.bind(this.state);
    this.state.reindex = (name, before, after) => {
      reindex(name, before, after);
      this.monitor.reindexed(name, before, after, this.nowMs);
    };
    const apply = this.apply.bind(this);
    this.apply = (...commands) => {
      const applied = apply(...commands);
      this.monitor.applied(applied);
      return applied;
    };
    for (let at = 0; at < sleeperCount; at += 1) this.start(`s${at}`, sleep(30 * DAY_MS));
  }

  start(gid: string, events: WorkflowEvent[]): void {
    const customData = '{"name":"order"}';
    const transaction = bareInput(gid, {
      type: 'workflow',
      queryPrepared: 'http://ap/',
      customData,
    });
    this.operate({ kind: 'startWorkflow', transaction, defaults: DEFAULTS, run: 'r', events });
    this.nowMs += 1;
  }

  stop(gid: string): void {
    this.operate({ kind: 'forceStop', gid, by: 'operator', reason: '' });
  }

  async workflowGroup() {
    const groups = await countUnfinished(this.source);
    return groups.find(
      ({ labels }) => labels['model'] === 'workflow' && labels['status'] === 'prepared',
    );
  }
}

it('after the first scrape, the metrics read one key for all sleepers, and stay exact', async () => {
  const node = new Watched(2_500);
  expect(await node.workflowGroup()).toMatchObject({ count: 2_500, oldestAgeMs: 2_500 });
  node.stop('s0');
  node.stop('s1');
  node.start('new', sleep(DAY_MS));
  node.reads = { keys: 0, values: 0 };
  expect(await node.workflowGroup()).toMatchObject({ count: 2_499, oldestAgeMs: 2_499 });
  expect((await collectStuckStats(node.source)).overdueCount).toBe(0);
  expect(node.reads).toEqual({ keys: 1, values: 0 });
});

it('the metrics read no sleeper while pages of other transactions are stuck', async () => {
  const node = new Watched(2_500);
  for (let at = 0; at < 1_100; at += 1) {
    node.submit(sagaInput(`g${at}`, 1));
    node.advance(`g${at}`, 'submitted', [result(1, 'unknown')]);
  }
  node.start('broken', [{ type: 'error', detail: 'threw' }]);
  const { stuck } = await collectStuckStats(node.source);
  expect(stuck.map(({ count }) => count).filter(Boolean)).toEqual([1, 1_100]);
  // Two records of each saga, twice.
  expect(node.reads.values).toBe(4 * 1_100 + 2);
});

it('counts each once that starts or ends before, in or behind the page that is being read', async () => {
  const node = new Watched(2_500);
  const { workflows } = node.monitor;
  let expected = 2_500;
  for (let round = 0; !workflows.isComplete; round += 1) {
    const steps = [workflows.step(), workflows.step()];
    for (const at of [100, 1_000, 2_000]) node.stop(`s${at + round}`);
    node.start(`new${round}`, sleep(DAY_MS));
    expected -= 2;
    await Promise.all(steps);
    node.isUnreadable = true;
    await workflows.step().catch(() => undefined);
    node.isUnreadable = false;
  }
  expect(workflows.count).toBe(expected);
});

it('counts anew after a snapshot', async () => {
  const node = new Watched(3);
  await node.workflowGroup();
  node.state.values.clear();
  node.monitor.snapshotInstalled();
  expect(await node.workflowGroup()).toMatchObject({ count: 0, oldestAgeMs: 0 });
});

it('SU4: the overview counts sleepers unread, finds the stuck among them, and reads one when it is nearly due', async () => {
  const node = new Watched(2_500);
  node.start('soon', sleep(2 * DAY_MS));
  node.start('broken', [{ type: 'error', detail: 'threw' }]);
  node.start('parked', sleep(30 * DAY_MS));
  node.apply({ kind: 'park', gid: 'parked', reason: 'bug', untilMs: node.nowMs + DAY_MS });
  node.submit({ ...sagaInput('delayed', 1), type: 'msg', customData: '{"delay":864000}' });
  expect(await node.monitor.count()).toMatchObject({
    byStatus: { prepared: 2_503, submitted: 1 },
    oldestMs: START_MS,
    stuckCount: 2,
    isComplete: true,
  });
  expect(node.reads.values).toBe(2 * 3);
  node.stop('s0');
  node.start('new', sleep(2 * DAY_MS));
  await node.monitor.count();
  // No leader calls `soon` and `new` back.
  node.nowMs += 3 * DAY_MS;
  node.reads.values = 0;
  expect(await node.monitor.count()).toMatchObject({
    byStatus: { prepared: 2_503 },
    oldestMs: START_MS + 1,
    stuckCount: 4,
    isComplete: true,
  });
  expect(node.reads.values).toBeLessThanOrEqual(2 * 5);
});

it('SU5: a count that reads little of a backlog finds every failed and parked call', async () => {
  const node = new Watched(0);
  const grow = (prefix: string): void => {
    for (let at = 0; at < 1_500; at += 1)
      node.start(`${prefix}${at}`, [{ type: 'suspend', retries: [] }]);
    node.start(`${prefix}-broken`, [{ type: 'error', detail: 'threw' }]);
    node.start(`${prefix}-parked`, sleep(30 * DAY_MS));
    const untilMs = node.nowMs + DAY_MS;
    node.apply({ kind: 'park', gid: `${prefix}-parked`, reason: 'bug', untilMs });
    node.nowMs += 60_000;
  };
  // The first backlog is found by the scans, and the second by the changes.
  for (const [round, prefix] of ['a', 'b'].entries()) {
    grow(prefix);
    node.reads.values = 0;
    const { groups, byStatus, isComplete } = await node.monitor.count({ backlogMax: 10 });
    const counts = Object.fromEntries(groups.map(({ errorKind, count }) => [errorKind, count]));
    expect(counts).toEqual({
      other: round + 1,
      parked: round + 1,
      not_called: 10 * (round + 1),
    });
    expect([byStatus.prepared, isComplete]).toEqual([1_502 * (round + 1), false]);
    expect(node.reads.values).toBe(2 * 12);
  }
  expect(await node.monitor.count()).toMatchObject({ stuckCount: 2 * 1_502, isComplete: true });
});

it('SU5: workflows that are due soon after their change belong to the backlog, but a parked one does not', async () => {
  const node = new Watched(1_000);
  await node.monitor.count();
  for (let at = 0; at < 100; at += 1) node.start(`b${at}`, sleep(10_000));
  node.apply({ kind: 'park', gid: 's0', reason: 'bug', untilMs: parkedUntilMs(0, node.nowMs) });
  node.reads.values = 0;
  expect(await node.monitor.count({ backlogMax: 10 })).toMatchObject({
    groups: [{ errorKind: 'parked', count: 1 }],
    isComplete: false,
  });
  expect(node.reads.values).toBe(2 * 11);
});

it('a count of all is not cut short by one that it joins, which reads little of a backlog', async () => {
  const node = new Watched(0);
  for (let at = 0; at < 1_500; at += 1) node.start(`b${at}`, [{ type: 'suspend', retries: [] }]);
  node.nowMs += 60_000;
  const [, all] = await Promise.all([node.monitor.count({ backlogMax: 10 }), node.monitor.count()]);
  expect(all).toMatchObject({ stuckCount: 1_500, isComplete: true });
});

it('MO1: the monitor reads and keeps no transaction until a count is requested', () => {
  const changed = vi.spyOn(UnfinishedCounter.prototype, 'changed');
  const watched = new Watched(3);
  watched.stop('s0');
  expect(watched.reads).toEqual({ keys: 0, values: 0 });
  expect(changed).not.toHaveBeenCalled();
  changed.mockRestore();
});
