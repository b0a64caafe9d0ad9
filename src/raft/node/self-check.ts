// Checks on every heartbeat that the log has disk space, and that cluster time (docs/reference/glossary.md)
// tracks wall-clock time.

import type { Logger } from '../../base/ports.ts';
import type { RaftEvent, RaftStatus, TransferReason } from '../core/index.ts';
import type { LogStorage } from './ports.ts';

/** The log message for each reason why a leader transfers its leadership unasked. */
export const TRANSFER_MESSAGES: Readonly<Record<TransferReason, string>> = {
  diskHangs: 'the disk of this leader does not answer, so it hands over to another node',
  diskFull:
    'the disk of this leader has no room for new transactions, so it hands over to another node',
  wrongClock: 'the clock of this leader is wrong, so it hands over to another node',
};

/** Tells the Raft core when disk space runs out or returns, and warns of unsynchronized clocks. */
export class SelfCheck {
  readonly #deps: { readonly log: LogStorage; readonly logger: Logger };
  readonly #dispatch: (event: RaftEvent) => void;
  #hasSpace = true;
  #wasUnsynchronized = false;

  constructor(
    deps: { readonly log: LogStorage; readonly logger: Logger },
    dispatch: (event: RaftEvent) => void,
  ) {
    this.#deps = deps;
    this.#dispatch = dispatch;
  }

  checkSpace(): void {
    const hasSpace = this.#deps.log.admissionOpen();
    if (hasSpace === this.#hasSpace) return;
    this.#hasSpace = hasSpace;
    this.#dispatch({ kind: 'diskSpace', hasSpace });
  }

  checkTime({ isClockUnsynchronized, term }: RaftStatus): void {
    if (isClockUnsynchronized && !this.#wasUnsynchronized) {
      this.#deps.logger.warn(
        { term },
        'no majority of the nodes agrees on the time, or their clocks have jumped, so timeouts follow the last time in the log: check the clocks',
      );
    }
    this.#wasUnsynchronized = isClockUnsynchronized;
  }
}
