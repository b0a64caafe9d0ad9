// The rows that record a pending refusal (pending.ts): its marker, its message and its release.
//
// Source: docs/internals/protocol.md §10.1.

import { randomBytes } from 'node:crypto';
import { type BarrierRow, noteOf, type RefusalOutcome } from './rules.ts';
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
  /** Its reason is `pending:TOKEN.PARTS:`, and its `parts` hold the message. */
  readonly row: BarrierRow;
  readonly generation: number;
  /** Keeps a slow request from releasing a later marker. */
  readonly token: string;
  /** Undefined in the markers of SDK 0.25 and earlier. */
  readonly message: string | undefined;
}

const PENDING = 'pending';
const ENDED = 'ended';
/** In base64, this fills the 45 characters of a reason. */
const PART_BYTES = 33;
const PARTS_MAX = 8;
const MESSAGE_BYTES_MAX = PART_BYTES * PARTS_MAX;

export function isMarker({ barrierId }: BarrierRow): boolean {
  return /-pending(\.\d+)?$/.test(barrierId);
}

const suffixOf = (word: string, generation: number): string =>
  generation === 1 ? word : `${word}.${generation}`;

/** The row that a call and a marker compete for. */
export function claimOf(own: BarrierRow, generation: number): BarrierRow {
  return noteOf(own, suffixOf(PENDING, generation), own.op);
}

/** The row that releases a marker which is not deleted. */
export function releaseOf(own: BarrierRow, generation: number): BarrierRow {
  return noteOf(own, suffixOf(ENDED, generation), ENDED);
}

/**
 * Holds the time at which a second request first got the marker's refusal. It is negative if a
 * request is releasing the marker, so that no other may join.
 */
export function joinOf(own: BarrierRow, { token }: Marker, seconds: number): BarrierRow {
  return noteOf(own, `joined-${token}`, String(seconds));
}

const partOf = (own: BarrierRow, token: string, index: number, text: string): BarrierRow =>
  noteOf(own, `text-${token}-${index}`, text);

export function newMarker(own: BarrierRow, generation: number, message: string): Marker {
  const token = randomBytes(4).toString('hex');
  const bytes = Buffer.from(message).subarray(0, MESSAGE_BYTES_MAX);
  const parts = Array.from({ length: Math.ceil(bytes.length / PART_BYTES) }, (_, index) => {
    const part = bytes.subarray(index * PART_BYTES, (index + 1) * PART_BYTES);
    return partOf(own, token, index + 1, part.toString('base64'));
  });
  const reason = `${PENDING}:${token}.${parts.length}:`;
  const row = { ...claimOf(own, generation), reason, parts };
  return { row, generation, token, message: bytes.toString() };
}

/** The marker with this reason. `claimed` if a call has taken its row, `gone` if it was deleted. */
export function* markerIn(
  store: RowStore,
  own: BarrierRow,
  generation: number,
  reason: unknown,
): Steps<Marker | 'claimed' | 'gone'> {
  if (typeof reason !== 'string') return 'gone';
  const [word, tokenAndCount = ''] = reason.split(':');
  if (word !== PENDING) return 'claimed';
  const [token = '', count] = tokenAndCount.split('.');
  const claim = claimOf(own, generation);
  const parts: BarrierRow[] = [];
  for (let index = 1; index <= Math.min(Number(count ?? 0), PARTS_MAX); index += 1) {
    const text = yield* wait(store.read(partOf(own, token, index, '')));
    if (typeof text !== 'string') return 'gone';
    parts.push(partOf(own, token, index, text));
  }
  const bytes = Buffer.concat(parts.map((part) => Buffer.from(part.reason, 'base64')));
  const message = count === undefined ? undefined : bytes.toString();
  return { row: { ...claim, reason, parts }, generation, token, message };
}

export function* isReleased(store: RowStore, own: BarrierRow, generation: number): Steps<boolean> {
  return (yield* wait(store.read(releaseOf(own, generation)))) !== undefined;
}

/**
 * The first generation that is not released. Without the DELETE privilege each retry of a refused
 * call adds one, so this is an exponential search.
 */
export function* openGeneration(store: RowStore, own: BarrierRow): Steps<number> {
  let [released, open] = [0, 1];
  while (yield* isReleased(store, own, open)) [released, open] = [open, 2 * open];
  while (open - released > 1) {
    const middle = Math.floor((released + open) / 2);
    if (yield* isReleased(store, own, middle)) released = middle;
    else open = middle;
  }
  return open;
}
