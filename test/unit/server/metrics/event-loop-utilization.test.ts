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
