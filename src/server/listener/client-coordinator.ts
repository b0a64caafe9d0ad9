// The engine for one request. It gives the request the slot that its use of the engine needs
// (ticket.ts), tells admission control whether the client still waits, and records the writes.

import type { OperationRequest } from '../../engine/commands/index.ts';
import { gidsOf } from '../../engine/execution/index.ts';
import {
  type Coordinator,
  isWaitingSubmit,
  type ListFilter,
  priorityOf,
  type TopicFilter,
} from '../../engine/operations/index.ts';
import { OverloadedError } from './admission.ts';
import type { AdmissionTicket } from './ticket.ts';
import type { RequestWrites } from './writes.ts';

type Method = Exclude<keyof Coordinator, 'isRemote'>;
type Result<Name extends Method> = ReturnType<Required<Coordinator>[Name]>;

function throwIfRejected(reason: string | undefined): void {
  if (reason !== undefined) throw new OverloadedError(reason);
}

/** `execute` and `query` throw an `OverloadedError` if the request gets no slot. */
export class ClientCoordinator implements Coordinator {
  readonly isRemote: boolean | undefined;
  readonly #engine: Coordinator;
  readonly #isGone: () => boolean;
  readonly #writes: RequestWrites | undefined;
  readonly #ticket: AdmissionTicket | undefined;

  constructor(
    engine: Coordinator,
    isGone: () => boolean,
    writes: RequestWrites | undefined,
    ticket?: AdmissionTicket,
  ) {
    this.isRemote = engine.isRemote;
    this.#engine = engine;
    this.#isGone = isGone;
    this.#writes = writes;
    this.#ticket = ticket;
  }

  async execute(request: OperationRequest, timeoutMs: number): Result<'execute'> {
    throwIfRejected(this.#takeSlotFor(request));
    const outcome = await this.#engine.execute(request, timeoutMs, this.#isGone);
    this.#writes?.recordOutcome(outcome, gidsOf(request)[0]);
    return outcome;
  }

  /**
   * A new transaction whose client will wait needs its waiting slot before anything is recorded. An
   * accepted one commits in the reserve, and is not rejected for the wait.
   */
  #takeSlotFor(request: OperationRequest): string | undefined {
    const priority = priorityOf(request, this.#engine);
    const waits = priority === 'admission' && isWaitingSubmit(request);
    return waits ? this.#ticket?.wait() : this.#ticket?.work(priority);
  }

  clusterVersion(): number {
    return this.#engine.clusterVersion();
  }

  isStored(gid: string): boolean {
    return this.#engine.isStored?.(gid) === true;
  }
  waitResult(gid: string, progressAfter?: number): Result<'waitResult'> {
    // It is too late to reject the request.
    this.#ticket?.wait();
    return this.#engine.waitResult(gid, progressAfter);
  }
  query(gid: string): Result<'query'> {
    throwIfRejected(this.#ticket?.work('admission'));
    return this.#engine.query(gid);
  }
  readBack(gid: string): Result<'readBack'> {
    return this.#engine.readBack(gid);
  }
  list(filter: ListFilter): Result<'list'> {
    return this.#engine.list(filter);
  }
  topics(filter: TopicFilter): Result<'topics'> {
    return this.#engine.topics(filter);
  }
  dueLaterThan(afterMs: number, limit: number): Result<'dueLaterThan'> {
    return this.#engine.dueLaterThan(afterMs, limit);
  }
}
