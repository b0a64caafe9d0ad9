import { expect, it } from 'vitest';
import { type LeaderTask, LeaderTasks } from '../../../../src/engine/replica/leader-tasks.ts';

function setUp() {
  const events: string[] = [];
  const world = { isQuarantined: false, watchCount: 0, stopped: Promise.resolve() };
  const task = (name: string, runsInQuarantine = false): LeaderTask => ({
    runsInQuarantine,
    start({ term, watch }) {
      events.push(`${name} starts ${term}`);
      watch({ name }, () => undefined);
      return {
        applied: () => void events.push(`${name} applied`),
        stop: () => void events.push(`${name} stops`),
        stopped: () => world.stopped,
      };
    },
  });
  const watch = () => {
    world.watchCount += 1;
    return () => {
      world.watchCount -= 1;
    };
  };
  const admin = { watch, isOutdated: false };
  const deps = { admin, isQuarantined: () => world.isQuarantined };
  return {
    admin,
    events,
    world,
    tasks: new LeaderTasks([task('a'), task('b', true)], deps as never),
  };
}

it('LT1, LT3: tasks run in their order, for one term, and their watches end with it', () => {
  const { events, world, tasks } = setUp();
  tasks.applied();
  tasks.lead(3);
  tasks.applied();
  expect(world.watchCount).toBe(2);
  tasks.stopLeading();
  tasks.applied();
  expect(world.watchCount).toBe(0);
  expect(events.join()).toBe('a starts 3,b starts 3,a applied,b applied,a stops,b stops');
});

it('LT2: a quarantine holds back the tasks that do not ask to run in it, until its release', () => {
  const { events, world, tasks } = setUp();
  world.isQuarantined = true;
  tasks.lead(3);
  expect(events).toEqual(['b starts 3']);
  world.isQuarantined = false;
  tasks.startWaiting();
  tasks.startWaiting();
  expect(events).toEqual(['b starts 3', 'a starts 3']);
});

it('an outdated cluster starts no task until its upgrade is finalized', () => {
  const { admin, events, tasks } = setUp();
  admin.isOutdated = true;
  tasks.lead(3);
  expect(events).toEqual([]);
  admin.isOutdated = false;
  tasks.startWaiting();
  expect(events).toEqual(['a starts 3', 'b starts 3']);
});

it('closing waits for the tasks of an earlier term, and nothing starts afterwards', async () => {
  const { events, world, tasks } = setUp();
  let finish = (): void => undefined;
  world.stopped = new Promise((resolve) => {
    finish = resolve;
  });
  tasks.lead(3);
  tasks.stopLeading();
  const closed = tasks.close().then(() => events.push('closed'));
  tasks.lead(4);
  await new Promise(setImmediate);
  expect(events.at(-1)).toBe('b stops');
  finish();
  await closed;
  expect(events.at(-1)).toBe('closed');
});
