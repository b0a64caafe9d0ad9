// Sends new transactions through the node's admission queue: those of its own clients, and on the leader
// those that followers forward. That queue alone decides whether the node is overloaded.
//
// A follower needs its queue although the leader has one. Its own event loop can be the bottleneck, as
// when all clients use one node, and only it knows whether a client has gone.
//
// Invariant: a request for a transaction that exists is never queued or shed, such as the submit of a
// prepared message, or the callback of a workflow.

import type { Clock } from '../../base/ports.ts';
import type { ProposeResult } from '../../raft/index.ts';
import type { Command, OperationRequest } from '../commands/index.ts';
import { AdmissionQueue, type AdmissionStatus } from './admission-queue.ts';
import { ForwardBackoff } from './forward-backoff.ts';
import { IS_OVERLOADED } from './open-operations.ts';
import { priorityOf } from './priority.ts';
import type { Consensus, OperationOutcome, RejectedOutcome } from './types.ts';

export interface AdmissionDeps {
  readonly clock: Clock;
  readonly consensus: Consensus;
  /** Whether this node's applied state has the transaction. */
  readonly isStored: (gid: string) => boolean;
}

/** The rest of an operation's timeout is for its commit. */
const WAIT_FRACTION = 0.8;
/** A queued request holds a slot of its listener. The rest are for other tokens and accepted work. */
const QUEUED_FRACTION = 0.75;
/**
 * A leader that sheds load rejects a request within this fraction of its timeout. A later rejection
 * only means that the request has timed out in the queue.
 */
const SHED_REPLY_FRACTION = 0.2;
const SHED: RejectedOutcome = {
  kind: 'rejected',
  code: 'OVERLOADED',
  message: `this node ${IS_OVERLOADED}`,
  retryAfterMs: 1_000,
};
const NO_GIDS = {};
const SHED_FOR_LEADER: RejectedOutcome = { ...SHED, message: `the leader ${IS_OVERLOADED}` };

export class AdmittedOperations {
  readonly #deps: AdmissionDeps;
  readonly #queue: AdmissionQueue;
  readonly #backoff: ForwardBackoff;
  #term = 0;

  constructor(deps: AdmissionDeps, inflightMax: number, timeoutMs: number) {
    this.#deps = deps;
    this.#queue = new AdmissionQueue(
      deps.clock,
      QUEUED_FRACTION * inflightMax,
      WAIT_FRACTION * timeoutMs,
    );
    this.#backoff = new ForwardBackoff(deps.clock);
  }

  status(): AdmissionStatus {
    return this.#queue.status();
  }

  leaderRejected(request: OperationRequest, afterMs: number, timeoutMs: number): void {
    if (afterMs > SHED_REPLY_FRACTION * timeoutMs) return;
    this.#backoff.leaderRejected(clientOf(request));
    this.#queue.leaderIsShedding();
  }

  connectionAccepted(): void {
    this.#queue.connectionAccepted();
  }

  /** The rejection of a request that would create this transaction, if it need not even queue. */
  shedEarly(client: string, gid: string): RejectedOutcome | undefined {
    const isForLeader = this.#backoff.isDue(client);
    if (!(isForLeader || this.#queue.isFull(client)) || this.#deps.isStored(gid)) return undefined;
    this.#backoff.shed(client);
    this.#queue.countShed(client);
    return isForLeader ? SHED_FOR_LEADER : SHED;
  }

  /** `run` gets what is left of the timeout. It is not called for a client that has gone meanwhile. */
  execute(
    request: OperationRequest,
    timeoutMs: number,
    isGone: (() => boolean) | undefined,
    run: (remainingMs: number) => Promise<OperationOutcome>,
  ): Promise<OperationOutcome> {
    const gid = isFirstRequest(request) ? newGidOf(request) : undefined;
    const rejection = gid === undefined ? undefined : this.shedEarly(clientOf(request), gid);
    if (rejection !== undefined) return Promise.resolve(rejection);
    if (this.#passes(request)) return run(timeoutMs);
    return new Promise((resolve) => {
      this.#queue.enqueue({
        client: clientOf(request),
        waitMsMax: WAIT_FRACTION * timeoutMs,
        done: (verdict, waitedMs) =>
          resolve(verdict === 'shed' || isGone?.() === true ? SHED : run(timeoutMs - waitedMs)),
      });
    });
  }

  /** For the commands of followers, whose operations time out after `timeoutMs`. */
  forwarded(timeoutMs: number): Consensus['propose'] {
    const { consensus } = this.#deps;
    return (command: Command, priority, done: (result: ProposeResult) => void) => {
      const propose = (): void => consensus.propose(command, priority, done);
      if (
        command.kind !== 'operation' ||
        !consensus.leadership().isLeader ||
        this.#passes(command.request)
      ) {
        propose();
        return;
      }
      this.#queue.enqueue({
        client: clientOf(command.request),
        waitMsMax: WAIT_FRACTION * timeoutMs,
        done: (verdict) => {
          const { term, leaderId } = consensus.leadership();
          if (verdict === 'admitted') propose();
          else done({ accepted: false, reason: 'overloaded', term, leaderId });
        },
      });
    };
  }

  #passes(request: OperationRequest): boolean {
    const { term } = this.#deps.consensus.leadership();
    // A new leader inherits a backlog, and is slow until V8 has optimized the leader's code.
    if (term !== this.#term) this.#queue.absorbBacklog();
    this.#term = term;
    const gid = newGidOf(request);
    return gid === undefined || this.#queue.tryAdmit() || this.#deps.isStored(gid);
  }
}

/** The gid, if the request can create its transaction. */
function newGidOf(request: OperationRequest): string | undefined {
  const canCreate = 'transaction' in request && priorityOf(request, NO_GIDS) === 'admission';
  return canCreate ? request.transaction.gid : undefined;
}

/**
 * Whether no earlier request can have created the transaction. A message's submit and a workflow's
 * callback may follow a request that this follower has not applied yet.
 */
function isFirstRequest(request: OperationRequest): boolean {
  if (request.kind === 'submit') return request.transaction.type === 'saga';
  return request.kind !== 'prepareWorkflow';
}

function clientOf({ requester }: OperationRequest): string {
  return requester?.actor.name ?? '';
}
