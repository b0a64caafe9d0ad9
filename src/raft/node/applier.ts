// The only caller of the state machine: applies committed entries in order, one batch at a time,
// and installs received snapshots.
//
// Invariants: only committed entries are applied, without a gap. A snapshot is never installed
// while entries are being applied. After `sliceMsMax` of work the applier yields to the event loop,
// so that heartbeats are not delayed.

import { asError } from '../../base/errors.ts';
import type { Clock, Fatal } from '../../base/ports.ts';
import { assertThat } from '../core/assert.ts';
import type { Entry, LogIndex, MonotonicMs } from '../core/index.ts';
import { encodeEntry } from './entry-codec.ts';
import type { LogStorage, StateMachine } from './ports.ts';
import type { RaftObserver } from './status.ts';

interface Install {
  readonly index: LogIndex;
  readonly run: () => Promise<void>;
  readonly done: () => void;
}

export interface ApplierDeps {
  readonly log: LogStorage;
  readonly machine: StateMachine;
  readonly clock: Clock;
  readonly fatal: Fatal;
  readonly observer: RaftObserver;
  /** Up to this index, the log on disk is final. */
  readonly durableIndex: () => LogIndex;
  /** Entries `[from, to)` if the Raft core still has them in memory. */
  readonly window: (from: LogIndex, to: LogIndex) => readonly Entry[] | undefined;
  readonly applied: (index: LogIndex) => void;
  readonly bytesMax: number;
  readonly entriesMax: number;
  readonly sliceMsMax: number;
}

export class Applier {
  readonly #deps: ApplierDeps;
  #appliedIndex: LogIndex;
  #commitIndex: LogIndex;
  #busy = false;
  #stopped = false;
  #install: Install | undefined;
  #sliceStartMs: MonotonicMs | undefined;
  #onIdle: (() => void) | undefined;

  constructor(deps: ApplierDeps, appliedIndex: LogIndex) {
    this.#deps = deps;
    this.#appliedIndex = appliedIndex;
    this.#commitIndex = appliedIndex;
  }

  get appliedIndex(): LogIndex {
    return this.#appliedIndex;
  }

  get commitIndex(): LogIndex {
    return this.#commitIndex;
  }

  commit(index: LogIndex): void {
    if (index > this.#commitIndex) this.#commitIndex = index;
    this.#pump();
  }

  /** Calls `run` when nothing is being applied. The state is then at `index`. One at a time. */
  install(index: LogIndex, run: () => Promise<void>, done: () => void): void {
    if (this.#install !== undefined) {
      this.#fail(new Error('a second install while one waits'), { index });
      return;
    }
    assertThat(index > this.#appliedIndex, 'a snapshot is newer than the applied state');
    this.#install = { index, run, done };
    this.#pump();
  }

  /** Starts nothing more; `idle` runs once nothing is in progress, perhaps at once. */
  stop(idle: () => void): void {
    this.#stopped = true;
    if (this.#busy) this.#onIdle = idle;
    else idle();
  }

  #pump(): void {
    if (this.#busy || this.#stopped) return;
    if (this.#install !== undefined) {
      this.#busy = true;
      this.#runInstall(this.#install);
    } else if (this.#appliedIndex < this.#commitIndex) {
      this.#busy = true;
      this.#fetch();
    } else {
      this.#sliceStartMs = undefined;
    }
  }

  #fetch(): void {
    const from = this.#appliedIndex + 1;
    const to = Math.min(this.#commitIndex + 1, from + this.#deps.entriesMax);
    const cached = this.#deps.window(from, to);
    if (cached !== undefined && cached.length > 0) {
      this.#apply(this.#limitBytes(cached));
      return;
    }
    // Only entries that are certainly durable are read from disk. At later indexes the disk may
    // still hold entries that are about to be truncated. The core has all later ones in memory.
    const readTo = Math.min(to, this.#deps.durableIndex() + 1);
    this.#deps.log.read(from, readTo, this.#deps.bytesMax).then(
      (entries) => this.#apply(entries),
      (cause: unknown) => this.#fail(asError(cause), { during: 'reading committed entries', from }),
    );
  }

  #limitBytes(entries: readonly Entry[]): readonly Entry[] {
    let bytes = 0;
    let count = 0;
    for (const entry of entries) {
      bytes += encodeEntry(entry).length;
      if (count > 0 && bytes > this.#deps.bytesMax) break;
      count += 1;
    }
    return count === entries.length ? entries : entries.slice(0, count);
  }

  #apply(entries: readonly Entry[]): void {
    if (this.#stopped) {
      this.#idle();
      return;
    }
    let index = this.#appliedIndex;
    for (const entry of entries) {
      if (entry.index !== index + 1 || entry.index > this.#commitIndex) {
        this.#fail(new Error(`entry ${entry.index} was to be applied after ${index}`), {
          commitIndex: this.#commitIndex,
        });
        return;
      }
      index = entry.index;
    }
    if (entries.length === 0) {
      this.#fail(new Error(`committed entry ${index + 1} is in neither window nor log`), {
        commitIndex: this.#commitIndex,
      });
      return;
    }
    const startedAtMs = this.#deps.clock.monotonicMs();
    this.#sliceStartMs ??= startedAtMs;
    this.#deps.machine.apply(entries, () => {
      this.#deps.observer.applied(entries.length, this.#deps.clock.monotonicMs() - startedAtMs);
      this.#finish(index, () => this.#deps.applied(index));
    });
  }

  #runInstall(install: Install): void {
    install.run().then(
      () => {
        this.#install = undefined;
        this.#commitIndex = Math.max(this.#commitIndex, install.index);
        this.#finish(install.index, install.done);
      },
      (cause: unknown) =>
        this.#fail(asError(cause), { during: 'installing a snapshot', index: install.index }),
    );
  }

  #finish(index: LogIndex, report: () => void): void {
    this.#appliedIndex = index;
    if (this.#stopped) {
      this.#idle();
      return;
    }
    report();
    const now = this.#deps.clock.monotonicMs();
    if (now - (this.#sliceStartMs ?? now) < this.#deps.sliceMsMax) {
      this.#busy = false;
      this.#pump();
      return;
    }
    this.#deps.clock.defer(() => {
      this.#sliceStartMs = undefined;
      this.#busy = false;
      if (this.#stopped) this.#idle();
      else this.#pump();
    });
  }

  #idle(): void {
    this.#busy = false;
    this.#onIdle?.();
  }

  #fail(error: Error, context: Readonly<Record<string, unknown>>): void {
    this.#stopped = true;
    this.#deps.fatal(error, { appliedIndex: this.#appliedIndex, ...context });
  }
}
