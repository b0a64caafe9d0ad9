import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { ReadPacer } from '../../../../src/server/grpc/read-pacer.ts';

/** `iterate` runs one event loop iteration, and returns the connections that were read in it. */
function setUp() {
  let nowMs = 0;
  const deferred: (() => void)[] = [];
  const clock = { monotonicMs: () => nowMs, defer: (run: () => void) => deferred.push(run) };
  const pacer = new ReadPacer(clock as never);
  const read: string[] = [];
  const connect = (name: string, batchCount: number, batchMs: number): void => {
    let left = batchCount;
    pacer.wake({
      readBatch: () => {
        if (left === 0) return false;
        left -= 1;
        read.push(name);
        // As in Node, the calls begin in a tick.
        process.nextTick(() => (nowMs += batchMs));
        return true;
      },
    });
  };
  const iterate = async (): Promise<string> => {
    await nextTurn();
    const names = read.splice(0).join('');
    for (const run of deferred.splice(0)) run();
    return names;
  };
  return { connect, iterate };
}

it('leaves the event loop to others after five milliseconds, and then goes on', async () => {
  const { connect, iterate } = setUp();
  connect('a', 5, 3);
  expect([await iterate(), await iterate()]).toEqual(['aa', 'aa']);
});

it('a connection with few calls does not wait for all those of another', async () => {
  const { connect, iterate } = setUp();
  connect('a', 100, 1);
  connect('b', 1, 1);
  expect(await iterate()).toBe('aabaa');
});

it('slices grow while the backlog stays, so that admission control sees an overload', async () => {
  const { connect, iterate } = setUp();
  connect('a', 1_000, 1);
  const lengths = [];
  for (let count = 0; count < 5; count += 1) lengths.push((await iterate()).length);
  expect(lengths).toEqual([5, 5, 10, 20, 20]);
});
