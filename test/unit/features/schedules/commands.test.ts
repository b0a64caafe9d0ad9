import { describe, expect, it } from 'vitest';
import { changeToken } from '../../../../src/engine/authorization/index.ts';
import {
  declareSchedule,
  deleteSchedule,
  pauseSchedule,
  resumeSchedule,
  triggerSchedule,
} from '../../../../src/features/schedules/commands.ts';
import { type Gap, stateAt, withSpan } from '../../../../src/features/schedules/gaps.ts';
import { pausedCountOf, totalsOf } from '../../../../src/features/schedules/schedule.ts';
import { detailsOf, summaryOf } from '../../../../src/features/schedules/views.ts';
import { START_MS, sagaInput } from '../../engine/machine/fixtures.ts';
import {
  declarationOf,
  gidAt,
  HOUR_MS,
  ID,
  keyed,
  OPERATOR,
  ScheduledReplica,
  SHOP,
} from './fixture.ts';

function declared(...args: Parameters<ScheduledReplica['declare']>): ScheduledReplica {
  const node = new ScheduledReplica();
  node.declare(...args);
  return node;
}

describe('an occurrence', () => {
  it('starts once, however often its step is proposed (advance.ts OQ1)', () => {
    const node = declared();
    node.nowMs += HOUR_MS;
    const step = node.plan();
    node.take(step, step);
    node.goTo(2);
    const before = node.schedule;
    node.take(step);
    expect(node.schedule).toEqual(before);
    expect(before.counts).toMatchObject({ started: 2, in_doubt: 0 });
    expect(node.hours).toEqual([1, 2]);
  });

  it('does not start by a step that was planned for other times', () => {
    const node = declared();
    node.nowMs += HOUR_MS;
    const step = node.plan();
    node.declare({ spec: { everyMs: 2 * HOUR_MS, offsetMs: 0 } });
    node.take(step);
    expect(node.hours).toEqual([]);
    expect(node.schedule.events).toMatchObject([{ outcome: 'missed', count: 1 }]);
  });

  it('is recorded as missed after its catch-up window (advance.ts OQ2)', () => {
    const node = declared({ catchupWindowMs: 2 * HOUR_MS });
    node.goTo(10.5);
    expect(node.hours).toEqual([9, 10]);
    expect(node.schedule.counts).toMatchObject({ started: 2, missed: 8 });
    expect(node.schedule.events.at(-1)).toMatchObject({
      scheduledMs: START_MS + HOUR_MS,
      count: 8,
    });
  });

  it('is in doubt if another transaction has its gid', () => {
    const node = declared();
    node.submit(sagaInput(gidAt(1), 2));
    node.goTo(2);
    expect(node.schedule.counts).toMatchObject({ started: 1, in_doubt: 1 });
    expect(node.get(gidAt(1)).state.branches).toHaveLength(4);
  });

  it('is retried while its run cannot be created, and then missed with the cause', () => {
    const steps = [{ action: 'topic://nobody' }];
    const template = { ...sagaInput('', 1), type: 'msg', steps, payloads: ['{}'] } as const;
    const node = declared({ template, catchupWindowMs: HOUR_MS / 2 });
    node.goTo(1);
    expect(node.schedule.problem?.message).toContain('topic');
    expect(totalsOf(node.state).blockedCount).toBe(1);
    node.goTo(1.75);
    expect(node.schedule.events).toMatchObject([{ outcome: 'missed' }]);
    expect(node.schedule.events[0]?.reason).toContain('topic');
    node.goTo(2);
    node.declare();
    expect(node.hours).toEqual([2]);
    expect(totalsOf(node.state).blockedCount).toBe(0);
  });
});

describe('wrong clocks (advance.ts OQ3)', () => {
  it('start nothing early, and no burst', () => {
    const node = declared();
    node.nowMs += 5 * HOUR_MS;
    const early = node.plan();
    node.nowMs = START_MS + HOUR_MS - 1;
    node.take(early);
    expect(node.hours).toEqual([]);
    node.nowMs = START_MS + 5 * HOUR_MS;
    node.take(node.plan());
    expect(node.hours).toEqual([1]);
    expect(node.schedule.dueMs).toBe(node.nowMs + 100);
  });

  it('repeat nothing after they went back, even if the cursor is set back too', () => {
    const node = declared({ catchupWindowMs: HOUR_MS });
    node.goTo(1);
    node.goTo(5.5);
    node.goTo(2.5);
    expect(node.hours).toEqual([1, 5]);
    node.propose(resumeSchedule, { id: ID });
    for (const hour of [3, 4, 5, 6]) node.goTo(hour);
    expect(node.hours).toEqual([1, 3, 4, 5, 6]);
    expect(node.schedule.counts).toMatchObject({ started: 5, in_doubt: 0 });
  });
});

it('occurrences are not skipped up to a date that clocks once showed by mistake', () => {
  const node = declared({ overlap: 'skip' });
  node.goTo(20);
  node.operate({ kind: 'forceStop', gid: gidAt(1), by: 'ann', reason: 'stuck' });
  node.nowMs = START_MS + 2.5 * HOUR_MS;
  node.declare({ overlap: 'skip', spec: { everyMs: 2 * HOUR_MS, offsetMs: 0 } });
  node.goTo(4);
  expect(node.hours).toEqual([1, 4]);
});

it('a schedule is stalled while an old run holds up later ones', () => {
  const node = declared({ overlap: 'skip' });
  node.goTo(1);
  expect(totalsOf(node.state).stalledCount).toBe(0);
  node.goTo(2);
  expect(totalsOf(node.state).stalledCount).toBe(1);
  const { state, problem } = summaryOf(node.state, node.schedule, node.nowMs);
  expect([state, problem]).toEqual(['stalled', expect.stringContaining(gidAt(1))]);
  node.operate({ kind: 'forceStop', gid: gidAt(1), by: 'ann', reason: 'stuck' });
  expect(totalsOf(node.state).stalledCount).toBe(0);
});

it('a node that lacks the time zone shows the schedule, and as the leader reports it as blocked', () => {
  const node = new ScheduledReplica();
  const spec = { cron: '0 2 * * *', timeZone: 'Mars/Olympus' };
  node.propose(declareSchedule, { ...declarationOf(), spec });
  const view = () => detailsOf(node.state, node.schedule, node.nowMs);
  expect(view().problem).toContain('Mars/Olympus');
  node.take(node.plan());
  expect(view()).toMatchObject({ state: 'blocked', upcoming: [] });
  expect(totalsOf(node.state).blockedCount).toBe(1);
});

describe('behind a held concurrency key', () => {
  function behindKey(isRefusedIfHeld?: true): ScheduledReplica {
    const node = declared(keyed('shop-1', isRefusedIfHeld));
    node.submit(sagaInput('holder', 1, { options: { extensions: { concurrencyKey: 'shop-1' } } }));
    for (const hour of [1, 2, 3]) node.goTo(hour);
    return node;
  }

  it('only one run waits, even with allow_all, and its early end is explained', () => {
    const node = behindKey();
    expect(node.hours).toEqual([1]);
    expect(totalsOf(node.state).stalledCount).toBe(1);
    node.operate({ kind: 'forceStop', gid: gidAt(1), by: 'ann', reason: 'stuck' });
    expect(node.schedule.events[0]?.reason).toContain('called nothing');
    node.settle();
    expect(node.hours).toEqual([1, 2]);
  });

  it('a run that asks to be refused is skipped, and can be backfilled', () => {
    const node = behindKey(true);
    expect(node.schedule).toMatchObject({ problem: null, counts: { started: 0, skipped: 3 } });
    expect(node.backfill(1, 1)).toBe('queued');
  });
});

describe('after a restore (advance.ts OQ4)', () => {
  function restored(): ScheduledReplica {
    const node = declared();
    node.goTo(1);
    node.propose(triggerSchedule, { id: ID, requestId: 'r' });
    node.restore();
    node.nowMs = START_MS + 4.5 * HOUR_MS;
    return node;
  }

  it('nothing starts in the quarantine', () => {
    const node = restored();
    node.take(node.plan());
    expect(node.hours).toEqual([1]);
    expect(() => node.declare()).toThrow('in quarantine');
    expect(() => node.backfill(0, 1, true)).toThrow('in quarantine');
  });

  it('what the old cluster may have started is in doubt, and needs a backfill that says so', () => {
    const node = restored();
    node.operate({ kind: 'releaseQuarantine' });
    node.propose(resumeSchedule, { id: ID });
    node.settle();
    node.goTo(5);
    expect(node.hours).toEqual([1, 5]);
    expect(node.schedule.counts).toMatchObject({ started: 2, in_doubt: 4 });
    expect(node.backfill(1, 5)).toBe('ran in_doubt in_doubt in_doubt ran');
    expect(node.backfill(3, 3, true)).toBe('queued');
    node.settle();
    expect(node.hours).toEqual([1, 3, 5]);
  });

  it('OQ10: the schedule may have been deleted, so it misses its times until it is resumed', () => {
    const node = restored();
    node.operate({ kind: 'releaseQuarantine' });
    node.declare();
    node.goTo(5);
    expect(node.hours).toEqual([1]);
    const shown = () => detailsOf(node.state, node.schedule, node.nowMs);
    expect(shown()).toMatchObject({ state: 'paused', paused: { by: 'restore' } });
    expect([shown().counts.missed, pausedCountOf(node.state)]).toEqual([1, 1]);
    node.propose(resumeSchedule, { id: ID });
    node.goTo(6);
    expect(node.hours).toEqual([1, 6]);
    expect(shown()).toMatchObject({ state: 'active', paused: null });
    expect(pausedCountOf(node.state)).toBe(0);

    node.restore();
    node.operate({ kind: 'releaseQuarantine' });
    node.settle();
    node.goTo(7);
    expect(node.hours).toEqual([1, 6]);
  });

  it('a schedule that is created after it runs', () => {
    const node = new ScheduledReplica();
    node.restore();
    node.operate({ kind: 'releaseQuarantine' });
    node.declare();
    node.goTo(1);
    expect(node.hours).toEqual([1]);
  });

  it('an older gap is in doubt too, because the old cluster may have backfilled it', () => {
    const node = declared({ catchupWindowMs: 10_000 });
    node.goTo(1.5);
    node.restore();
    node.operate({ kind: 'releaseQuarantine' });
    expect(node.backfill(1, 1)).toBe('in_doubt');
  });
});

describe('the owner (advance.ts OQ5)', () => {
  it('keeps its schedule through a rotation, but not after its token is revoked', () => {
    const node = declared({}, { ...SHOP, secretHash: 'first' });
    node.setToken('second', 'first');
    node.goTo(1);
    node.propose(changeToken, { name: 'shop', basedOn: null, token: null }, OPERATOR);
    node.goTo(2);
    node.setToken('third', null, node.nowMs);
    node.goTo(3);
    expect(node.schedule.events[0]).toMatchObject({
      count: 2,
      reason: 'the token shop was revoked',
    });
    expect(() => node.propose(triggerSchedule, { id: ID, requestId: 'r' }, OPERATOR)).toThrow(
      'revoked',
    );
    expect(node.declare()).toBe('updated');
    node.goTo(4);
    expect(node.hours).toEqual([1, 4]);
  });

  it('starts no queued run after its token is revoked', () => {
    const node = declared();
    const gid = node.propose(triggerSchedule, { id: ID, requestId: 'r' });
    node.propose(changeToken, { name: 'shop', basedOn: null, token: null }, OPERATOR);
    node.settle();
    expect(node.find(gid)).toBeUndefined();
    expect(node.schedule).toMatchObject({ queue: [], counts: { missed: 1 } });
  });

  it('cannot leave its gid prefix, nor operate the schedules of others', () => {
    const node = declared();
    expect(() => node.declare({ id: 'bank-pay' })).toThrow('FORBIDDEN');
    const bank = { ...SHOP, name: 'bank', gidPrefix: 'bank-' };
    expect(() => node.propose(deleteSchedule, { id: ID }, bank)).toThrow('NO_SUCH_THING');
    const any = { ...bank, gidPrefix: undefined };
    expect(() => node.propose(deleteSchedule, { id: ID }, any)).toThrow('belongs to shop');
    const viewer = { ...OPERATOR, roles: ['viewer'] } as const;
    expect(() => node.propose(pauseSchedule, { id: ID }, viewer)).toThrow('FORBIDDEN');
    expect(() => node.declare({}, viewer)).toThrow('FORBIDDEN');
  });
});

describe('a declaration (commands.ts OQ6)', () => {
  it("changes nothing if it is repeated, and never ends an operator's pause", () => {
    const node = declared();
    node.propose(pauseSchedule, { id: ID }, OPERATOR);
    node.goTo(2);
    const before = node.schedule;
    expect(node.declare({ keySeed: 'another' })).toBe('unchanged');
    expect(node.schedule).toEqual(before);
    expect(node.declare({ overlap: 'buffer_all' })).toBe('updated');
    for (const command of [resumeSchedule, deleteSchedule])
      expect(() => node.propose(command, { id: ID })).toThrow('an operator must resume it');
    node.nowMs = START_MS + 3.5 * HOUR_MS;
    node.propose(resumeSchedule, { id: ID }, OPERATOR);
    node.goTo(4);
    expect(node.hours).toEqual([4]);
    expect(node.schedule.counts).toMatchObject({ paused: 3, started: 1 });
  });

  it('leaves no key behind when it is deleted', () => {
    const node = declared();
    node.propose(deleteSchedule, { id: ID });
    expect([...node.state.values.keys()].filter((key) => key.includes(ID))).toEqual([]);
    expect(totalsOf(node.state).count).toBe(0);
  });
});

describe('a backfill (commands.ts OQ7)', () => {
  it('starts only what has not run, and only once', () => {
    const node = declared({ catchupWindowMs: 10_000 });
    node.goTo(1);
    node.goTo(4);
    expect(node.backfill(0, 5)).toBe('in_doubt ran queued queued ran pending');
    expect(node.backfill(2, 3, true)).toBe('queued queued');
    node.settle();
    expect(node.backfill(1, 4, true)).toBe('ran ran ran ran');
    expect(node.hours).toEqual([1, 2, 3, 4]);
    expect(node.schedule.counts).toMatchObject({ started: 4, in_doubt: 0 });
  });

  it('is dropped by a pause, and can be repeated', () => {
    const node = declared({ catchupWindowMs: 10_000 });
    node.goTo(2.5);
    node.backfill(1, 2);
    node.propose(pauseSchedule, { id: ID });
    node.settle();
    expect(node.hours).toEqual([]);
    expect(node.backfill(1, 2)).toBe('queued queued');
  });

  it('starts nothing that is older than the last gaps, even with those in doubt', () => {
    const node = declared({ catchupWindowMs: 10_000 });
    for (let hour = 1; hour < 140; hour += 2) node.goTo(hour);
    expect(node.backfill(1, 2, true)).toBe('forgotten forgotten');
    expect(node.backfill(137, 138)).toBe('ran queued');
  });

  it('never takes an occurrence that ran for one that did not, however many gaps there are', () => {
    let gaps: readonly Gap[] = [];
    for (let timeMs = 0; timeMs < 400; timeMs += 2)
      gaps = withSpan(gaps, timeMs, timeMs + 1, 'not_run');
    expect(gaps).toHaveLength(64);
    const states = Array.from({ length: 200 }, (_, at) => stateAt(gaps, 2 * at + 1, 0));
    expect(new Set(states)).toEqual(new Set(['forgotten', 'ran']));
    expect(stateAt(gaps, 398, 0)).toBe('not_run');
  });
});
