import { expect, it } from 'vitest';
import {
  type Declaration,
  pauseSchedule,
  triggerSchedule,
} from '../../../../src/features/schedules/commands.ts';
import { saveSchedule } from '../../../../src/features/schedules/schedule.ts';
import { DAY_MS } from '../../engine/machine/fixtures.ts';
import { ID, ScheduledReplica } from './fixture.ts';

const GID = `${ID}@trigger-a`;

function declared(more: Partial<Declaration> = {}) {
  const node = new ScheduledReplica();
  node.declare({ hasStableGids: true, ...more });
  const trigger = (hash = 'a') => node.propose(triggerSchedule, { id: ID, requestId: hash, hash });
  return { node, trigger };
}

it('OQ14: the gid depends on neither the time nor other triggers', () => {
  const { node, trigger } = declared();
  node.nowMs += DAY_MS;
  trigger('b');
  expect([trigger(), trigger(), declared().trigger()]).toEqual([GID, GID, GID]);
  expect(node.schedule.queue).toHaveLength(2);
});

it.each(['pause', 'restore'])(
  'OQ12: after a %s, a repeat starts the dropped run under its gid',
  (cause) => {
    const { node, trigger } = declared();
    trigger();
    if (cause === 'pause') node.propose(pauseSchedule, { id: ID });
    else {
      node.restore();
      node.operate({ kind: 'releaseQuarantine' });
    }
    expect([trigger(), trigger()]).toEqual([GID, GID]);
    node.settle();
    expect(node.find(GID)).toBeDefined();
    trigger();
    expect(node.schedule).toMatchObject({ queue: [], counts: { started: 1 } });
  },
);

it('OQ15: each reuse after 90 days gets a gid of its own', () => {
  const { node, trigger } = declared();
  const gids = [0, 89, 2, 1, 3_000].map((days) => {
    node.nowMs += days * DAY_MS;
    return trigger();
  });
  expect(gids).toEqual([GID, GID, `${GID}-2`, `${GID}-2`, `${GID}-3`]);
  node.nowMs += 3_651 * DAY_MS;
  trigger('b');
  expect(node.state.keys({ gte: '\x16g', lt: '\x16h' })).toHaveLength(1);
});

it('an id from before the upgrade keeps its gid for its 90 days', () => {
  const { node, trigger } = declared({ hasStableGids: undefined });
  const gid = trigger();
  expect(gid).toMatch(/Z-t1$/);
  node.declare({ hasStableGids: true });
  node.nowMs += 89 * DAY_MS;
  expect(trigger()).toBe(gid);
  node.nowMs += 2 * DAY_MS;
  expect(trigger()).toBe(GID);
});

it.each(['workflow', 'saga'] as const)(
  "an older SDK's %s finds the time in its gid, until a newer one declares it",
  (type) => {
    const { node, trigger } = declared({ type, hasStableGids: undefined });
    expect(trigger('b')).toMatch(/Z-t1$/);
    node.propose(pauseSchedule, { id: ID });
    expect([node.declare({ type, hasStableGids: true }), node.declare({ type })]).toEqual([
      'unchanged',
      'unchanged',
    ]);
    expect(trigger('a')).toBe(GID);
  },
);

it('an id keeps the gid that 1.0.0-rc.3 has derived for an older declaration', () => {
  const { node, trigger } = declared();
  trigger();
  saveSchedule(node.state, ID, { ...node.schedule, hasStableGids: undefined });
  expect(trigger()).toBe(GID);
  node.propose(pauseSchedule, { id: ID });
  expect(trigger()).toBe(GID);
  expect(trigger('b')).toMatch(/Z-t\d$/);
});
