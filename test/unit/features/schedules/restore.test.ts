// What the cluster that a backup came from may have run.

import { expect, it } from 'vitest';
import { backfillSchedule, triggerSchedule } from '../../../../src/features/schedules/commands.ts';
import { START_MS } from '../../engine/machine/fixtures.ts';
import { gidAt, HOUR_MS, ID, ScheduledReplica } from './fixture.ts';

it('no cancellation says that a run from the queue of a backup has done nothing', () => {
  const node = new ScheduledReplica();
  node.declare();
  const gid = node.propose(triggerSchedule, { id: ID, requestId: 'a' });
  node.restore();
  node.operate({ kind: 'releaseQuarantine' });
  expect(node.operate({ kind: 'abort', gid, type: '', rollbackReason: '' }).kind).toBe('error');
});

it('the repeat of an occurrence that was rolled back is in doubt', () => {
  const node = new ScheduledReplica();
  node.declare();
  node.goTo(1);
  node.restore();
  node.operate({ kind: 'releaseQuarantine' });
  const timeMs = START_MS + HOUR_MS;
  const backfill = (includesInDoubt: boolean) =>
    node.propose(backfillSchedule, {
      id: ID,
      spec: node.schedule.spec,
      times: [timeMs, timeMs + HOUR_MS],
      repeats: { [timeMs]: `${gidAt(1)}-t01` },
      includesInDoubt,
    });
  expect([false, true].flatMap(backfill)).toEqual(['in_doubt', 'queued']);
});
