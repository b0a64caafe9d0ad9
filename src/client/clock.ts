// The client's view of time, which the test kit replaces.

export interface Clock {
  /** Monotonic. */
  nowMs(): number;
  /** Returns a function that cancels the timer. */
  after(delayMs: number, fire: () => void): () => void;
}

export const SYSTEM_CLOCK: Clock = {
  nowMs: () => performance.now(),
  after(delayMs, fire) {
    const timer = setTimeout(fire, delayMs);
    return () => clearTimeout(timer);
  },
};
