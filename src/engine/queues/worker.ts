// What the leader knows of one worker: what it can take, how much room it has, and its open poll.

import { WORK_PER_POLL_MAX } from '../../contract/queue-protocol.ts';
import type { BranchCall, CallOutcome } from '../targets/index.ts';
import type { Poll, Poller, WorkItem } from './types.ts';
import type { Audience } from './wait-list.ts';
import type { WorkerLoad } from './worker-load.ts';

/** Room of a worker that is set aside for an item, until the item's call starts. */
export interface Reservation {
  readonly worker: Worker;
  readonly audience: Audience;
  /** Since when the item is due, in cluster time. */
  readonly sinceMs: number;
  readonly endsAtMs: number;
}

/** The scheduler's side of a call that goes through a queue. */
export interface QueueCall {
  readonly request: BranchCall;
  /** Whether the call is still wanted and this node may send it, as in `ParticipantCaller.call`. */
  readonly mayWrite: () => boolean;
  /** Whether the committed state has made the call needless, as when a run has taken the lease. */
  readonly isOver: () => boolean;
  readonly done: (outcome: CallOutcome) => void;
}

export interface Delivery extends QueueCall {
  readonly reservation: Reservation;
  /** Set once the item is in a poll's response. */
  sent: { readonly id: string; readonly atMs: number } | undefined;
  endsAtMs: number;
}

export class Worker {
  readonly token: string;
  /** The worker's sequence number. Workers are numbered in the order of their first polls. */
  readonly serial: number;
  readonly load: WorkerLoad;
  /** Whether the credentials of the open poll are still valid. */
  isAuthorized: Poller['isAuthorized'];
  /** The last poll, which names the workflows and barriers that the worker knows. */
  poll: Poll;
  /** Responds to the open poll. */
  respond: ((work: readonly WorkItem[]) => void) | undefined;
  /** When the open poll began, or else when the last poll ended. */
  seenAtMs = 0;
  pollEndsAtMs = 0;
  /** The last poll's room, less what was delivered since. */
  room = 0;
  reservedCount = 0;
  /** The calls that wait for this worker's poll. */
  readonly outbox = new Set<Delivery>();
  readonly #prefixLength: number;
  #names: Readonly<Record<Audience['kind'], ReadonlySet<string>>> | undefined;

  constructor(poll: Poll, { name, gidPrefix = '' }: Poller, serial: number, load: WorkerLoad) {
    this.poll = poll;
    this.serial = serial;
    this.load = load;
    this.token = name;
    this.#prefixLength = gidPrefix.length;
  }

  /** How many more items may be assigned to this worker. */
  get free(): number {
    return Math.min(this.room, 2 * WORK_PER_POLL_MAX) - this.reservedCount - this.outbox.size;
  }

  update(poll: Poll): void {
    this.poll = poll;
    this.room = poll.isLeaving ? 0 : poll.room;
    this.#names = undefined;
  }

  mayTake({ kind, name, sharedLength, workflow, rejectedBy }: Audience): boolean {
    if (this.poll.isLeaving || sharedLength < this.#prefixLength) return false;
    if (rejectedBy?.includes(this.serial) === true) return false;
    this.#names ??= {
      workflow: new Set(this.poll.workflows),
      checkBack: new Set(this.poll.barriers),
    };
    return this.#names[kind].has(name) && (workflow === name || this.#names[kind].has(workflow));
  }
}
