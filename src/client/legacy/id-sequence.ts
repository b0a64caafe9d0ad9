// Numbers and orders the requests without an id that one attempt of a call sends.
//
// Invariants
//   DI1. The requests of a sequence are sent one at a time, by position, and none after one whose
//        position may hold other content, or may have stayed empty. So a repeat that takes another
//        order cannot send a known request under a new id.

import { isPositionSafe, isTaken, withDoubt } from '../core/doubt.ts';
import {
  AlreadyEndedError,
  GidTakenError,
  markOutcomeUnknown,
  messageOf,
  UsageError,
} from '../core/errors.ts';

const UNCOMPARED = /^gid \S+ was already used/;
const DELETED =
  'its call has made several starts at once, and the cluster has deleted what it could compare them with';
const EMPTY_CLAIM = Buffer.from(JSON.stringify({ gid: '' }));
export const ADVICE =
  'Give it an id from your own data that differs for each payment and is the same in every retry, such as branch.deriveGid(item.id). Do not use a random id, or an index in a list';

export interface Position {
  id: string;
  /** The id is in use, so the request cannot move to another position. */
  isFixed: boolean;
  hasHadTurn?: true;
}

interface Waiter {
  readonly position: Position;
  /** The last id that held another request. */
  takenId?: string;
  wake?: () => void;
}

/** Another attempt may send it, so the caller must not pay in another way. */
export function notSent(problem: string): UsageError {
  const message = `a transaction or a signal without an id was not sent, because ${problem}. ${ADVICE}`;
  return markOutcomeUnknown(new UsageError(message));
}

/** Whether an earlier attempt has stored that the position has no request (claim.ts). */
function isGap({ transaction }: GidTakenError): boolean {
  return (transaction?.branches ?? []).some(
    ({ url, payload }) => url === '' && payload !== undefined && EMPTY_CLAIM.equals(payload),
  );
}

export class Sequence {
  readonly #idAt: (count: number) => string;
  /** The first one is being sent. */
  readonly #queue: Waiter[] = [];
  #count = 0;
  /** The positions that may be empty or hold another request. Only the first can be sent. */
  readonly #doubtfulIds: string[] = [];
  #lastError: unknown;
  /** Requests have waited for each other, so an earlier attempt may have had another order. */
  #hasOverlapped = false;

  constructor(idAt: (count: number) => string) {
    this.#idAt = idAt;
  }

  /** How many positions are taken. */
  get count(): number {
    return this.#count;
  }

  /** Send its request before you take the next one. */
  nextPosition(): Position {
    this.#count += 1;
    return { id: this.#idAt(this.#count), isFixed: false };
  }

  /** `request` must read the position's id each time that it is called. */
  async send<T>(position: Position, request: () => Promise<T>): Promise<T> {
    const waiter: Waiter = { position };
    this.#hasOverlapped ||= this.#queue.length > 0;
    this.#queue.push(waiter);
    try {
      for (;;) {
        await this.#turnOf(waiter);
        try {
          return await request();
        } catch (error) {
          if (!this.#move(waiter, error)) throw this.#noteFailure(position, error);
        }
      }
    } finally {
      position.isFixed = true;
      position.hasHadTurn = true;
      this.#queue.shift();
      this.#queue[0]?.wake?.();
    }
  }

  async #turnOf(waiter: Waiter): Promise<void> {
    if (this.#queue[0] !== waiter)
      await new Promise<void>((resolve) => {
        waiter.wake = resolve;
      });
    const { id, hasHadTurn } = waiter.position;
    if ((this.#doubtfulIds[0] ?? id) === id) {
      this.#doubtfulIds.shift();
      return;
    }
    if (hasHadTurn !== true) this.#doubtfulIds.push(id);
    throw notSent(`an earlier one of its call has failed (${messageOf(this.#lastError)})`);
  }

  /** Moves a request whose position holds something else, if that is safe. */
  #move(first: Waiter, error: unknown): boolean {
    const isOther = error instanceof GidTakenError && !UNCOMPARED.test(error.message);
    if (!isOther || first.position.isFixed) return false;
    if (!isGap(error)) return this.#swap(first);
    first.position.id = this.nextPosition().id;
    this.#queue.shift();
    this.#queue.push(first);
    this.#queue[0]?.wake?.();
    return true;
  }

  /** Gives the position to a waiting request, which an earlier attempt may have sent there. */
  #swap(first: Waiter): boolean {
    const { position } = first;
    first.takenId = position.id;
    const other = this.#queue.find((one) => !one.position.isFixed && one.takenId !== position.id);
    if (other === undefined) return false;
    [position.id, other.position.id] = [other.position.id, position.id];
    this.#queue[this.#queue.indexOf(other)] = first;
    this.#queue[0] = other;
    other.wake?.();
    return true;
  }

  /** Returns the error to throw. */
  #noteFailure({ id }: Position, thrown: unknown): unknown {
    // The result may be that of another transaction.
    const isDeleted = thrown instanceof AlreadyEndedError && this.#hasOverlapped;
    const error = isDeleted ? notSent(DELETED) : thrown;
    if (isTaken(error))
      error.message += `. An earlier attempt of the call has used this id. ${ADVICE}`;
    else if (isPositionSafe(error)) return error;
    this.#doubtfulIds.unshift(id);
    this.#lastError = error;
    return withDoubt(error);
  }
}
