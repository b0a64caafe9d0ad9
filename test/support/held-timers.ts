// Lets a test decide when a timeout expires, in code that calls `setTimeout` itself and uses real
// sockets. Fake timers would also stop those that libraries share between tests.

import { onTestFinished, vi } from 'vitest';

const NEVER_MS = 2 ** 31 - 1;

/** Until the test ends, timers whose delay matches wait for the returned function. */
export function holdTimers(matches: (delayMs: number) => boolean): () => void {
  const { setTimeout: set, clearTimeout: clear } = globalThis;
  const held = new Map<unknown, () => void>();
  const spies = [
    vi.spyOn(globalThis, 'setTimeout').mockImplementation((run, delayMs, ...args) => {
      if (!matches(delayMs ?? 0)) return set(run, delayMs, ...args);
      const timer = set(() => undefined, NEVER_MS).unref();
      held.set(timer, () => run(...args));
      return timer;
    }),
    vi.spyOn(globalThis, 'clearTimeout').mockImplementation((timer) => {
      held.delete(timer);
      clear(timer);
    }),
  ];
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore();
  });
  return () => {
    for (const [timer, run] of [...held]) if (held.delete(timer)) run();
  };
}
