import { describe, expect, it } from 'vitest';
import { EventLoopUtilization } from '../../../../src/server/metrics/event-loop-utilization.ts';

function loop() {
  const times = { active: 0, idle: 0 };
  const meter = new EventLoopUtilization(() => ({ ...times }));
  const work = (seconds: number, share: number): void => {
    for (let step = 0; step < 10 * seconds; step += 1) {
      times.active += 100 * share;
      times.idle += 100 * (1 - share);
      meter.sample(times.active + times.idle);
    }
  };
  return { times, meter, work };
}

describe('the utilization of the event loop', () => {
  it('covers the last five seconds, however often it is read', () => {
    const { meter, work } = loop();
    expect(meter.value()).toBe(0);
    work(60, 1);
    work(5, 0.25);
    expect([meter.value(), meter.value()]).toEqual([0.25, 0.25]);
  });

  it('is not diluted by an idle hour before the load', () => {
    const { times, meter, work } = loop();
    times.idle += 3_600_000;
    work(2, 0.75);
    expect(meter.value()).toBe(0.75);
  });

  it('falls on an idle node, which takes no samples', () => {
    const { times, meter, work } = loop();
    work(60, 1);
    times.idle += 20_000;
    expect(meter.value()).toBeLessThan(0.05);
  });
});

it('has a recent value that follows the load within a second, and an idle period at once', () => {
  const times = { active: 0, idle: 0 };
  const utilization = new EventLoopUtilization(() => ({ ...times }));
  const after = (state: keyof typeof times, ms: number) => {
    times[state] += ms;
    return utilization.recent();
  };
  const busy = Array.from({ length: 100 }, () => after('active', 10));
  expect(busy[19]).toBeLessThan(0.5);
  expect(busy[99]).toBeGreaterThan(0.85);
  expect(after('idle', 2_000)).toBe(0);
});
