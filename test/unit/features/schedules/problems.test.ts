// What schedules add to the list of problems, and what takes each entry off it.

import { expect, it } from 'vitest';
import { changeToken } from '../../../../src/engine/authorization/index.ts';
import {
  acknowledgeSchedule,
  type Declaration,
  deleteSchedule,
  pauseSchedule,
  resumeSchedule,
  triggerSchedule,
} from '../../../../src/features/schedules/commands.ts';
import { saveSchedule } from '../../../../src/features/schedules/schedule.ts';
import { detailsOf } from '../../../../src/features/schedules/views.ts';
import { DAY_MS, sagaInput } from '../../engine/machine/fixtures.ts';
import { gidAt, HOUR_MS, ID, OPERATOR, ScheduledReplica } from './fixture.ts';

const YEARLY = { spec: { everyMs: 366 * DAY_MS, offsetMs: 0 } };

function declared(more: Partial<Declaration> = {}) {
  const node = new ScheduledReplica();
  node.declare({ hasStableGids: true, ...more });
  return {
    node,
    trigger: (hash: string) => node.propose(triggerSchedule, { id: ID, requestId: hash, hash }),
    listed: async () =>
      (await node.problems()).map(({ severity, kind }) => `${severity} ${kind}`).join(),
  };
}

it('a schedule that is on time, or that a person has paused, is not listed', async () => {
  const { node, listed } = declared();
  node.goTo(1);
  expect(await listed()).toBe('');
  node.propose(pauseSchedule, { id: ID });
  node.goTo(50);
  expect(await listed()).toBe('');
});

it('lateness counts from the oldest waiting occurrence', async () => {
  const { node, listed } = declared({
    overlap: 'buffer_all',
    spec: { everyMs: HOUR_MS / 4, offsetMs: 0 },
  });
  node.goTo(0.25);
  node.goTo(0.6);
  expect(await listed()).toBe('');
  node.goTo(0.75);
  expect(await listed()).toBe('warning schedule_overdue');
  for (const hour of [1, 1.75, 2.5]) {
    node.goTo(hour);
    node.end(node.schedule.run!.gid, 'succeed');
    node.settle();
  }
  expect(await listed()).toBe('problem schedule_behind');
});

it('a miss stays listed through later runs, until a backfill has covered it', async () => {
  const { node, listed } = declared({ catchupWindowMs: 10_000 });
  for (let hour = 3; hour < 20; hour += 1) node.goTo(hour);
  node.backfill(1, 1);
  expect(await listed()).toBe('problem schedule_missed');
  node.backfill(2, 2);
  expect(await listed()).toBe('');
});

it('a loss is a warning after a week', async () => {
  const { node, listed } = declared({ catchupWindowMs: 10_000 });
  node.goTo(2);
  node.propose(pauseSchedule, { id: ID });
  expect(await listed()).toBe('problem schedule_missed');
  node.goTo(200);
  expect(await listed()).toBe('warning schedule_missed');
  node.propose(acknowledgeSchedule, { id: ID });
  expect(await listed()).toBe('');
});

it('OQ18: the triggers that a pause drops are listed until each is repeated', async () => {
  const { node, trigger, listed } = declared(YEARLY);
  const [, second] = ['a', 'b'].map(trigger);
  node.propose(pauseSchedule, { id: ID });
  node.propose(resumeSchedule, { id: ID });
  trigger('a');
  expect(await listed()).toBe('problem schedule_dropped');
  expect(detailsOf(node.state, node.schedule, node.nowMs).dropped).toMatchObject([{ gid: second }]);
  trigger('b');
  expect(await listed()).toBe('');
});

it('OQ18: dropped runs beyond the named ones are counted', async () => {
  const { node, trigger } = declared(YEARLY);
  for (let count = 0; count < 103; count += 1) trigger(count.toString(16));
  node.propose(pauseSchedule, { id: ID });
  expect(node.schedule.dropped?.runs).toHaveLength(100);
  expect((await node.problems())[0]?.message).toContain(
    '103 queued runs, the last because the schedule was paused',
  );
});

it('OQ18: a restore is listed until the resume, and its dropped trigger beyond that', async () => {
  const { node, trigger, listed } = declared(YEARLY);
  trigger('a');
  node.restore();
  expect(await listed()).toBe('problem schedule_restored');
  node.operate({ kind: 'releaseQuarantine' });
  node.propose(resumeSchedule, { id: ID });
  node.settle();
  expect(await listed()).toBe('problem schedule_dropped');
});

it('OQ18: the queue of a deleted schedule is a warning for a week', async () => {
  const { node, trigger, listed } = declared();
  trigger('a');
  node.propose(deleteSchedule, { id: ID });
  expect(await listed()).toBe('warning schedule_deleted');
  node.nowMs += 8 * DAY_MS;
  expect(await listed()).toBe('');
});

it('a trigger that cannot start is listed during a pause too', async () => {
  const steps = [{ action: 'topic://nobody' }];
  const template = { ...sagaInput('', 1), type: 'msg', steps, payloads: ['{}'] } as const;
  const { node, trigger, listed } = declared({ template, isPaused: true });
  trigger('a');
  node.settle();
  expect(await listed()).toBe('problem schedule_blocked');
});

it('a revoked owner is listed', async () => {
  const { node, listed } = declared();
  node.propose(changeToken, { name: 'shop', basedOn: null, token: null }, OPERATOR);
  expect(await listed()).toBe('problem schedule_revoked');
});

it('failing runs are a problem after ten minutes, although their events are gone', async () => {
  const { node, listed } = declared();
  node.goTo(20);
  for (const hour of [1, 2]) node.end(gidAt(hour), 'failed');
  expect(await listed()).toBe('');
  node.end(gidAt(3), 'failed');
  expect(await listed()).toBe('warning schedule_failing');
  node.goTo(20.25);
  expect(await node.problems()).toMatchObject([
    { severity: 'problem', gids: [3, 2, 1].map(gidAt) },
  ]);
  node.end(gidAt(4), 'succeed');
  expect(await listed()).toBe('');
});

it('the failures under an older leader are read from the events', async () => {
  const { node, listed } = declared();
  node.goTo(3);
  for (const hour of [1, 2, 3]) node.end(gidAt(hour), 'failed');
  const older = { ...node.schedule };
  delete older.failures;
  saveSchedule(node.state, ID, older);
  expect(await listed()).toBe('problem schedule_failing');
  node.propose(acknowledgeSchedule, { id: ID });
  expect(await listed()).toBe('');
});
