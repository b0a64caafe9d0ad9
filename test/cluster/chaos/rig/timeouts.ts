// How a run waits. Its bounds are for a cluster that hangs, and are far above what a busy machine needs.

import { setTimeout as sleep } from 'node:timers/promises';

const HANG_TIMEOUT_MS_MIN = 180_000;
/** Asking more often would be a load of its own. */
const POLL_MS = 150;

/** It grows with the age of the run, as the state does that a node may have to copy. */
export function hangTimeoutMs(): number {
  return HANG_TIMEOUT_MS_MIN + performance.now() / 4;
}

export class Waiter {
  readonly #ended = new AbortController();

  /** Every wait fails from now on, with the first reason that was given. */
  end(reason: string): void {
    this.#ended.abort(new Error(reason));
  }

  async pause(ms: number): Promise<void> {
    await sleep(ms);
    this.#ended.signal.throwIfAborted();
  }

  /** Asks until `probe` yields a value. Its last error is told if it never does. */
  async until<T>(what: string, probe: () => Promise<T | undefined | false>): Promise<T> {
    const limitMs = hangTimeoutMs();
    const giveUpAtMs = performance.now() + limitMs;
    let last = '';
    while (performance.now() < giveUpAtMs) {
      try {
        const value = await probe();
        if (value !== undefined && value !== false) return value;
      } catch (error) {
        last = ` (${(error as Error).message})`;
      }
      await this.pause(POLL_MS);
    }
    throw new Error(`waited ${Math.round(limitMs / 1000)} s in vain until ${what}${last}`);
  }
}

/** Unlike Promise.all, it leaves nothing running when it fails, which could undo the tidying up. */
export async function together(work: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(work);
  await Promise.all(work);
}
