// The client's view of time, which the test kit replaces.

/**
 * A timer's purpose. `timeout` only limits a request or a query. `heartbeat` repeats in the
 * background, and does not keep the process alive. `poll` is a delay between polls, which may
 * safely run late. `idle` is a worker's delay between polls, which nobody waits for. Without a kind, the caller needs exactly this delay.
 */
export type TimerKind = 'timeout' | 'heartbeat' | 'poll' | 'idle';

/** Identifies a workflow step, or a compensation, that runs the application's code. */
export interface CodeStep {
  readonly gid: string;
  readonly branchId: string;
  readonly op: string;
}

export interface Clock {
  /** Monotonic. */
  nowMs(): number;
  /** Also advances while the machine is suspended. */
  wallMs(): number;
  /** Returns a function that cancels the timer. */
  after(delayMs: number, fire: () => void, kind?: TimerKind): () => void;
  /** Runs the application's code. The test kit's virtual clock pauses while that does real I/O. */
  working<T>(work: () => Promise<T>, step?: CodeStep): Promise<T>;
  /** Starts background work, which the test kit does not count as a part of its caller. */
  detached?<T>(work: () => T): T;
  /**
   * Runs a database transaction that waits for the cluster. If the test kit crashes the process,
   * `crashed` rejects, so that the transaction rolls back as it would with a closed connection.
   */
  transacting?<T>(run: (crashed: Promise<never>) => Promise<T>): Promise<T>;
}

export const SYSTEM_CLOCK: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  after(delayMs, fire, kind) {
    const timer = setTimeout(fire, delayMs);
    if (kind === 'heartbeat') timer.unref();
    return () => clearTimeout(timer);
  },
  working: (work) => work(),
};

/** Resolves early if the signal fires. The caller checks the signal. */
export async function pause(
  clock: Clock,
  durationMs: number,
  signal?: AbortSignal,
  kind?: 'poll',
): Promise<void> {
  if (durationMs === 0 || signal?.aborted === true) return;
  await new Promise<void>((resolve) => {
    const end = () => {
      cancel();
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const cancel = clock.after(durationMs, end, kind);
    signal?.addEventListener('abort', end, { once: true });
  });
}
