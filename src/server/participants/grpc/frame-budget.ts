// Flood protection against a gRPC service that sends many HTTP/2 frames outside any call. Such
// frames, of whatever kind, are measured as the bytes read that no call accounts for.

import type { Cancel, Clock } from '../../../base/ports.ts';

const CHECK_MS = 100;
/** The allowance per check for pings, settings and window updates. */
const OVERHEAD_BYTES_PER_CHECK = 32 * 1024;
/** The burst allowed beyond that allowance. */
const OVERHEAD_BURST_BYTES_MAX = 256 * 1024;

export interface BudgetedConnection {
  /** Bytes read, minus those accounted to calls. It may shrink. */
  readonly unaccountedBytes: number;
  flooded(): void;
}

/** Detects HTTP/2 connections that send too many bytes outside any call. */
export class FrameBudget {
  readonly #clock: Clock;
  readonly #all = new Map<BudgetedConnection, { seenBytes: number; excessBytes: number }>();
  #cancelCheck: Cancel | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  watch(connection: BudgetedConnection): void {
    this.#all.set(connection, { seenBytes: 0, excessBytes: 0 });
    this.#cancelCheck ??= this.#clock.after(CHECK_MS, () => this.#check());
  }

  forget(connection: BudgetedConnection): void {
    this.#all.delete(connection);
    if (this.#all.size > 0) return;
    this.#cancelCheck?.();
    this.#cancelCheck = undefined;
  }

  #check(): void {
    this.#cancelCheck = this.#clock.after(CHECK_MS, () => this.#check());
    for (const [connection, account] of this.#all) {
      const bytes = connection.unaccountedBytes;
      const newBytes = bytes - account.seenBytes;
      account.seenBytes = bytes;
      account.excessBytes = Math.max(0, account.excessBytes + newBytes - OVERHEAD_BYTES_PER_CHECK);
      if (account.excessBytes <= OVERHEAD_BURST_BYTES_MAX) continue;
      this.forget(connection);
      connection.flooded();
    }
  }
}
