// The content of a log entry: the state changes and outcomes that resulted when the leader executed
// its commands. Every node applies the same changes, and none re-executes the commands.
//
// Layout, big-endian:
//   version u8 · count of changes u32 · changes · outcomes (wire/outcome-codec.ts) to the end
//   change = kind u8, then
//     put, put of a new key:  key · value
//     delete:                 key
//     reindex:                name · prefixes before · prefixes after
//   key, name, prefix = length u16 · one byte for each character (keys are latin1 strings)
//   value = length u32 · bytes
//   prefixes = count u8 · each prefix

import { Buffer } from 'node:buffer';
import { assertThat } from '../../raft/index.ts';
import type { AppliedEntry } from '../commands/index.ts';
import { FormatError, type Key, type MutableState } from '../state/index.ts';
import { decodeOutcomes, encodeOutcomes, type Outcomes } from '../wire/index.ts';

/** One state change, which corresponds to one call of `MutableState`. */
export type Change =
  | { readonly kind: 'put'; readonly key: Key; readonly value: Uint8Array; readonly isNew: boolean }
  | { readonly kind: 'delete'; readonly key: Key }
  | {
      readonly kind: 'reindex';
      readonly name: string;
      readonly before: readonly string[];
      readonly after: readonly string[];
    };

const EFFECTS_VERSION = 2;
const HEADER_BYTES = 1 + 4;
const PUT = 1;
const PUT_NEW = 2;
const DELETE = 3;
const REINDEX = 4;

export function applyChange(change: Change, state: MutableState): void {
  switch (change.kind) {
    case 'put':
      state.put(change.key, change.value, change.isNew);
      return;
    case 'delete':
      state.delete(change.key);
      return;
    case 'reindex':
      state.reindex(change.name, change.before, change.after);
      return;
  }
}

export function encodeEffects(changes: readonly Change[], applied: AppliedEntry): Uint8Array {
  const outcomes = encodeOutcomes(applied);
  let size = HEADER_BYTES + outcomes.length;
  for (const change of changes) size += sizeOf(change);
  const writer = new EffectsWriter(size);
  writer.u8(EFFECTS_VERSION);
  writer.u32(changes.length);
  for (const change of changes) writer.change(change);
  return writer.end(outcomes);
}

/** The encoded size of `change`. */
export function sizeOf(change: Change): number {
  switch (change.kind) {
    case 'put':
      return 1 + 2 + change.key.length + 4 + change.value.length;
    case 'delete':
      return 1 + 2 + change.key.length;
    case 'reindex': {
      let size = 1 + 2 + change.name.length + 2;
      for (const prefix of change.before) size += 2 + prefix.length;
      for (const prefix of change.after) size += 2 + prefix.length;
      return size;
    }
  }
}

/**
 * Applies the changes of an entry while decoding it, and returns its outcomes. `changed` is called
 * for every key that is put. Values are views of `bytes`, which must not be written to afterwards.
 *
 * @throws {FormatError} if the entry cannot be decoded. The node must then stop.
 */
export function applyEffects(
  bytes: Uint8Array,
  state: MutableState,
  changed: (key: Key) => void,
  reindexed?: MutableState['reindex'],
): Outcomes {
  const reader = new EffectsReader(bytes);
  const version = reader.u8();
  if (version !== EFFECTS_VERSION) {
    throw new FormatError('UNKNOWN_FORMAT', `an entry of unknown format version ${version}`);
  }
  const count = reader.u32();
  for (let at = 0; at < count; at += 1) {
    const kind = reader.u8();
    switch (kind) {
      case PUT:
      case PUT_NEW: {
        const key = reader.text();
        state.put(key, reader.value(), kind === PUT_NEW);
        changed(key);
        break;
      }
      case DELETE:
        state.delete(reader.text());
        break;
      case REINDEX: {
        const name = reader.text();
        const before = reader.texts();
        const after = reader.texts();
        state.reindex(name, before, after);
        reindexed?.(name, before, after);
        break;
      }
      default:
        throw new FormatError('UNKNOWN_FORMAT', `a change of unknown kind ${kind}`);
    }
  }
  return decodeOutcomes(reader.rest());
}

class EffectsWriter {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(size: number) {
    this.#bytes = Buffer.allocUnsafeSlow(size);
  }

  u8(value: number): void {
    this.#bytes[this.#at] = value;
    this.#at += 1;
  }

  u32(value: number): void {
    this.#at = this.#bytes.writeUInt32BE(value, this.#at);
  }

  change(change: Change): void {
    switch (change.kind) {
      case 'put':
        this.u8(change.isNew ? PUT_NEW : PUT);
        this.#text(change.key);
        this.u32(change.value.length);
        this.#bytes.set(change.value, this.#at);
        this.#at += change.value.length;
        return;
      case 'delete':
        this.u8(DELETE);
        this.#text(change.key);
        return;
      case 'reindex':
        this.u8(REINDEX);
        this.#text(change.name);
        for (const prefixes of [change.before, change.after]) {
          assertThat(prefixes.length <= 0xff, 'the count of prefixes fits into a byte');
          this.u8(prefixes.length);
          for (const prefix of prefixes) this.#text(prefix);
        }
        return;
    }
  }

  end(outcomes: Uint8Array): Uint8Array {
    // The buffer is uninitialized, and a wrong entry would stop every node that applies it.
    assertThat(
      this.#at + outcomes.length === this.#bytes.length,
      'the effects fill their buffer exactly',
    );
    this.#bytes.set(outcomes, this.#at);
    return this.#bytes;
  }

  #text(text: string): void {
    this.#at = this.#bytes.writeUInt16BE(text.length, this.#at);
    // Keys are short, so a loop is faster than `Buffer.write`, which calls native code.
    const bytes = this.#bytes;
    const from = this.#at;
    for (let at = 0; at < text.length; at += 1) bytes[from + at] = text.charCodeAt(at);
    this.#at = from + text.length;
  }
}

class EffectsReader {
  readonly #bytes: Buffer;
  /** Cached from `#bytes`, whose getters and `subarray` are slow. */
  readonly #buffer: ArrayBufferLike;
  readonly #offset: number;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#buffer = bytes.buffer;
    this.#offset = bytes.byteOffset;
    this.#bytes = Buffer.from(this.#buffer, this.#offset, bytes.length);
  }

  u8(): number {
    return this.#bytes.readUInt8(this.#take(1));
  }

  u32(): number {
    return this.#bytes.readUInt32BE(this.#take(4));
  }

  text(): string {
    const length = this.#bytes.readUInt16BE(this.#take(2));
    const from = this.#take(length);
    return this.#bytes.toString('latin1', from, from + length);
  }

  texts(): readonly string[] {
    const texts = new Array<string>(this.u8());
    for (let at = 0; at < texts.length; at += 1) texts[at] = this.text();
    return texts;
  }

  value(): Uint8Array {
    const length = this.u32();
    return new Uint8Array(this.#buffer, this.#offset + this.#take(length), length);
  }

  rest(): Uint8Array {
    return this.#bytes.subarray(this.#at);
  }

  #take(length: number): number {
    const from = this.#at;
    if (from + length > this.#bytes.length) {
      throw new FormatError('DAMAGED_VALUE', 'an entry ends within one of its changes');
    }
    this.#at = from + length;
    return from;
  }
}
