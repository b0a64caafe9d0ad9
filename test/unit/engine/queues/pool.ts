// Models of what a step waits for, on a manual clock.

import type { Clock } from '../../../../src/base/ports.ts';

export type Work = (done: () => void) => void;

/** A connection pool, which serves in order. */
export function poolOf(clock: Clock, size: number, queryMs: () => number): Work {
  const waiting: (() => void)[] = [];
  let free = size;
  const serve = (): void => {
    const done = free > 0 ? waiting.shift() : undefined;
    if (done === undefined) return;
    free -= 1;
    clock.after(queryMs(), () => {
      free += 1;
      done();
      serve();
    });
  };
  return (done) => {
    waiting.push(done);
    serve();
  };
}
