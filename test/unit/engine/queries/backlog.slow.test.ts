import { describe, expect, it, vi } from 'vitest';
import {
  type BacklogGroup,
  collectStuckStats,
  countUnfinished,
  type UnfinishedSource,
} from '../../../../src/engine/queries/backlog.ts';
import { OpenWorkflows } from '../../../../src/engine/queries/open-workflows.ts';
import type { WorkflowEvent } from '../../../../src/engine/transaction/index.ts';
import { bareInput, DEFAULTS, Replica, result, sagaInput } from '../machine/fixtures.ts';
import { readerOf } from './reader.ts';

/** One in each millisecond. */
function withSagas(count: number): Replica {
  const replica = new Replica();
  for (let at = 0; at < count; at += 1) {
    replica.submit(sagaInput(`ä${at}`, 1));
    replica.nowMs += 1;
  }
  return replica;
}

function sourceOf({ state, nowMs }: Replica, isThrottled = false): UnfinishedSource {
  const workflows = new OpenWorkflows(() => readerOf(state));
  return {
    reader: () => readerOf(state),
    workflows: () => workflows,
    clock: { monotonicMs: () => 0, after: () => expect.unreachable() },
    queryContext: () => ({
      nowMs,
      isQuarantined: false,
      holdOf: () => undefined,
      isThrottled: () => isThrottled,
    }),
  };
}

const shown = (groups: readonly BacklogGroup[]) =>
  groups
    .filter(({ count }) => count > 0)
    .map(({ labels, count, oldestAgeMs }) => [...Object.values(labels), count, oldestAgeMs]);

describe('the backlog', () => {
  it('has every unfinished transaction once, over several pages', async () => {
    const replica = withSagas(1_010);
    replica.advance('ä0', 'submitted', [result(1, 'success')], { to: 'succeed' });
    expect(shown(await countUnfinished(sourceOf(replica)))).toEqual([
      ['saga', 'submitted', 1_009, 1_009],
    ]);
    expect(shown((await collectStuckStats(sourceOf(replica, true))).stuck)).toEqual([
      ['submitted', 'not_called', 1_009, 1_009],
    ]);
  });

  it('finds the stuck and overdue among many workflows, and reads none that sleeps', async () => {
    const replica = withSagas(1);
    const start = (gid: string, events: WorkflowEvent[]) => {
      const input = { queryPrepared: 'http://ap/resume', customData: '{"name":"buy"}' };
      const transaction = bareInput(gid, { type: 'workflow', ...input });
      replica.operate({ kind: 'startWorkflow', transaction, defaults: DEFAULTS, run: 'r', events });
    };
    const sleep = (durationMs: number): WorkflowEvent[] => [
      { type: 'sleep', name: 'nap', durationMs },
      { type: 'suspend', retries: [] },
    ];
    for (let at = 0; at < 1_200; at += 1) start(`asleep-${at}`, sleep(86_400_000));
    start('late', sleep(1_000));
    start('broken', [{ type: 'error', detail: 'threw' }]);
    replica.nowMs += 60_000;
    const source = sourceOf(replica);
    const reader = source.reader();
    const get = vi.spyOn(reader, 'get');
    const { stuck, overdueCount } = await collectStuckStats({ ...source, reader: () => reader });
    expect(shown(stuck)).toEqual([
      ['prepared', 'failing', 1, 60_000],
      ['prepared', 'not_called', 1, 60_000],
      ['submitted', 'not_called', 1, 60_001],
    ]);
    expect(overdueCount).toBe(3);
    expect(get.mock.calls.length).toBeLessThan(20);
  });

  it('tells a service that fails from one that is still at work', async () => {
    const replica = withSagas(3);
    replica.advance('ä0', 'submitted', [result(1, 'unknown')]);
    replica.advance('ä1', 'submitted', [result(1, 'ongoing')]);
    const { stuck, overdueCount } = await collectStuckStats(sourceOf(replica));
    expect(shown(stuck)).toEqual([
      ['submitted', 'failing', 1, 3],
      ['submitted', 'ongoing', 1, 2],
    ]);
    expect(overdueCount).toBe(0);
  });

  it.each([
    ['http://ap/resume', 1],
    ['', 0],
  ])(
    'of a forgotten workflow with the callback "%s" has %i overdue until it would expire',
    async (queryPrepared, count) => {
      const replica = new Replica();
      const transaction = bareInput('w', {
        type: 'workflow',
        queryPrepared,
        customData: '{"name":"buy"}',
      });
      replica.operate({ kind: 'prepareWorkflow', transaction, defaults: DEFAULTS });
      replica.nowMs += DEFAULTS.preparedExpiryMs - 1;
      expect(shown(await countUnfinished(sourceOf(replica)))).toHaveLength(1);
      expect((await collectStuckStats(sourceOf(replica))).overdueCount).toBe(count);
      // By now the leader should have called it back, or recorded its expiry.
      replica.nowMs += DEFAULTS.preparedExpiryMs;
      expect((await collectStuckStats(sourceOf(replica))).overdueCount).toBe(1);
    },
  );

  it('calls a transaction overdue when its call should have ended, unless it is held back', async () => {
    const replica = withSagas(1);
    // It is due after one interval of 10 s. Its call may take 3 s, and recording it another one.
    replica.nowMs += 60_000;
    expect(await collectStuckStats(sourceOf(replica))).toMatchObject({
      overdueCount: 1,
      overdueMsMax: 46_001,
    });
    expect(await collectStuckStats(sourceOf(replica, true))).toMatchObject({
      overdueCount: 0,
      overdueMsMax: 0,
    });
  });
});
