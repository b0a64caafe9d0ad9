// A refusal is pending from before a handler sees it until a request ends with a refusal. Meanwhile
// the handler may be paying in another way, which leaves no row, or may have crashed there.
//
// The marker is a row with an id of its own, so no other barrier takes it for a duplicate of the call.
// A call whose refusal the cluster would retry inserts that row too, so the unique index decides
// between the call and a refusal, at every isolation level.
//
// Invariants
//   BM1. A call does not take effect while its refusal is pending. It is refused again.
//   BM2. A marker does not make a refusal final: a request that ends with a refusal releases it.
//   BM3. That request fails instead if its handler could tell its error from the marker's.
//
// Source: docs/protocol.md §10.1.

import { randomBytes } from 'node:crypto';
import { FailureError, messageOf, UsageError } from '../core/errors.ts';
import {
  type BarrierRow,
  type BarrierRows,
  checkStored,
  nameOf,
  noteOf,
  type RefusalOutcome,
} from './rules.ts';
import { kindOf, observed } from './stand-in.ts';
import { type Awaitable, type Steps, wait } from './steps.ts';

/** Access to single rows, each time in a transaction of its own. */
export interface RowStore {
  /** Inserts the `refusalRows` of this row, unless another request was first. */
  storeRefusal(row: BarrierRow): Awaitable<RefusalOutcome>;
  /** The row's reason, or undefined. */
  read(row: BarrierRow): Awaitable<unknown>;
  /** Deletes the row if it has this reason. */
  remove(row: BarrierRow): Awaitable<void>;
}

export interface Marker {
  /** Its reason is `pending:TOKEN:KIND`. The token keeps a slow request from releasing a later marker. */
  readonly row: BarrierRow;
  readonly kind: string;
  /** The row that has released it, if it was not deleted. */
  readonly release: BarrierRow | undefined;
}

/** A refusal on its way to the handler. */
export interface Refusal {
  readonly error: FailureError;
  readonly marker: Marker | undefined;
  /** Whether the handler may have acted otherwise on the error that the marker was written for. */
  readonly isInDoubt: () => boolean;
}

/** What a store throws, to roll back, if a call would run but finds its `claim` taken. */
export class ClaimTakenError extends Error {
  override readonly name = 'ClaimTakenError';
}

const PENDING = 'pending';
const ENDED = 'ended';
/** A marker that is released while a request looks at it costs that request another try. */
const TRIES_MAX = 5;

let hasWarned = false;

export function isMarker({ barrierId }: BarrierRow): boolean {
  return barrierId.endsWith(`-${PENDING}`);
}

function* markerIn(store: RowStore, own: BarrierRow, reason: unknown): Steps<Marker | undefined> {
  const [word, , kind = ''] = String(reason).split(':');
  if (word !== PENDING) return undefined;
  const ended = noteOf(own, ENDED, ENDED);
  const release = (yield* wait(store.read(ended))) === undefined ? undefined : ended;
  return { row: noteOf(own, PENDING, String(reason)), kind, release };
}

/** The refusal for a repeat, whose `error` stands in for that of an earlier request. */
function repeated(error: FailureError, marker: Marker | undefined): Refusal {
  if (marker === undefined || marker.kind === '') return { error, marker, isInDoubt: () => false };
  let isExamined = false;
  const standIn = observed(error, () => {
    isExamined = true;
  });
  return { error: standIn, marker, isInDoubt: () => isExamined };
}

/** Runs the call, or returns its pending refusal (BM1). */
export function* runUnlessPending<T>(
  store: RowStore,
  rows: BarrierRows,
  transact: (rows: BarrierRows) => Awaitable<T>,
): Steps<{ readonly value: T } | Refusal> {
  const claim = noteOf(rows.own, PENDING, rows.own.op);
  for (let tries = 0; tries < TRIES_MAX; tries += 1) {
    try {
      return { value: yield* wait(transact({ ...rows, claim })) };
    } catch (error) {
      if (!(error instanceof ClaimTakenError)) throw error;
    }
    const reason = yield* wait(store.read(claim));
    if (reason === undefined) continue;
    const marker = yield* markerIn(store, rows.own, reason);
    if (marker === undefined || marker.release !== undefined)
      return { value: yield* wait(transact(rows)) };
    const message = `${nameOf(rows.own)} was refused in an earlier request, which has not ended`;
    return repeated(new FailureError(message), marker);
  }
  throw new Error(`other requests keep refusing ${nameOf(rows.own)}`);
}

/** The refusal for a call that has found its row `refused`. */
export function* storedRefusal(
  store: RowStore,
  own: BarrierRow,
  error: FailureError,
): Steps<Refusal> {
  const marker = yield* markerIn(store, own, yield* wait(store.read(noteOf(own, PENDING, ''))));
  return repeated(error, marker?.release === undefined ? marker : undefined);
}

/** Marks the refusal as pending, or joins the marker of another request. */
export function* markPending(
  store: RowStore,
  own: BarrierRow,
  error: FailureError,
): Steps<Refusal> {
  const kind = kindOf(error);
  const row = noteOf(own, PENDING, `${PENDING}:${randomBytes(4).toString('hex')}:${kind}`);
  for (let tries = 0; tries < TRIES_MAX; tries += 1) {
    const outcome = yield* wait(store.storeRefusal(row));
    if (outcome !== 'stored' && outcome.found === undefined) continue;
    const marker =
      outcome === 'stored'
        ? { row, kind, release: undefined }
        : yield* markerIn(store, own, outcome.found);
    const isInDoubt = marker !== undefined && marker.release === undefined && marker.kind !== kind;
    return { error, marker, isInDoubt: () => isInDoubt };
  }
  throw new Error('other requests keep refusing the same call');
}

/** Call it after `markPending`: from then on, no other request can start the call. */
export function* checkNotRun(store: RowStore, own: BarrierRow): Steps<void> {
  const reason = yield* wait(store.read(own));
  if (reason !== undefined) checkStored({ found: reason });
}

/** For a request that ends with a refusal (BM2, BM3). It needs no DELETE if that is `isFinal`. */
export async function releaseMarker(
  store: RowStore,
  own: BarrierRow,
  { marker, isInDoubt }: Refusal,
  isFinal: boolean,
): Promise<void> {
  if (marker === undefined) return;
  const { row, kind, release } = marker;
  if (isInDoubt()) {
    throw new UsageError(
      `${nameOf(own)} was refused with another error (${kind || 'FailureError'}) in an earlier request, which may have gone on to a fallback. Its repeat must too: catch FailureError itself. If that request did nothing, delete the barrier's row with the barrier_id ${row.barrierId}`,
    );
  }
  if (!isFinal) {
    try {
      await store.remove(row);
      if (release !== undefined) await store.remove(release);
      return;
    } catch (error) {
      warnOnce(error);
    }
  }
  try {
    if (release === undefined) await store.storeRefusal(noteOf(own, ENDED, ENDED));
  } catch {
    // The refusal stands, and its next repeat releases the marker.
  }
}

function warnOnce(error: unknown): void {
  if (hasWarned) return;
  hasWarned = true;
  process.emitWarning(
    `the barrier cannot delete a row, so it guards a fallback only after a call's first refusal. Grant DELETE on its table: ${messageOf(error)}`,
    'DtmBarrierWarning',
  );
}
