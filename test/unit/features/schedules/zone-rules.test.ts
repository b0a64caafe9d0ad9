// OQ16. Replacing the stored zone imitates a leader with other rules for it.

import { expect, it } from 'vitest';
import { resumeSchedule } from '../../../../src/features/schedules/commands.ts';
import { saveSchedule } from '../../../../src/features/schedules/schedule.ts';
import { otherRulesMsOf } from '../../../../src/features/schedules/zone-rules.ts';
import { START_MS } from '../../engine/machine/fixtures.ts';
import { HOUR_MS, ID, ScheduledReplica } from './fixture.ts';

const [EAST, WEST] = ['Africa/Lagos', 'Africa/Abidjan'];

function setRules(node: ScheduledReplica, timeZone: string, more = {}): void {
  saveSchedule(node.state, ID, {
    ...node.schedule,
    spec: { ...node.schedule.spec, timeZone },
    ...more,
  });
}

it.each([
  ['30 2 * * *', 1],
  ['0 2,3 * * *', 2],
  ['*/30 1-2 * * *', 4],
])('%s has %i runs a night, whenever the rules change', (cron, count) => {
  for (const [from, to] of [
    [EAST, WEST],
    [WEST, EAST],
    ['Asia/Kabul', 'Asia/Dubai'],
  ] as const) {
    for (let hour = 15.25; hour < 20; hour += 0.5) {
      const node = new ScheduledReplica();
      node.declare({ spec: { cron, timeZone: from } });
      node.goTo(hour);
      setRules(node, to);
      node.goTo(24);
      node.goTo(48);
      expect(node.schedule.counts.started, `${to} at ${hour}`).toBe(2 * count);
    }
  }
});

it.each([
  [EAST, WEST, [17, 42]],
  [WEST, EAST, [18, 41]],
])(
  'an occurrence that is stored without its local time runs once, from %s to %s',
  (from, to, hours) => {
    const node = new ScheduledReplica();
    node.declare({ spec: { cron: '0 2 * * *', timeZone: from } });
    setRules(node, to, { nextLocal: undefined });
    node.goTo(24);
    node.goTo(48);
    expect(node.hours).toEqual(hours);
  },
);

it('a restored cluster does not repeat a night that the old one has run an hour earlier', () => {
  const node = new ScheduledReplica();
  node.declare({ spec: { cron: '0 2 * * *', timeZone: EAST } });
  node.restore();
  setRules(node, WEST);
  node.nowMs = START_MS + 41.5 * HOUR_MS;
  node.operate({ kind: 'releaseQuarantine' });
  node.take();
  node.propose(resumeSchedule, { id: ID });
  node.goTo(72);
  expect(node.hours).toEqual([66]);
});

it('a gap of other rules is in doubt, because it can hold the night that has ended it', () => {
  const node = new ScheduledReplica();
  node.declare({ spec: { cron: '0 2 * * *', timeZone: WEST }, catchupWindowMs: HOUR_MS });
  node.goTo(42);
  expect(otherRulesMsOf(node.schedule)).toBe(0);
  setRules(node, EAST);
  expect(otherRulesMsOf(node.schedule)).toBe(START_MS + 42 * HOUR_MS);
});
