// How payloads are compared and read. A payload may be stored out of line, separately from its
// transaction, which then holds a hash in place of the bytes.

import type { Payload, Transaction, TransactionDefinition } from './types.ts';

const C1 = 0x239b961b;
const C2 = 0xab0e9789 | 0;
const C3 = 0x38b34ae5;
const C4 = 0xa1e38b93 | 0;
const BLOCK_BYTES = 16;

/** Compares out-of-line payloads by hash, so they need not be loaded. */
export function samePayload(stored: Payload, incoming: Payload | undefined): boolean {
  if (incoming === undefined || stored.length !== incoming.length) return false;
  if (stored === incoming) return true;
  if (stored instanceof Uint8Array && incoming instanceof Uint8Array) {
    // A plain loop, because a callback for each byte of 4 MiB would block the leader.
    let at = 0;
    while (at < stored.length && stored[at] === incoming[at]) at += 1;
    return at === stored.length;
  }
  return hashOf(stored) === hashOf(incoming);
}

function hashOf(payload: Payload): string {
  return payload instanceof Uint8Array ? hashPayload(payload) : payload.hash;
}

/** The bytes of a payload, which must have been loaded. */
export function payloadBytes(payload: Payload): Uint8Array {
  if (payload instanceof Uint8Array) return payload;
  throw new Error('a payload that is stored apart was not read');
}

/**
 * Fills in the out-of-line payloads of `transaction` from `earlier`, an earlier state of it that
 * has them loaded. They never change. Needed because change listeners receive only the payloads
 * that came with a command.
 */
export function withPayloadsOf(transaction: Transaction, earlier: Transaction): Transaction {
  const { definition, state } = transaction;
  if (hasAllPayloadsLoaded(definition)) return transaction;
  // Continue-as-new starts a new generation with other payloads, so do not mix generations: return
  // the newer. That can be `earlier`, if it was read ahead of the reported changes.
  const ahead = (earlier.state.lineage?.generation ?? 1) - (state.lineage?.generation ?? 1);
  if (ahead !== 0) return ahead > 0 ? earlier : transaction;
  const payloads = definition.payloads.map((payload, at) => {
    const known = earlier.definition.payloads[at];
    return payload instanceof Uint8Array ? payload : (known ?? payload);
  });
  return { definition: { ...definition, payloads }, state };
}

/** Whether all payloads are loaded as bytes. */
export function hasAllPayloadsLoaded({ payloads }: TransactionDefinition): boolean {
  return payloads.every((payload) => payload instanceof Uint8Array);
}

/**
 * 128 bits as 32 hexadecimal digits: MurmurHash3_x86_128 with seed 0, as its author published it.
 * It guards against accidents; a deliberate collision affects only the sender's own transaction.
 */
export function hashPayload(bytes: Uint8Array): string {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const { length } = bytes;
  let a = 0;
  let b = 0;
  let c = 0;
  let d = 0;
  let at = 0;
  for (; at + BLOCK_BYTES <= length; at += BLOCK_BYTES) {
    a ^= mix(view.getInt32(at, true), C1, 15, C2);
    a = Math.imul(rotate(a, 19) + b, 5) + 0x561ccd1b;
    b ^= mix(view.getInt32(at + 4, true), C2, 16, C3);
    b = Math.imul(rotate(b, 17) + c, 5) + 0x0bcaa747;
    c ^= mix(view.getInt32(at + 8, true), C3, 17, C4);
    c = Math.imul(rotate(c, 15) + d, 5) + 0x96cd1c35;
    d ^= mix(view.getInt32(at + 12, true), C4, 18, C1);
    d = Math.imul(rotate(d, 13) + a, 5) + 0x32ac3b17;
  }
  const rest = (from: number): number => {
    let word = 0;
    for (let byte = 3; byte >= 0; byte -= 1) word = (word << 8) | (bytes[at + from + byte] ?? 0);
    return word;
  };
  // Bytes past the end count as zero, which mixes to nothing.
  d ^= mix(rest(12), C4, 18, C1);
  c ^= mix(rest(8), C3, 17, C4);
  b ^= mix(rest(4), C2, 16, C3);
  a ^= mix(rest(0), C1, 15, C2);
  [a, b, c, d] = spread(a ^ length, b ^ length, c ^ length, d ^ length);
  [a, b, c, d] = spread(finish(a), finish(b), finish(c), finish(d));
  return [a, b, c, d].map((word) => (word >>> 0).toString(16).padStart(8, '0')).join('');
}

function mix(word: number, factor: number, bits: number, next: number): number {
  return Math.imul(rotate(Math.imul(word, factor), bits), next);
}

function rotate(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits));
}

function spread(a: number, b: number, c: number, d: number): [number, number, number, number] {
  const sum = (a + b + c + d) | 0;
  return [sum, (b + sum) | 0, (c + sum) | 0, (d + sum) | 0];
}

function finish(word: number): number {
  let mixed = Math.imul(word ^ (word >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return mixed ^ (mixed >>> 16);
}
