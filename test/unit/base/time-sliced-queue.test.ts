import { describe, expect, it } from 'vitest';
import { TimeSlicedQueue } from '../../../src/base/time-sliced-queue.ts';
import { ManualClock } from '../../support/manual-clock.ts';

function setUp() {
  const clock = new ManualClock();
  const queue = new TimeSlicedQueue(clock);
  const begun: string[] = [];
  const request = (name: string, ms: number) => {
    queue.schedule(() => {
      begun.push(name);
      clock.stall(ms);
    });
  };
  return { begun, clock, request };
}

describe('requests that arrive at once', () => {
  it('begin at once while they are few', () => {
    const { begun, request } = setUp();
    request('a', 1);
    request('b', 1);
    expect(begun).toEqual(['a', 'b']);
  });

  it('leave the event loop to others after five milliseconds, and go on in order', async () => {
    const { begun, clock, request } = setUp();
    for (const name of ['a', 'b', 'c', 'd', 'e']) request(name, 3);
    expect(begun).toEqual(['a', 'b']);
    clock.defer(() => {
      begun.push('something else');
      request('late', 1);
    });
    await clock.advance(0);
    expect(begun).toEqual(['a', 'b', 'c', 'd', 'something else', 'e', 'late']);
  });
});
