// Keeps a restored cluster from acting before a person has looked at it.
//
// Owns: whether the scheduler of a leader may begin. Calls, timeouts, alerts and the deletion of old
// transactions all come from there. Does not own: the record (state/origin.ts), the refusal of requests
// (operations/coordinator.ts), what the person sees and does (backup/rescue.ts).
//
// A quarantine never begins while a cluster runs. So once a state has none, it need not be asked again.

import { asError } from '../../base/errors.ts';
import type { Fatal, Logger } from '../../base/ports.ts';
import type { Term } from '../../raft/index.ts';
import type { Scheduler } from '../scheduler/index.ts';
import { originOf } from '../state/index.ts';
import type { Store } from '../store/index.ts';

interface QuarantineDeps {
  readonly store: Store;
  readonly scheduler: Pick<Scheduler, 'becomeLeader'>;
  readonly logger: Logger;
  readonly fatal: Fatal;
}

export class Quarantine {
  readonly #deps: QuarantineDeps;
  #isActive = false;
  /** Of the state that was asked last. */
  #generation: number | undefined;
  /** The term in which this node leads, while its scheduler has not begun. */
  #heldTerm: Term | undefined;

  constructor(deps: QuarantineDeps) {
    this.#deps = deps;
  }

  get isActive(): boolean {
    return this.#isActive;
  }

  /** The first entry of this node's own term has been applied. */
  lead(term: Term): void {
    this.#heldTerm = term;
    this.look();
  }

  stopLeading(): void {
    this.#heldTerm = undefined;
  }

  /** To be called whenever the state has changed. */
  look(): void {
    const { store, scheduler } = this.#deps;
    if (this.#isActive || this.#generation !== store.generation) this.#read();
    const term = this.#heldTerm;
    if (this.#isActive || term === undefined) return;
    this.#heldTerm = undefined;
    scheduler.becomeLeader(term);
  }

  #read(): void {
    const { store, logger, fatal } = this.#deps;
    const wasActive = this.#isActive;
    this.#generation = store.generation;
    try {
      this.#isActive = originOf(store.apply)?.isQuarantined === true;
    } catch (error) {
      // The process may need a moment to end, and must call nobody meanwhile.
      this.#isActive = true;
      fatal(asError(error), { component: 'quarantine' });
      return;
    }
    if (this.#isActive === wasActive) return;
    if (wasActive) logger.warn({}, 'the quarantine was released');
    else logger.warn({}, 'the cluster is in quarantine and calls no service; see /v1/quarantine');
  }
}
