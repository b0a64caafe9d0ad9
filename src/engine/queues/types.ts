// What workers and the leader tell each other about a queue (docs/workflow-protocol.md), and the
// limits of queues.

import type { AnswerOutcome } from '../../contract/queue-protocol.ts';

/**
 * The longest time that a poll stays open. The time is short, so that a worker soon notices a lost
 * response, and so that a dead worker's poll has ended before its work is delivered again.
 */
export const POLL_WAIT_MS = 3_000;
/** A delivered workflow is delivered again if no run has taken its lease within this time. */
export const DELIVERY_TIMEOUT_MS = 3_000;

export interface Poll {
  readonly queue: string;
  /** The random id of the worker's instance. */
  readonly worker: string;
  /** Describes the worker to operators, for example by its host and process id. */
  readonly label: string;
  /** The sequence number of this poll among the worker's polls. */
  readonly seq: number;
  readonly workflows: readonly string[];
  readonly barriers: readonly string[];
  /** How many more items the worker can take. */
  readonly room: number;
  readonly isLeaving: boolean;
}

/** The identity of the token with which a worker polls. */
export interface Poller {
  readonly name: string;
  /** The token's gid prefix. The queue's name begins with this prefix. */
  readonly gidPrefix?: string | undefined;
  /** Is called before work is sent, because a token can be revoked while its poll is open. */
  readonly isAuthorized?: (() => boolean) | undefined;
}

/** What a worker must know to take an item: the workflow's name, or the check-back's barrier. */
export interface WorkType {
  readonly kind: 'workflow' | 'checkBack';
  readonly name: string;
}

export interface WorkItem extends WorkType {
  readonly id: string;
  readonly gid: string;
  /** The hint `barrier_age` of a check-back. */
  readonly barrierAgeSeconds?: number | undefined;
}

export interface Answer {
  readonly id: string;
  readonly gid: string;
  readonly outcome: AnswerOutcome;
  readonly detail: string;
  /** Set by the node that relayed the poll, if the worker disconnected before it got the item. */
  readonly isUndelivered?: true;
}

/** The due items of one workflow name, or of one barrier. */
export interface LiveWork extends WorkType {
  readonly count: number;
  readonly oldestWaitMs: number;
  /** The number of workers that may take the oldest item. */
  readonly workerCount: number;
}

export interface LiveWorker {
  readonly id: string;
  readonly label: string;
  readonly token: string;
  readonly room: number;
  readonly workflowCount: number;
  readonly barrierCount: number;
}

/** The leader's view of a queue. It is not replicated. */
export interface LiveQueue {
  readonly name: string;
  readonly workerCount: number;
  /** The due items that no worker has taken yet. */
  readonly backlog: number;
  readonly oldestWaitMs: number;
  /** The part of the backlog that waits for a pause or a limit. */
  readonly heldBack: number;
  readonly work: readonly LiveWork[];
  readonly workers: readonly LiveWorker[];
}
