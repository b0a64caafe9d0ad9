// Collects the effects of one step of the Raft core, in this order: role changes, messages that
// need no durability, the disk write, the rest. There is at most one `persist`, so HardState is
// written with the entries of its term.
//
// Source: Raft paper Fig. 2; src/raft/DESIGN.md (messages that depend on a write are
// attached to its `persist` effect).

import { assertThat } from './assert.ts';
import type { Writes } from './log/writes.ts';
import type { Entry, HardState, LogIndex, Message, RaftEffect } from './types.ts';

type LateEffect = Exclude<RaftEffect, { readonly kind: 'persist' | 'send' | 'role' }>;

/** Collects the effects (messages, disk writes, notifications) of one step of the Raft core. */
export class Outbox {
  #effects: RaftEffect[] = [];
  #late: LateEffect[] = [];
  #sends: Message[] = [];
  #sendsAfterPersist: Message[] = [];
  #hardState: HardState | undefined;
  #truncateFrom: LogIndex | undefined;
  #entries: Entry[] = [];
  #recovered = false;

  /** Sends a message at once. It must not depend on what this node has on disk. */
  send(message: Message): void {
    this.#sends.push(message);
  }

  /** Sends a message when everything decided so far is on disk. */
  sendAfterPersist(message: Message): void {
    this.#sendsAfterPersist.push(message);
  }

  role(effect: Extract<RaftEffect, { readonly kind: 'role' }>): void {
    this.#effects.push(effect);
  }

  emit(effect: LateEffect): void {
    this.#late.push(effect);
  }

  persistHardState(hardState: HardState): void {
    this.#hardState = hardState;
  }

  persistEntry(entry: Entry): void {
    this.#entries.push(entry);
  }

  persistTruncation(from: LogIndex): void {
    assertThat(this.#entries.length === 0, 'a step truncates before it appends');
    this.#truncateFrom = from;
  }

  /** Records that this node again has all entries that it may have acknowledged and lost. */
  persistRecovered(): void {
    this.#recovered = true;
  }

  /** Ends a step. `intended` is the HardState that must be on disk after the write. */
  flush(writes: Writes, lastIndex: LogIndex, intended: HardState): void {
    if (this.#sends.length > 0) {
      this.#effects.push({ kind: 'send', messages: this.#sends });
      this.#sends = [];
    }
    if (
      this.#writesSomething() ||
      (this.#sendsAfterPersist.length > 0 && writes.outstandingCount > 0)
    ) {
      this.#effects.push({
        kind: 'persist',
        writeId: writes.begin(
          lastIndex,
          this.#hardState === undefined ? undefined : intended,
          this.#recovered,
        ),
        hardState: this.#hardState,
        truncateFrom: this.#truncateFrom,
        entries: this.#entries,
        recovered: this.#recovered,
        sendAfterPersist: this.#sendsAfterPersist,
      });
      this.#hardState = undefined;
      this.#truncateFrom = undefined;
      this.#entries = [];
      this.#recovered = false;
      this.#sendsAfterPersist = [];
    } else if (this.#sendsAfterPersist.length > 0) {
      this.#effects.push({ kind: 'send', messages: this.#sendsAfterPersist });
      this.#sendsAfterPersist = [];
    }
    if (this.#late.length > 0) {
      for (const effect of this.#late) this.#effects.push(effect);
      this.#late = [];
    }
  }

  drain(): readonly RaftEffect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  #writesSomething(): boolean {
    return (
      this.#entries.length > 0 ||
      this.#hardState !== undefined ||
      this.#truncateFrom !== undefined ||
      this.#recovered
    );
  }
}
