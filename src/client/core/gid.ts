// Global ids and branch ids.
//
// Source: docs/internals/protocol.md §1.4 (newGid) and §5.2 (branch ids).

import { createHash, randomUUID } from 'node:crypto';
import { UsageError } from './errors.ts';

/** Base 57: no 0, 1, I, O or l. */
const ALPHABET = '23456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz';
const GID_CHARS = 22;
const PREFIX_BYTES_MAX = 64;
const CHILDREN_MAX = 99;
const PARENT_CHARS_MAX = 19;

/** Encodes a UUID in base 57, like the server's newGid. */
export function gidOfUuid(uuid: string): string {
  let number = BigInt(`0x${uuid.replaceAll('-', '')}`);
  const base = BigInt(ALPHABET.length);
  let text = '';
  while (text.length < GID_CHARS) {
    text = ALPHABET.charAt(Number(number % base)) + text;
    number /= base;
  }
  return text;
}

/** Generates a gid locally, so that even the first request can be retried. */
export function newGid(): string {
  return gidOfUuid(randomUUID());
}

export function gidFrom(parts: readonly (string | number)[]): string {
  return gidOfUuid(createHash('sha256').update(JSON.stringify(parts)).digest('hex').slice(0, 32));
}

/** As many whole characters as fit. */
export function utf8Prefix(text: string, bytesMax: number): string {
  return text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(bytesMax)).read);
}

/** Every SDK derives the same gid. It begins like `gid`, so that a token's gid prefix still matches. */
export function derivedGid(gid: string, branchId: string, op: string, name: string): string {
  const hash = createHash('sha256').update([gid, branchId, op, name].join('\0')).digest('hex');
  return `${utf8Prefix(gid, PREFIX_BYTES_MAX)}-${hash.slice(0, 32)}`;
}

/** Numbers the children of a branch, or of the transaction itself (`parent` empty). */
export class BranchIds {
  readonly #parent: string;
  #count = 0;

  constructor(parent = '') {
    this.#parent = parent;
  }

  get count(): number {
    return this.#count;
  }

  next(): string {
    if (this.#count >= CHILDREN_MAX) {
      throw new UsageError(`more than ${CHILDREN_MAX} branches under "${this.#parent}"`);
    }
    if (this.#parent.length > PARENT_CHARS_MAX) {
      throw new UsageError(`branch "${this.#parent}" is nested too deeply to have children`);
    }
    this.#count += 1;
    return this.#parent + String(this.#count).padStart(2, '0');
  }
}

/** Its form never changes (docs/reference/schedules.md). */
const SCHEDULED_GID = /@(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ)(?:-t\d+)?$/;

/** The time in the gid of an occurrence, or of a trigger without an id. Undefined for other gids. */
export function scheduledTimeOf(gid: string): Date | undefined {
  const timeMs = Date.parse(SCHEDULED_GID.exec(gid)?.[1] ?? '');
  return Number.isNaN(timeMs) ? undefined : new Date(timeMs);
}
