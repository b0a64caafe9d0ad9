// Encodes header blocks (RFC 7541), without Huffman coding. The dynamic table only grows: when it is
// full, further fields are sent as literals.
// Invariant: only the header names given to the constructor enter the table, so the compressed size
// cannot leak a secret (as in the CRIME attack).

import type { ByteBuffer } from './byte-buffer.ts';
import { type Headers, sizeOf } from './fields.ts';
import { STATIC_TABLE, TABLE_BYTES_MAX } from './hpack-table.ts';

const INDEXED = 0x80;
const INCREMENTAL_INDEXING = 0x40;
const TABLE_SIZE = 0x20;
const NEVER_INDEXED = 0x10;
const INTEGER_BYTES_MAX = 6;
const COLON = 58;

export class HpackEncoder {
  readonly #repeated: ReadonlySet<string>;
  /** The insertion index of each table entry, by name and value. */
  readonly #entries = new Map<string, Map<string, number>>();
  #entryCount = 0;
  #freeBytes = TABLE_BYTES_MAX;
  #mustEmptyTable = false;

  /** `repeated`: the header names whose values recur and are not secret. */
  constructor(repeated: ReadonlySet<string>) {
    this.#repeated = repeated;
  }

  /** Applies the peer's limit. Any limit below the default disables the table. */
  limitTable(bytesMax: number): void {
    if (bytesMax >= TABLE_BYTES_MAX) return;
    this.#entries.clear();
    this.#freeBytes = 0;
    this.#mustEmptyTable = true;
  }

  /** Appends the fields of all `headerSets` as one block. Names and values are in Latin-1. */
  encode(out: ByteBuffer, headerSets: readonly Headers[]): void {
    if (this.#mustEmptyTable) writeInteger(out, TABLE_SIZE, 0x1f, 0);
    this.#mustEmptyTable = false;
    // Two passes, because pseudo-headers must come first, and an object lists numeric keys first.
    for (const headers of headerSets) this.#encodePart(out, headers, true);
    for (const headers of headerSets) this.#encodePart(out, headers, false);
  }

  #encodePart(out: ByteBuffer, headers: Headers, isPseudo: boolean): void {
    for (const name in headers) {
      if ((name.charCodeAt(0) === COLON) !== isPseudo) continue;
      const value = headers[name];
      if (value !== undefined) this.#encodeField(out, name, value);
    }
  }

  #encodeField(out: ByteBuffer, name: string, value: string): void {
    const values = this.#entries.get(name);
    const entry = values?.get(value);
    if (entry !== undefined) {
      writeInteger(out, INDEXED, 0x7f, STATIC_TABLE.length + this.#entryCount - entry);
      return;
    }
    const size = sizeOf(name, value);
    const isIndexed = size <= this.#freeBytes && this.#repeated.has(name);
    // A name index of 0 means that the name follows as a literal.
    writeInteger(out, isIndexed ? INCREMENTAL_INDEXING : NEVER_INDEXED, 0x0f, 0);
    writeText(out, name);
    writeText(out, value);
    if (!isIndexed) return;
    this.#entries.set(name, (values ?? new Map<string, number>()).set(value, this.#entryCount));
    this.#entryCount += 1;
    this.#freeBytes -= size;
  }
}

function writeInteger(out: ByteBuffer, pattern: number, prefixMask: number, value: number): void {
  const bytes = out.reserve(INTEGER_BYTES_MAX);
  let at = out.length;
  bytes[at] = pattern | Math.min(value, prefixMask);
  for (let rest = value - prefixMask; rest >= 0; rest = rest < 0x80 ? -1 : rest >> 7) {
    at += 1;
    bytes[at] = rest < 0x80 ? rest : (rest & 0x7f) | 0x80;
  }
  out.length = at + 1;
}

function writeText(out: ByteBuffer, text: string): void {
  writeInteger(out, 0, 0x7f, text.length);
  const bytes = out.reserve(text.length);
  const start = out.length;
  // For texts as short as these, a loop is faster than a call of `write`.
  for (let at = 0; at < text.length; at += 1) bytes[start + at] = text.charCodeAt(at);
  out.length += text.length;
}
