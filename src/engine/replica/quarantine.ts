// Tracks the post-restore quarantine: a cluster that runs on a backup or on copied data calls no
// service until an operator releases it.

import { asError } from '../../base/errors.ts';
import type { Fatal, Logger } from '../../base/ports.ts';
import { restorePointOf } from '../state/index.ts';
import type { Store } from '../store/index.ts';

interface QuarantineDeps {
  readonly store: Store;
  /** Whether this leader is about to begin a quarantine (copies.ts). */
  readonly isPending?: () => boolean;
  /** Called when an operator has released the quarantine. */
  readonly released: () => void;
  readonly logger: Logger;
  readonly fatal: Fatal;
}

/**
 * Tracks whether the cluster runs on restored data, and may call no service until it is released.
 */
export class Quarantine {
  readonly #deps: QuarantineDeps;
  #isActive = false;
  /** The store's generation at the last `read`. It changes when the whole state is replaced. */
  #generation: number | undefined;

  constructor(deps: QuarantineDeps) {
    this.#deps = deps;
  }

  get isActive(): boolean {
    return this.#isActive || this.#deps.isPending?.() === true;
  }

  /** To be called whenever the state has changed. */
  refresh(): void {
    if (this.#isActive || this.#generation !== this.#deps.store.generation) this.read();
  }

  /**
   * To be called when a log entry has written the restore point: the record of where the cluster's
   * data came from. `refresh` does not detect a quarantine that begins this way.
   */
  read(): void {
    const { store, logger, fatal } = this.#deps;
    const wasActive = this.#isActive;
    this.#generation = store.generation;
    try {
      this.#isActive = restorePointOf(store.apply)?.isQuarantined === true;
    } catch (error) {
      // The process may take a moment to exit, and must not call services meanwhile.
      this.#isActive = true;
      fatal(asError(error), { component: 'quarantine' });
      return;
    }
    if (this.#isActive === wasActive) return;
    if (wasActive) logger.warn({}, 'the quarantine was released');
    else logger.warn({}, 'the cluster is in quarantine and calls no service; see /v1/quarantine');
    if (wasActive) this.#deps.released();
  }
}
