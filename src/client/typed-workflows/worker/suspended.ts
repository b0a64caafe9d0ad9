// Keeps the functions of suspended workflows for a while, so that a wake-up need not replay a long
// journal (docs/workflow-protocol.md, "Suspended functions").
//
// Invariants
//   KF1. A kept function gets a result only in a run whose lease came with `resumed`. The cluster
//        says that only if the journal has not changed under the function.
//   KF2. The number of kept functions, the size of their journals and their time here are bounded.

import type { Clock } from '../../core/clock.ts';
import type { Execution } from '../replay/execution.ts';
import type { Resumption } from '../wire-types.ts';

export interface Suspended extends Resumption {
  readonly execution: Execution;
}

/** A workflow that sleeps longer than `keptMsMax` spends little of its time on replays. */
const BOUNDS = { countMax: 1_000, bytesMax: 64 * 1024 * 1024, keptMsMax: 30_000 };

export class SuspendedFunctions {
  readonly #clock: Clock;
  readonly #bounds: typeof BOUNDS;
  /** By gid, the oldest first. */
  readonly #kept = new Map<string, { readonly one: Suspended; readonly cancel: () => void }>();
  #bytes = 0;
  #isClosed = false;

  constructor(clock: Clock, bounds = BOUNDS) {
    this.#clock = clock;
    this.#bounds = bounds;
  }

  /** Takes over the execution, and closes it unless `take` comes first. */
  keep(gid: string, one: Suspended): void {
    const { countMax, bytesMax, keptMsMax } = this.#bounds;
    this.#drop(gid);
    const cancel = this.#clock.after(keptMsMax, () => this.#drop(gid), 'heartbeat');
    this.#kept.set(gid, { one, cancel });
    this.#bytes += one.bytes;
    if (this.#isClosed || one.bytes > bytesMax) this.#drop(gid);
    for (const oldest of this.#kept.keys()) {
      if (this.#kept.size <= countMax && this.#bytes <= bytesMax) break;
      this.#drop(oldest);
    }
  }

  take(gid: string): Suspended | undefined {
    const kept = this.#kept.get(gid);
    if (kept === undefined) return undefined;
    kept.cancel();
    this.#kept.delete(gid);
    this.#bytes -= kept.one.bytes;
    return kept.one;
  }

  close(): void {
    this.#isClosed = true;
    for (const gid of this.#kept.keys()) this.#drop(gid);
  }

  #drop(gid: string): void {
    this.take(gid)?.execution.close();
  }
}
