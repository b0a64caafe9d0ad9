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
//   BM3. Once a request has declared a fallback, a repeat that misses it cannot refuse.
//   BM4. Nor can one that has declared it too, while another request may still be in it.
//
// Source: docs/internals/protocol.md §10.1.

import { FailureError, messageOf, OngoingError } from '../core/errors.ts';
import {
  claimOf,
  isReleased,
  joinOf,
  type Marker,
  markerIn,
  newMarker,
  openGeneration,
  type RowStore,
  releaseOf,
} from './markers.ts';
import { type BarrierRow, type BarrierRows, checkStored, nameOf } from './rules.ts';
import { type Awaitable, type Steps, wait } from './steps.ts';

/** A refusal on its way to the handler. */
export interface Refusal {
  readonly error: FailureError;
  /** Undefined if there is none to release. */
  readonly marker: Marker | undefined;
  /** Whether another request has written the marker. */
  readonly isJoined: boolean;
}

/** What a store throws, to roll back, if a call would run but finds its `claim` taken. */
export class ClaimTakenError extends Error {
  override readonly name = 'ClaimTakenError';
}

/** A marker that is released while a request looks at it costs that request another try. */
const TRIES_MAX = 5;
/** How long a provider may need for a request. Stripe's SDKs wait 80 seconds. */
const FALLBACK_SECONDS = 90;

const warned = new Set<string>();

export function unmarked(error: FailureError): Refusal {
  return { error, marker: undefined, isJoined: false };
}

/** Only the message of the first request's error is stored. */
function refusalBy(marker: Marker, defaultMessage: string): Refusal {
  return { error: new FailureError(marker.message ?? defaultMessage), marker, isJoined: true };
}

const nowSeconds = (): number => Math.ceil(Date.now() / 1000);
const isRecent = (seconds: number): boolean => nowSeconds() <= seconds + FALLBACK_SECONDS;

/** Records that a second request gets the marker's refusal (BM4). False if that comes too late. */
function* join(store: RowStore, own: BarrierRow, marker: Marker): Steps<boolean> {
  const outcome = yield* wait(store.storeRefusal(joinOf(own, marker, nowSeconds())));
  if (outcome !== 'stored' && isRecent(-Number(outcome.found))) return false;
  return (yield* wait(store.read(marker.row))) === marker.row.reason;
}

/** Runs the call, or returns its pending refusal (BM1). */
export function* runUnlessPending<T>(
  store: RowStore,
  rows: BarrierRows,
  transact: (rows: BarrierRows) => Awaitable<T>,
): Steps<{ readonly value: T } | Refusal> {
  const { own } = rows;
  let generation = 1;
  for (let tries = 0; tries < TRIES_MAX; tries += 1) {
    const claim = claimOf(own, generation);
    try {
      return { value: yield* wait(transact({ ...rows, claim })) };
    } catch (error) {
      if (!(error instanceof ClaimTakenError)) throw error;
    }
    const tried = generation;
    generation = yield* openGeneration(store, own);
    if (generation !== tried) continue;
    const marker = yield* markerIn(store, own, generation, yield* wait(store.read(claim)));
    if (marker === 'gone') continue;
    if (marker === 'claimed') return { value: yield* wait(transact(rows)) };
    if (!(yield* join(store, own, marker))) continue;
    const message = `${nameOf(own)} was refused in an earlier request, which has not ended`;
    return refusalBy(marker, message);
  }
  throw new Error(`other requests keep refusing ${nameOf(own)}`);
}

/** The refusal for a call that has found its row `refused`. */
export function* storedRefusal(
  store: RowStore,
  own: BarrierRow,
  error: FailureError,
): Steps<Refusal> {
  const open = yield* openGeneration(store, own);
  for (const generation of open === 1 ? [open] : [open, open - 1]) {
    const reason = yield* wait(store.read(claimOf(own, generation)));
    const marker = yield* markerIn(store, own, generation, reason);
    if (typeof marker === 'string') continue;
    if (generation !== open) return unmarked(refusalBy(marker, error.message).error);
    yield* join(store, own, marker);
    return refusalBy(marker, error.message);
  }
  return unmarked(error);
}

/**
 * Marks the refusal as pending, or joins the marker of another request. A refusal that `isFinal` has
 * one generation.
 */
export function* markPending(
  store: RowStore,
  own: BarrierRow,
  error: FailureError,
  isFinal: boolean,
): Steps<Refusal> {
  let generation = 1;
  for (let tries = 0; tries < TRIES_MAX; tries += 1) {
    const mine = newMarker(own, generation, error.message);
    const outcome = yield* wait(store.storeRefusal(mine.row));
    const marker =
      outcome === 'stored' ? mine : yield* markerIn(store, own, generation, outcome.found);
    if (marker === 'gone') continue;
    if (marker === 'claimed') return unmarked(error);
    if ((isFinal && marker === mine) || !(yield* isReleased(store, own, generation))) {
      if (marker !== mine && !(yield* join(store, own, marker))) continue;
      return { error, marker, isJoined: marker !== mine };
    }
    if (isFinal) return unmarked(error);
    generation = yield* openGeneration(store, own);
  }
  throw new Error('other requests keep refusing the same call');
}

/** Call it after `markPending`: from then on, no other request can start the call. */
export function* checkNotRun(store: RowStore, own: BarrierRow): Steps<void> {
  const reason = yield* wait(store.read(own));
  if (reason !== undefined) checkStored({ found: reason });
}

/**
 * BM4. A provider rejects a key that is in use, and a handler may take that for a decline. Returns
 * the row that keeps other requests from joining until the marker is released.
 */
export async function checkNoDuplicate(
  store: RowStore,
  own: BarrierRow,
  { marker }: Refusal,
): Promise<BarrierRow | undefined> {
  if (marker === undefined) return undefined;
  const closed = joinOf(own, marker, -nowSeconds());
  const outcome = await store.storeRefusal(closed);
  if (outcome === 'stored') return closed;
  if (!isRecent(Number(outcome.found))) return undefined;
  throw new OngoingError(
    `${nameOf(own)} was refused in another request too, whose fallback may still pay`,
  );
}

/** BM2. It needs no DELETE if the refusal `isFinal`. */
export async function releaseMarker(
  store: RowStore,
  own: BarrierRow,
  { marker }: Refusal,
  { isFinal, closed }: { readonly isFinal: boolean; readonly closed: BarrierRow | undefined },
): Promise<void> {
  if (marker === undefined) return;
  const { row, generation } = marker;
  try {
    if (isFinal || !(await deleteMarker(store, row)))
      await store.storeRefusal(releaseOf(own, generation));
    else if (closed !== undefined) await store.remove(closed);
  } catch {
    // The refusal stands, and its next repeat releases the marker.
  }
}

/** Returns false if the store cannot delete. A generation must not be both deleted and released. */
async function deleteMarker(store: RowStore, row: BarrierRow): Promise<boolean> {
  try {
    await store.remove(row);
  } catch {
    // The first error may have been transient, or may have followed the commit.
    try {
      await store.remove(row);
    } catch (error) {
      if ((await store.read(row)) !== row.reason) return true;
      warnOnce(
        'the barrier cannot delete a row, so each retry of a refused call leaves a few. Grant DELETE on its table',
        error,
      );
      return false;
    }
  }
  for (const part of row.parts ?? []) await store.remove(part);
  return true;
}

export function warnOnce(message: string, cause?: unknown): void {
  if (warned.has(message)) return;
  warned.add(message);
  const detail = cause === undefined ? '' : `: ${messageOf(cause)}`;
  process.emitWarning(message + detail, 'DtmBarrierWarning');
}
