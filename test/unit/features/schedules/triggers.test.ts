import { expect, it } from 'vitest';
import { recordTimeJump } from '../../../../src/engine/execution/index.ts';
import { deleteSchedule, triggerSchedule } from '../../../../src/features/schedules/commands.ts';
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

it('each schedule has its own keys', () => {
  const { node, trigger } = declared();
  node.declare({ id: `${ID}x` });
  const gids = [trigger('x1'), trigger('1', `${ID}x`), trigger('x1', `${ID}x`), trigger('ü')];
  expect(new Set(gids).size).toBe(4);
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
});
