// Decodes HPACK header blocks (RFC 7541).
//
// Invariant: time and memory are linear in the encoded size of a block, however far it expands.

import { type Field, fieldOf, sizeOf } from './fields.ts';
import { ConnectionError, ERROR } from './frames.ts';
import { STATIC_TABLE, TABLE_BYTES_MAX } from './hpack-table.ts';
import { huffmanDecoded } from './huffman.ts';

export interface HeaderLimits {
  readonly headersMax: number;
  /** The limit for all decoded fields of a block. */
  readonly headerBytesMax: number;
}

/** Four bytes after the prefix: more than any length or index, and still a small integer. */
const INTEGER_SHIFT_MAX = 21;

function invalid(what: string): ConnectionError {
  return new ConnectionError(ERROR.COMPRESSION_ERROR, what);
}

export class HpackDecoder {
  readonly #limits: HeaderLimits;
  /** The dynamic table, with the newest entry last. */
  readonly #table: Field[] = [];
  #tableBytes = 0;
  #capacityBytes = TABLE_BYTES_MAX;
  #at = 0;

  constructor(limits: HeaderLimits) {
    this.#limits = limits;
  }

  /**
   * Returns undefined if the block exceeds the limits. It is still read to its end, because it
   * changes the dynamic table.
   *
   * @throws ConnectionError
   */
  decode(block: Buffer): readonly Field[] | undefined {
    const { headersMax, headerBytesMax } = this.#limits;
    const fields: Field[] = [];
    let count = 0;
    let bytes = 0;
    this.#at = 0;
    while (this.#at < block.length) {
      const first = block[this.#at] ?? 0;
      if ((first & 0xe0) === 0x20) {
        if (count > 0) throw invalid('a table size behind a field');
        this.#resize(this.#integer(block, 0x1f));
        continue;
      }
      const field = this.#field(block, first);
      count += 1;
      bytes += sizeOf(field.name, field.value);
      if (count <= headersMax) fields.push(field);
    }
    return count <= headersMax && bytes <= headerBytesMax ? fields : undefined;
  }

  #field(block: Buffer, first: number): Field {
    if (first >= 0x80) return this.#entry(this.#integer(block, 0x7f));
    const isIndexed = first >= 0x40;
    const index = this.#integer(block, isIndexed ? 0x3f : 0x0f);
    const named = index === 0 ? undefined : this.#entry(index);
    const field = fieldOf(named?.name ?? this.#text(block), this.#text(block), named?.nameKind);
    if (isIndexed) {
      this.#table.push(field);
      this.#tableBytes += sizeOf(field.name, field.value);
      this.#evict();
    }
    return field;
  }

  #entry(index: number): Field {
    const age = index - STATIC_TABLE.length;
    const field = age <= 0 ? STATIC_TABLE[index - 1] : this.#table[this.#table.length - age];
    if (field === undefined) throw invalid('an index outside the header table');
    return field;
  }

  #resize(capacityBytes: number): void {
    if (capacityBytes > TABLE_BYTES_MAX) throw invalid('a header table that is too large');
    this.#capacityBytes = capacityBytes;
    this.#evict();
  }

  #evict(): void {
    while (this.#tableBytes > this.#capacityBytes) {
      const oldest = this.#table.shift();
      if (oldest === undefined) return;
      this.#tableBytes -= sizeOf(oldest.name, oldest.value);
    }
  }

  #byte(block: Buffer): number {
    const byte = block[this.#at];
    if (byte === undefined) throw invalid('a header block that is cut short');
    this.#at += 1;
    return byte;
  }

  #integer(block: Buffer, prefixMask: number): number {
    let value = this.#byte(block) & prefixMask;
    if (value < prefixMask) return value;
    for (let shift = 0; shift <= INTEGER_SHIFT_MAX; shift += 7) {
      const byte = this.#byte(block);
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw invalid('a number that is too large');
  }

  #text(block: Buffer): string {
    const isHuffman = (block[this.#at] ?? 0) >= 0x80;
    const length = this.#integer(block, 0x7f);
    const start = this.#at;
    this.#at += length;
    if (this.#at > block.length) throw invalid('a header block that is cut short');
    return isHuffman
      ? huffmanDecoded(block, start, this.#at)
      : block.toString('latin1', start, this.#at);
  }
}
