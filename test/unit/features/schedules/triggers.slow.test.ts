import { expect, it } from 'vitest';
import { recordTimeJump } from '../../../../src/engine/execution/index.ts';
import { scheduleTriggerKey } from '../../../../src/engine/state/index.ts';
import {
  deleteSchedule,
  pauseSchedule,
  triggerSchedule,
} from '../../../../src/features/schedules/commands.ts';
import { saveSchedule } from '../../../../src/features/schedules/schedule.ts';
import { DAY_MS } from '../../engine/machine/fixtures.ts';
import { gidAt, ID, ScheduledReplica } from './fixture.ts';

function declared() {
  const node = new ScheduledReplica();
  node.declare();
  const trigger = (requestId: string, id = ID) => node.propose(triggerSchedule, { id, requestId });
  return {
    node,
    trigger,
    triggerMany: (prefix: string, count = 20) =>
      Array.from({ length: count }, (_, at) => trigger(`${prefix}${at}`)),
    storedCount: () => node.state.keys({ gte: '\x16r', lt: '\x16s' }).length,
  };
}

it('a repeated trigger queues one run, whose gid is not that of an occurrence', () => {
  const { node, trigger } = declared();
  node.goTo(1);
  const gids = ['a', 'a', 'b'].map((requestId) => trigger(requestId));
  expect(gids).toEqual([`${gidAt(1)}-t1`, `${gidAt(1)}-t1`, `${gidAt(1)}-t2`]);
  node.settle();
  expect(node.schedule.counts.started).toBe(3);
});

it('OQ11: many callers that retry in turn get one run each', () => {
  const { node, triggerMany } = declared();
  const gids = triggerMany('a');
  expect(triggerMany('a')).toEqual(gids);
  node.settle();
  expect(node.schedule.counts.started).toBe(20);
});

it('OQ11: a trigger is remembered after its schedule was deleted and declared again', () => {
  const { node, trigger } = declared();
  const gid = trigger('a');
  node.settle();
  node.propose(deleteSchedule, { id: ID });
  node.declare();
  expect(trigger('a')).toBe(gid);
  expect(node.schedule.queue).toEqual([]);
});

const pause = (node: ScheduledReplica) => node.propose(pauseSchedule, { id: ID });

function redeclare(node: ScheduledReplica) {
  node.propose(deleteSchedule, { id: ID });
  node.declare();
}

it.each([pause, redeclare])('OQ12: a replay after %o starts only the dropped runs', (drop) => {
  const { node, triggerMany, storedCount } = declared();
  const started = triggerMany('a');
  node.settle();
  const dropped = triggerMany('b');
  drop(node);
  node.nowMs += 1_000;
  expect(triggerMany('a')).toEqual(started);
  const again = triggerMany('b');
  expect(triggerMany('b')).toEqual(again);
  node.settle();
  expect([...dropped, ...again].filter((gid) => node.find(gid))).toEqual(again);
  expect(storedCount()).toBe(40);
});

it('OQ11: a trigger that was queued again is remembered for 90 days from then', () => {
  const { node, trigger, triggerMany } = declared();
  trigger('a');
  pause(node);
  node.nowMs += 89 * DAY_MS;
  const gid = trigger('a');
  node.nowMs += 2 * DAY_MS;
  triggerMany('b');
  expect(trigger('a')).toBe(gid);
});

it('OQ12: a trigger whose gid was taken can be repeated', () => {
  const { node, trigger } = declared();
  const first = trigger('a');
  node.settle();
  redeclare(node);
  expect(trigger('b')).toBe(first);
  node.settle();
  const second = trigger('b');
  node.settle();
  expect(second).not.toBe(first);
  expect(node.schedule.counts).toMatchObject({ in_doubt: 1, started: 1 });
  expect(trigger('a')).toBe(first);
});

it.each([pause, redeclare, (node: ScheduledReplica) => node.settle()])(
  'OQ12: a trigger from a backup may have run, and stays remembered (%#)',
  (drop) => {
    const { node, trigger } = declared();
    const gid = trigger('a');
    node.restore();
    node.operate({ kind: 'releaseQuarantine' });
    drop(node);
    expect(trigger('a')).toBe(gid);
    expect(node.schedule.queue).toEqual([]);
  },
);

it('each schedule has its own keys', () => {
  const { node, trigger } = declared();
  node.declare({ id: `${ID}x` });
  const gids = [trigger('x1'), trigger('1', `${ID}x`), trigger('x1', `${ID}x`), trigger('ü')];
  expect(new Set(gids).size).toBe(4);
});

it('a key is stored as UTF-8, because the store keeps one byte of each character', () => {
  const { node, trigger } = declared();
  trigger('€');
  expect(node.state.keys({ gte: '\x16r', lt: '\x16s' })).toEqual([`\x16r${ID}\x00\xe2\x82\xac`]);
});

it('OQ11: a repeat gets its gid although the queue is full', () => {
  const { trigger, triggerMany } = declared();
  const [gid] = triggerMany('a', 400);
  expect(trigger('a0')).toBe(gid);
});

it('a rejected trigger is not remembered', () => {
  const { node, trigger, triggerMany } = declared();
  triggerMany('a', 400);
  expect(() => trigger('b')).toThrow('400 runs wait already');
  node.settle();
  trigger('b');
  expect(node.schedule.queue).toHaveLength(1);
});

it('later triggers delete the keys that are 90 days old, a few at a time', () => {
  const { node, trigger, triggerMany, storedCount } = declared();
  const gids = triggerMany('a');
  node.nowMs += 90 * DAY_MS - 1_000;
  triggerMany('b');
  expect(triggerMany('a')).toEqual(gids);
  node.nowMs += 2_000;
  trigger('c');
  expect(storedCount()).toBe(37);
  triggerMany('d');
  expect(storedCount()).toBe(41);
  expect(trigger('a0')).not.toBe(gids[0]);
});

it("an expired key is deleted by another schedule's trigger, which keeps its own equal key", () => {
  const { node, trigger, storedCount } = declared();
  node.declare({ id: `${ID}x` });
  trigger('a');
  node.nowMs += 89 * DAY_MS;
  trigger('a', `${ID}x`);
  node.nowMs += 2 * DAY_MS;
  trigger('b', `${ID}x`);
  expect(storedCount()).toBe(2);
  expect(node.state.get(scheduleTriggerKey(ID, 'a'))).toBeUndefined();
});

it('no key of a large burst is left behind', () => {
  const { node, triggerMany, storedCount } = declared();
  const burst = (prefix: string, rounds: number) => {
    for (let round = 0; round < rounds; round += 1) {
      triggerMany(`${prefix}${round}-`);
      // Faster than starting the runs.
      saveSchedule(node.state, ID, { ...node.schedule, queue: [] });
    }
  };
  burst('a', 60);
  node.nowMs += 91 * DAY_MS;
  burst('b', 15);
  expect(storedCount()).toBe(300);
});

it("a key is kept for 90 days although the cluster's time is ahead of the wall clocks", () => {
  const { node, triggerMany } = declared();
  node.clocks = { aheadOfWallMs: 2 * DAY_MS };
  const gids = triggerMany('a');
  node.nowMs += 89 * DAY_MS;
  triggerMany('b');
  expect(triggerMany('a')).toEqual(gids);
});

it('a jump of the clocks does not expire a key', () => {
  const { node, triggerMany } = declared();
  const gids = triggerMany('a');
  node.nowMs += 100 * DAY_MS;
  recordTimeJump(node.state, { toMs: node.nowMs, byMs: 100 * DAY_MS });
  triggerMany('b');
  expect(triggerMany('a')).toEqual(gids);
});

it('the last eight triggers are shared with the leaders of older releases', () => {
  const { node, trigger, triggerMany } = declared();
  saveSchedule(node.state, ID, { ...node.schedule, triggers: [{ requestId: 'old', gid: 'g' }] });
  expect(trigger('old')).toBe('g');
  const gids = triggerMany('a');
  expect(node.schedule.triggers.map(({ gid }) => gid)).toEqual(gids.slice(-8));
  expect(trigger('old')).toBe('g');
});
