// Changes of a schedule's times (transition.ts OQ8). Hour 0 is 08:00 UTC on Friday 15 January 2027.

import { expect, it } from 'vitest';
import { affectedBy } from '../../../../src/features/schedules/affected.ts';
import {
  declareSchedule,
  deleteSchedule,
  resumeSchedule,
} from '../../../../src/features/schedules/commands.ts';
import { presentOf } from '../../../../src/features/schedules/task.ts';
import { detailsOf } from '../../../../src/features/schedules/views.ts';
import { Prng } from '../../../simulation/prng.ts';
import { DAY_MS, START_MS } from '../../engine/machine/fixtures.ts';
import { declarationOf, HOUR_MS, ID, ScheduledReplica } from './fixture.ts';

const MIDNIGHT = -8;
const daily = (hour: number) => ({ spec: { cron: `0 ${hour} * * *`, timeZone: 'UTC' } });
const hourOf = (day: number, hour: number): number => MIDNIGHT + 24 * day + hour;

function runUntil(node: ScheduledReplica, hour: number): void {
  while (node.schedule.dueMs <= START_MS + hour * HOUR_MS)
    node.goTo((node.schedule.dueMs - START_MS) / HOUR_MS);
  node.goTo(hour);
}

/** As `day:hour`. */
function runsOf(node: ScheduledReplica): string[] {
  return node.hours.map((at) => `${Math.floor((at - MIDNIGHT) / 24)}:${(at - MIDNIGHT) % 24}`);
}

/** It has run on day 1, and `changes` are new hours, each after the hour of day 2 at which it comes. */
function deployed(hour: number, ...changes: (readonly [number, number])[]): ScheduledReplica {
  const node = new ScheduledReplica();
  node.nowMs = START_MS + hourOf(0, 23.5) * HOUR_MS;
  node.declare(daily(hour));
  for (const [at, changed] of changes) {
    runUntil(node, hourOf(2, at));
    node.declare(daily(changed));
  }
  runUntil(node, hourOf(3, 23.5));
  return node;
}

it.each<[string, number, (readonly [number, number])[], string]>([
  ['later, between the two times', 2, [[2.5, 3]], '1:2 2:2 3:3'],
  ['earlier, between the two times', 3, [[2.5, 2]], '1:3 2:2 3:2'],
  ['later, before both', 2, [[1, 3]], '1:2 2:3 3:3'],
  ['earlier, after both', 3, [[12, 2]], '1:3 2:3 3:2'],
  ['to the evening', 2, [[12, 20]], '1:2 2:2 3:20'],
  [
    'back and forth',
    2,
    [
      [1.8, 3],
      [2.5, 2],
      [3.5, 3],
    ],
    '1:2 2:2 3:3',
  ],
  [
    'forth and back',
    3,
    [
      [1.8, 2],
      [2.5, 3],
      [3.5, 2],
    ],
    '1:3 2:2 3:2',
  ],
])('a nightly run that moves %s runs once a day', (_, hour, changes, runs) => {
  const node = deployed(hour, ...changes);
  expect(runsOf(node).join(' ')).toBe(runs);
  expect(node.schedule.counts).toMatchObject({ missed: 0, in_doubt: 0 });
});

it('no order of deploys gives a date two runs, or leaves one without a run or an alert', () => {
  const random = new Prng('deploys');
  for (let round = 0; round < 150; round += 1) {
    const hours = [random.between(0, 23), random.between(0, 23)].map(Math.floor);
    const times = Array.from({ length: 4 }, () => Math.floor(random.between(0, 23)) + 0.5);
    const changes = times.toSorted((a, b) => a - b).map((at) => [at, random.pick(hours)] as const);
    const node = deployed(hours[0]!, ...changes);
    const days = runsOf(node).map((run) => run[0]);
    const story = JSON.stringify([hours[0], changes, runsOf(node)]);
    expect(new Set(days).size, story).toBe(days.length);
    expect(days.length + node.schedule.counts.in_doubt, story).toBeGreaterThanOrEqual(3);
  }
});

it('an occurrence that comes too soon is shown, and starts only by a backfill of those in doubt', () => {
  const node = deployed(2, [2.5, 3]);
  const { events, gaps, timesChangedMs } = detailsOf(node.state, node.schedule, node.nowMs);
  const hour = hourOf(2, 3);
  expect(events[1]).toMatchObject({ scheduledMs: START_MS + hour * HOUR_MS, outcome: 'skipped' });
  expect(gaps).toMatchObject([{ inDoubt: true }]);
  expect(timesChangedMs).toBe(START_MS + hourOf(2, 2.5) * HOUR_MS);
  expect(node.backfill(hour, hour)).toBe('in_doubt');
  expect(node.backfill(hour, hour, true)).toBe('queued');
});

it('one that may or may not belong to the last period is in doubt, which alerts', () => {
  const node = deployed(20, [12, 2]);
  expect(runsOf(node)).toEqual(['1:20', '3:2']);
  expect(node.schedule.counts.in_doubt).toBe(1);
});

it('a gap of the old times does not let a backfill repeat a period', () => {
  const node = new ScheduledReplica();
  node.declare({ ...daily(3), catchupWindowMs: HOUR_MS });
  node.goTo(hourOf(1, 12));
  runUntil(node, hourOf(2, 12));
  node.declare(daily(2));
  expect(runsOf(node)).toEqual(['2:3']);
  expect(node.backfill(hourOf(2, 2), hourOf(2, 2))).toBe('in_doubt');
});

it('more frequent times do not catch up on the past', () => {
  const node = new ScheduledReplica();
  node.declare(daily(9));
  runUntil(node, 10.5);
  node.declare();
  runUntil(node, 12);
  expect(node.hours).toEqual([1, 11, 12]);
});

it.each([false, true])(
  'after a restore, new times do not repeat what the old cluster may have run (deleted: %s)',
  (isDeleted) => {
    const node = new ScheduledReplica();
    node.declare(daily(2));
    runUntil(node, hourOf(1, 12));
    node.restore();
    node.nowMs = START_MS + hourOf(2, 2.5) * HOUR_MS;
    node.operate({ kind: 'releaseQuarantine' });
    if (isDeleted) node.propose(deleteSchedule, { id: ID });
    node.declare(daily(3));
    node.propose(resumeSchedule, { id: ID });
    runUntil(node, hourOf(3, 12));
    expect(runsOf(node)).toEqual(['1:2', '3:3']);
  },
);

it.each([1, 2])('deleting a schedule and declaring other times %i× repeats no period', (count) => {
  const node = new ScheduledReplica();
  node.declare(daily(2));
  runUntil(node, hourOf(1, 2.5));
  for (let round = 0; round < count; round += 1) {
    node.propose(deleteSchedule, { id: ID });
    node.declare(daily(3));
  }
  runUntil(node, hourOf(2, 12));
  expect(runsOf(node)).toEqual(['1:2', '2:3']);
  expect(node.schedule.counts.skipped).toBe(1);
});

it('times that change before the leader has computed any leave a gap', () => {
  const node = new ScheduledReplica();
  node.propose(declareSchedule, declarationOf());
  node.nowMs += DAY_MS;
  node.declare(daily(2));
  expect(node.backfill(hourOf(1, 2), hourOf(1, 2))).toBe('in_doubt');
  expect(detailsOf(node.state, node.schedule, node.nowMs).gaps).toHaveLength(1);
});

it('a worker with a lower version changes nothing', () => {
  const node = new ScheduledReplica();
  node.declare({ ...daily(3), version: 1 });
  const before = node.schedule;
  expect(node.declare(daily(2))).toBe('outdated');
  expect(node.schedule).toEqual(before);
  expect(node.declare({ ...daily(2), version: 2 })).toBe('updated');
});

it('OQ1: a step for earlier times is ignored, although it begins at the cursor', () => {
  const node = new ScheduledReplica();
  node.propose(declareSchedule, declarationOf());
  const stale = node.plan();
  node.propose(declareSchedule, { ...declarationOf(), ...daily(2) });
  node.take(stale);
  runUntil(node, hourOf(1, 12));
  expect(runsOf(node)).toEqual(['1:2']);
});

it.each([
  ['0 9 28 * *', '0 9 27 * *', '03-01T12:00', '03-27T09:00', ''],
  ['0 9 28 * *', '0 9 10 * *', '03-01T12:00', '03-10T09:00', ''],
  ['0 9 28 * *', '0 9 15 * *', '03-20T12:00', '03-15T09:00', 'started 03-15T09:00'],
  ['0 9 28 * *', '0 9 2 * *', '03-01T12:00', '04-02T09:00', 'in_doubt 03-02T09:00'],
  ['0 9 1 * *', '0 9 L * *', '03-02T12:00', '04-30T09:00', 'in_doubt 03-31T09:00'],
  ['0 9 20 1,4,7,10 *', '0 9 5 1,4,7,10 *', '02-01T12:00', '04-05T09:00', ''],
  ['0 9 * * FRI', '0 9 * * THU', '01-16T12:00', '01-21T09:00', ''],
  ['0 9 * * MON', '0 9 * * SUN', '01-19T12:00', '01-24T09:00', ''],
  ['0 9 * * MON', '0 9 * * FRI', '01-19T12:00', '01-29T09:00', 'in_doubt 01-22T09:00'],
  ['0 18 * * *', '0 8 * * *', '01-16T14:00', '01-16T08:00', 'started 01-16T08:00'],
  ['33 * * * *', '25 * * * *', '01-15T09:40', '01-15T10:25', ''],
  ['5 * * * *', '55 * * * *', '01-15T09:40', '01-15T10:55', 'skipped 01-15T09:55'],
])('%s, changed to %s on %s, next runs for %s', (from, to, changed, first, named) => {
  const msOf = (time: string): number => Date.parse(`2027-${time}Z`);
  const node = new ScheduledReplica();
  node.declare({ spec: { cron: from, timeZone: 'UTC' } });
  runUntil(node, (msOf(changed) - START_MS) / HOUR_MS);
  const before = node.schedule;
  node.propose(declareSchedule, { ...declarationOf(), spec: { cron: to, timeZone: 'UTC' } });
  const affected = affectedBy(before, node.schedule, presentOf(node.state, node.nowMs));
  expect(
    affected
      .map((one) => `${one.outcome} ${new Date(one.scheduledMs).toISOString().slice(5, 16)}`)
      .join(),
  ).toBe(named);
  runUntil(node, (Math.max(msOf(first), node.nowMs) - START_MS) / HOUR_MS);
  expect(node.schedule).toMatchObject({
    last: { scheduledMs: msOf(first) },
    counts: { started: before.counts.started + 1 },
  });
});

it('a schedule that clocks have taken into the future is shown as blocked until it is resumed', () => {
  const node = new ScheduledReplica();
  node.declare();
  node.goTo(8);
  node.clocks = { aheadOfWallMs: node.nowMs - START_MS };
  expect(detailsOf(node.state, node.schedule, START_MS).state).toBe('blocked');
  node.propose(resumeSchedule, { id: ID });
  expect(detailsOf(node.state, node.schedule, START_MS).state).toBe('active');
});

it('the occurrences that are skipped after an outage name it', () => {
  const node = new ScheduledReplica();
  node.declare({ overlap: 'skip' });
  node.goTo(5);
  expect(node.schedule.events[0]?.reason).toContain('outage');
});
