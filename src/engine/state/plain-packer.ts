// Writes msgpack for what nearly all records consist of: arrays of numbers, ASCII strings, bytes,
// booleans and nil. It takes half the time of msgpackr, which writes everything else (format.ts).
//
// Invariant: its bytes are those that msgpackr writes.

const PACKED_BYTES_MAX = 0xffff;
/** The longest that a number or a header can be. */
const HEAD_BYTES_MAX = 9;
/** The offset that marks a value as unsupported. It exceeds every limit, so it ends all loops. */
const UNSUPPORTED = 2 * PACKED_BYTES_MAX;

const buffer = new ArrayBuffer(PACKED_BYTES_MAX + HEAD_BYTES_MAX);
const bytes = new Uint8Array(buffer);
const view = new DataView(buffer);

/**
 * Returns a view that is valid until the next call, or undefined if the fields have an unsupported
 * type or are too long.
 */
export function packPlain(version: number, fields: readonly unknown[]): Uint8Array | undefined {
  bytes[0] = version;
  const end = writeArray(fields, 1);
  return end > PACKED_BYTES_MAX ? undefined : new Uint8Array(buffer, 0, end);
}

// Each function writes at `from`, and returns where its value ends.

function writeArray(items: readonly unknown[], from: number): number {
  const { length } = items;
  let at = length < 0x10 ? write8(0x90 | length, from) : write16(0xdc, length, from);
  for (let position = 0; position < length && at <= PACKED_BYTES_MAX; position += 1) {
    const item = items[position];
    if (typeof item === 'number') at = writeNumber(item, at);
    else if (typeof item === 'string') at = writeText(item, at);
    else if (item === undefined || item === null) at = write8(0xc0, at);
    else if (typeof item === 'boolean') at = write8(item ? 0xc3 : 0xc2, at);
    else if (Array.isArray(item)) at = writeArray(item, at);
    else at = item instanceof Uint8Array ? writeBytes(item, at) : UNSUPPORTED;
  }
  return at;
}

function writeNumber(value: number, from: number): number {
  if (value >>> 0 === value) {
    if (value < 0x80) return write8(value, from);
    if (value < 0x100) return write8(value, write8(0xcc, from));
    return value < 0x1_0000 ? write16(0xcd, value, from) : write32(0xce, value, from);
  }
  if (value >> 0 === value) {
    if (value >= -0x20) return write8(value, from);
    if (value >= -0x80) return write8(value, write8(0xd0, from));
    return value >= -0x8000 ? write16(0xd1, value, from) : write32(0xd2, value, from);
  }
  view.setFloat64(write8(0xcb, from), value);
  return from + 9;
}

function writeText(text: string, from: number): number {
  const { length } = text;
  if (from + length > PACKED_BYTES_MAX) return UNSUPPORTED;
  const at = length < 0x20 ? write8(0xa0 | length, from) : writeLength(0xd9, length, from);
  let bits = 0;
  for (let position = 0; position < length; position += 1) {
    const unit = text.charCodeAt(position);
    bits |= unit;
    bytes[at + position] = unit;
  }
  return bits < 0x80 ? at + length : UNSUPPORTED;
}

function writeBytes(value: Uint8Array, from: number): number {
  const { length } = value;
  if (from + length > PACKED_BYTES_MAX) return UNSUPPORTED;
  const at = writeLength(0xc4, length, from);
  bytes.set(value, at);
  return at + length;
}

/** `type` is the msgpack type byte for a one-byte length. `type + 1` is that for two bytes. */
function writeLength(type: number, length: number, from: number): number {
  return length < 0x100 ? write8(length, write8(type, from)) : write16(type + 1, length, from);
}

function write8(value: number, from: number): number {
  bytes[from] = value;
  return from + 1;
}

function write16(type: number, value: number, from: number): number {
  view.setUint16(write8(type, from), value);
  return from + 3;
}

function write32(type: number, value: number, from: number): number {
  view.setUint32(write8(type, from), value);
  return from + 5;
}
