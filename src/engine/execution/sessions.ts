// Client sessions for deduplication: an operation takes effect once, however often it is executed.
// The clients are the nodes, with one session for each process start (boot id). Tracks which
// session of each node may send operations, and the results that it may still need.
//
// Invariants
//   SN1. A command of a session that is not open is not executed.
//   SN2. Each node numbers its operations, and sends with each of them the lowest number that it
//        still waits for. An operation with a lower number is not executed, and its result is not
//        returned again: the node has the response, or no longer waits for it.
//   SN3. Every other operation is executed at most once. Its result is kept until SN2 makes it
//       useless, and is not dropped for lack of space. Results can quote a service, so the leader
//       closes the operations of an idle node long after their timeout (`close`).
//
// The results of 16 operations (a chunk) share one storage key. With one key for all, every
// operation would rewrite all open results. With one for each, it would cost a write and a delete.

import { assertThat, defined } from '../../raft/index.ts';
import type { OperationId } from '../commands/index.ts';
import {
  allocateBytes,
  enumValueOf,
  type Key,
  type MutableState,
  packVersioned,
  sessionKey,
  sessionResultsKey,
  unpackVersioned,
} from '../state/index.ts';
import { type OperationResult, TRANSACTION_STATUSES } from '../transaction/index.ts';

const SESSION_VERSION = 1;
const CHUNK_SEQS = 16;
const CHUNK_VERSION = 1;
const NO_RESULTS = new Uint8Array([CHUNK_VERSION]);
/** Position in the chunk, then the length of the result in two bytes. */
const RESULT_HEADER_BYTES = 3;
/** A node never has more open operations than this. Any more are rejected. */
const OPEN_SEQS_MAX = 1 << 20;

interface Session {
  readonly bootId: number;
  readonly lowestOpenSeq: number;
  readonly highestSeq: number;
}

/** The stored bytes of a chunk, and the results that this entry adds to them. */
interface Chunk {
  readonly first: OperationId;
  readonly stored: Uint8Array;
  readonly added: { readonly position: number; readonly encoded: Uint8Array }[];
}

/**
 * The result of deduplication. `repeat`: the operation has run before. `closed`: its node no longer
 * waits for it (SN2). `rejected`: its session is not open (SN1), or has too many open operations.
 */
export type Admission =
  | { readonly kind: 'run' }
  | { readonly kind: 'repeat'; readonly result: OperationResult }
  | { readonly kind: 'closed' }
  | { readonly kind: 'rejected' };

/** Sessions while one entry is executed: each is read once and written once, at `flush`. */
export class Sessions {
  readonly #state: MutableState;
  readonly #open = new Map<number, Session | undefined>();
  readonly #chunks = new Map<Key, Chunk>();
  /**
   * Caches the chunk that was changed last, because building and hashing its key costs more than
   * adding a result.
   */
  #last: Chunk | undefined;
  readonly #changed = new Set<number>();

  constructor(state: MutableState) {
    this.#state = state;
  }

  /** Opens a node's session and ends its older ones. False: a newer one is open. */
  open(nodeId: number, bootId: number): boolean {
    const session = this.#session(nodeId);
    if (session !== undefined && session.bootId >= bootId) {
      return session.bootId === bootId;
    }
    if (session !== undefined) {
      this.#forget(nodeId, session, session.highestSeq + CHUNK_SEQS);
    }
    this.#set(nodeId, { bootId, lowestOpenSeq: 0, highestSeq: 0 });
    return true;
  }

  /** Whether an operation may be executed, and its result if it already was. */
  admit(opId: OperationId, lowestOpenSeq: number): Admission {
    const { nodeId, bootId, seq } = opId;
    const session = this.#session(nodeId);
    if (session?.bootId !== bootId) return { kind: 'rejected' };
    const lowest = Math.max(session.lowestOpenSeq, lowestOpenSeq);
    if (lowest > session.lowestOpenSeq) {
      this.#forget(nodeId, session, lowest);
      this.#set(nodeId, { bootId, lowestOpenSeq: lowest, highestSeq: session.highestSeq });
    }
    if (seq < lowest) return { kind: 'closed' };
    if (seq - lowest > OPEN_SEQS_MAX) return { kind: 'rejected' };
    // No operation that high was executed, so there is no result to be read.
    if (seq > session.highestSeq) return { kind: 'run' };
    const result = findResult(this.#read(chunkKey(opId)), seq % CHUNK_SEQS);
    return result === undefined ? { kind: 'run' } : { kind: 'repeat', result };
  }

  /** Remembers the result of an operation that `admit` let run. */
  remember(opId: OperationId, result: OperationResult): void {
    const { nodeId, bootId, seq } = opId;
    const session = defined(this.#session(nodeId), 'the session of an operation');
    assertThat(session.bootId === bootId, 'SN1: an operation ran outside its session');
    const isClosed = seq < session.lowestOpenSeq;
    assertThat(!isClosed, 'SN2: an operation ran after its result was given up');
    const { added } = this.#chunkToChange(opId, session);
    added.push({ position: seq % CHUNK_SEQS, encoded: encodeResult(result) });
    if (seq <= session.highestSeq) return;
    this.#set(nodeId, { bootId, lowestOpenSeq: session.lowestOpenSeq, highestSeq: seq });
  }

  /** Closes the operations up to `seq`, as their node does with its next one, and drops their results. */
  close({ nodeId, bootId, seq }: OperationId): void {
    const session = this.#session(nodeId);
    if (session?.bootId !== bootId || seq > session.highestSeq) return;
    const lowestOpenSeq = Math.max(session.lowestOpenSeq, seq + 1);
    this.#forget(nodeId, session, lowestOpenSeq);
    this.#set(nodeId, { ...session, lowestOpenSeq });
    const first = { nodeId, bootId, seq: lowestOpenSeq };
    const key = chunkKey(first);
    const added = resultsIn(this.#read(key)).filter(
      ({ position }) => position >= lowestOpenSeq % CHUNK_SEQS,
    );
    this.#last = undefined;
    // Store the chunk only if it exists already, because `#chunkToChange` assumes that a chunk
    // beyond `highestSeq` is new.
    if (chunkOf(lowestOpenSeq) <= chunkOf(session.highestSeq))
      this.#chunks.set(key, { first, stored: NO_RESULTS, added });
  }

  /** Writes what changed, in the order in which it was first touched. */
  flush(): void {
    for (const nodeId of this.#changed) {
      const session = this.#session(nodeId);
      if (session === undefined) continue;
      const { bootId, lowestOpenSeq, highestSeq } = session;
      this.#state.put(
        sessionKey(nodeId),
        packVersioned(SESSION_VERSION, [bootId, lowestOpenSeq, highestSeq]),
      );
    }
    for (const [key, chunk] of this.#chunks) this.#state.put(key, bytesOf(chunk));
  }

  #session(nodeId: number): Session | undefined {
    if (this.#open.has(nodeId)) return this.#open.get(nodeId);
    const session = readSession(this.#state, nodeId);
    this.#open.set(nodeId, session);
    return session;
  }

  #set(nodeId: number, session: Session): void {
    const before = this.#open.get(nodeId);
    assertThat(before === undefined || !isBehind(session, before), 'a session has gone back');
    this.#open.set(nodeId, session);
    this.#changed.add(nodeId);
  }

  #read(key: Key): Uint8Array {
    const chunk = this.#chunks.get(key);
    return chunk === undefined ? (this.#state.get(key) ?? NO_RESULTS) : bytesOf(chunk);
  }

  #chunkToChange(opId: OperationId, { highestSeq }: Session): Chunk {
    if (this.#last !== undefined && sharesChunk(this.#last.first, opId)) return this.#last;
    const key = chunkKey(opId);
    this.#last = this.#chunks.get(key);
    if (this.#last === undefined) {
      const isNew = chunkOf(opId.seq) > chunkOf(highestSeq);
      this.#last = { first: opId, stored: isNew ? NO_RESULTS : this.#read(key), added: [] };
      this.#chunks.set(key, this.#last);
    }
    return this.#last;
  }

  /** Deletes the chunks whose sequences are all below `belowSeq`. */
  #forget(nodeId: number, session: Session, belowSeq: number): void {
    const first = Math.floor(session.lowestOpenSeq / CHUNK_SEQS);
    const end = Math.floor(Math.min(belowSeq, session.highestSeq + CHUNK_SEQS) / CHUNK_SEQS);
    for (let chunk = first; chunk < end; chunk += 1) {
      const key = sessionResultsKey(nodeId, session.bootId, chunk);
      if (this.#chunks.delete(key)) this.#last = undefined;
      this.#state.delete(key);
    }
  }
}

/** The boot id of the last start of a node that has opened a session. 0: none has. */
export function sessionBootOf(state: Pick<MutableState, 'get'>, nodeId: number): number {
  return readSession(state, nodeId)?.bootId ?? 0;
}

/** A session with more open chunks is busy, and closes its operations itself. */
const IDLE_CHUNKS_MAX = 64;
/** A shorter result has no room for anything but a status. */
const PLAIN_RESULT_CHARS = 32;

/** The node's last operation, if its session keeps a result with a text. */
export function lastOperationWithText(
  state: Pick<MutableState, 'get'>,
  nodeId: number,
): OperationId | undefined {
  const session = readSession(state, nodeId);
  if (session === undefined) return undefined;
  const { bootId, lowestOpenSeq, highestSeq } = session;
  const last = { nodeId, bootId, seq: highestSeq };
  if (chunkOf(highestSeq) - chunkOf(lowestOpenSeq) > IDLE_CHUNKS_MAX) return last;
  for (let chunk = chunkOf(lowestOpenSeq); chunk <= chunkOf(highestSeq); chunk += 1) {
    const bytes = state.get(sessionResultsKey(nodeId, bootId, chunk)) ?? NO_RESULTS;
    if (resultsIn(bytes).some(({ encoded }) => hasText(decodeResult(encoded)))) return last;
  }
  return undefined;
}

function hasText(result: OperationResult): boolean {
  return result.kind !== 'success' || (result.json?.length ?? 0) > PLAIN_RESULT_CHARS;
}

function readSession(state: Pick<MutableState, 'get'>, nodeId: number): Session | undefined {
  const bytes = state.get(sessionKey(nodeId));
  if (bytes === undefined) return undefined;
  const fields = unpackVersioned('session', SESSION_VERSION, bytes);
  const [bootId, lowestOpenSeq, highestSeq] = fields as readonly [number, number, number];
  return { bootId, lowestOpenSeq, highestSeq };
}

/** A session that went back would execute operations again. */
function isBehind(session: Session, other: Session): boolean {
  if (session.bootId !== other.bootId) return session.bootId < other.bootId;
  return session.lowestOpenSeq < other.lowestOpenSeq || session.highestSeq < other.highestSeq;
}

function chunkOf(seq: number): number {
  return Math.floor(seq / CHUNK_SEQS);
}

function chunkKey({ nodeId, bootId, seq }: OperationId): Key {
  return sessionResultsKey(nodeId, bootId, chunkOf(seq));
}

function sharesChunk(one: OperationId, other: OperationId): boolean {
  const isSameSession = one.nodeId === other.nodeId && one.bootId === other.bootId;
  return isSameSession && chunkOf(one.seq) === chunkOf(other.seq);
}

function bytesOf({ stored, added }: Chunk): Uint8Array {
  let length = stored.length;
  for (const { encoded } of added) length += RESULT_HEADER_BYTES + encoded.length;
  const bytes = allocateBytes(length);
  bytes.set(stored);
  bytes[0] = CHUNK_VERSION;
  let at = stored.length;
  for (const { position, encoded } of added) {
    bytes[at] = position;
    bytes[at + 1] = encoded.length >> 8;
    bytes[at + 2] = encoded.length & 0xff;
    bytes.set(encoded, at + RESULT_HEADER_BYTES);
    at += RESULT_HEADER_BYTES + encoded.length;
  }
  return bytes;
}

function findResult(chunk: Uint8Array, position: number): OperationResult | undefined {
  const found = resultsIn(chunk).find((result) => result.position === position);
  return found && decodeResult(found.encoded);
}

function resultsIn(chunk: Uint8Array): Chunk['added'] {
  const results: Chunk['added'] = [];
  for (let at = 1; at + RESULT_HEADER_BYTES <= chunk.length; ) {
    const start = at + RESULT_HEADER_BYTES;
    const end = start + (((chunk[at + 1] ?? 0) << 8) | (chunk[at + 2] ?? 0));
    results.push({ position: chunk[at] ?? 0, encoded: chunk.subarray(start, end) });
    at = end;
  }
  return results;
}

// ------------------------------------------------------------------------------------------------
// The encoding of an operation's result, which its session stores for a retry.

const RESULT_VERSION = 1;
const RESULT_KINDS = [
  'success',
  'failure',
  'error',
] as const satisfies readonly OperationResult['kind'][];

export function encodeResult(result: OperationResult): Uint8Array {
  const kind = RESULT_KINDS.indexOf(result.kind);
  if (result.kind === 'error') {
    const more = result.code === undefined ? [] : [result.code];
    return packVersioned(RESULT_VERSION, [kind, result.message, ...more]);
  }
  if (result.kind === 'failure') {
    const { message, differsIn } = result;
    const more = differsIn === undefined ? [] : [differsIn];
    return packVersioned(RESULT_VERSION, [kind, message, ...more]);
  }
  const status = TRANSACTION_STATUSES.indexOf(result.status);
  const fields = [kind, result.gid, status, result.count, result.waitResult];
  if (result.json !== undefined) fields.push(result.json);
  return packVersioned(RESULT_VERSION, fields);
}

export function decodeResult(bytes: Uint8Array): OperationResult {
  const fields = unpackVersioned('operation result', RESULT_VERSION, bytes);
  const kind = enumValueOf(RESULT_KINDS, fields[0]);
  if (kind === 'error') {
    const [, message, code] = fields as readonly [number, string, string?];
    return code === undefined ? { kind, message } : { kind, message, code };
  }
  if (kind === 'failure') {
    const [, message, differsIn] = fields as readonly [number, string, string?];
    return differsIn === undefined ? { kind, message } : { kind, message, differsIn };
  }
  const [, gid, status, count, waitResult, json] = fields as readonly [
    number,
    string,
    number,
    number,
    boolean,
    string?,
  ];
  const result = {
    kind,
    gid,
    status: enumValueOf(TRANSACTION_STATUSES, status),
    count,
    waitResult,
  };
  return json === undefined ? result : { ...result, json };
}
