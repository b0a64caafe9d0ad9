// Decides that a thread is stuck: it has not responded to a probe for `STUCK_MS`, during which it
// could have.
//
// Invariant: time in which the process was frozen, or the thread waited for a core, does not count.

import { readFileSync } from 'node:fs';

export const STUCK_MS = 5_000;
export const CHECK_MS = 250;
/**
 * Time counts only by this fraction while a thread starts, or waits for the disk, as on a machine
 * that swaps.
 */
const SLOW_STATE_WEIGHT = 1 / 12;
/** The unit of CPU times in /proc, on every architecture that Node runs on. */
const CLOCK_TICK_MS = 10;

export type ThreadState =
  | { readonly kind: 'starting' | 'inDiskWait' | 'blocked' }
  | { readonly kind: 'runnable'; readonly cpuMs: number };

/** Accumulates the time for which a thread is unresponsive. Pure. */
export class Watchdog {
  #unresponsiveMs = 0;
  #cpuMs: number | undefined;

  /** The thread has shown that it works. */
  reset(): void {
    this.#unresponsiveMs = 0;
    this.#cpuMs = undefined;
  }

  /** To be called for each check that finds no response, however late the check is. */
  isStuck(state: ThreadState): boolean {
    if (state.kind === 'runnable') {
      this.#unresponsiveMs += Math.min(2 * CHECK_MS, state.cpuMs - (this.#cpuMs ?? state.cpuMs));
      this.#cpuMs = state.cpuMs;
    } else this.#unresponsiveMs += CHECK_MS * (state.kind === 'blocked' ? 1 : SLOW_STATE_WEIGHT);
    return this.#unresponsiveMs >= STUCK_MS;
  }
}

/**
 * `taskId` is the kernel's id, or 0 until the thread reports it. Without /proc, a thread counts as
 * blocked.
 */
export function stateOf(taskId: number): ThreadState {
  if (taskId === 0) return { kind: 'starting' };
  let fields: readonly string[];
  try {
    const text = readFileSync(`/proc/self/task/${taskId}/stat`, 'latin1');
    fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  } catch {
    return { kind: 'blocked' };
  }
  if (fields[0] !== 'R') return { kind: fields[0] === 'D' ? 'inDiskWait' : 'blocked' };
  return { kind: 'runnable', cpuMs: CLOCK_TICK_MS * (Number(fields[11]) + Number(fields[12])) };
}
