// Bounds a protobuf message's field count before decoding, in one pass without copying or a syntax
// check. An empty field takes two bytes on the wire, but hundreds once decoded: millions would
// stall the node for seconds.
//
// Source: the protocol buffers encoding, public specification.

const VARINT = 0;
const FIXED64 = 1;
const LENGTH_DELIMITED = 2;
const FIXED32 = 5;

export interface FieldLimits {
  readonly fieldsMax: number;
  /** Fields that are messages themselves, with fields to count. Maps count by their entries. */
  readonly messages: ReadonlySet<number>;
}

/** Whether there are more fields than allowed, those of the named messages included. */
export function hasTooManyFields(bytes: Uint8Array, limits: FieldLimits): boolean {
  return countFields(bytes, limits, { start: 0, end: bytes.length }) > limits.fieldsMax;
}

function countFields(
  bytes: Uint8Array,
  { fieldsMax, messages }: FieldLimits,
  { start, end }: { readonly start: number; readonly end: number },
): number {
  let count = 0;
  let at = start;
  const varint = (): number => {
    let value = 0;
    for (let scale = 1; at < end; scale *= 0x80) {
      const byte = bytes[at] ?? 0;
      at += 1;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) break;
    }
    return value;
  };
  while (at < end && count <= fieldsMax) {
    const key = varint();
    count += 1;
    switch (key % 8) {
      case VARINT:
        varint();
        break;
      case FIXED64:
        at += 8;
        break;
      case FIXED32:
        at += 4;
        break;
      case LENGTH_DELIMITED: {
        const length = varint();
        if (messages.has(Math.floor(key / 8))) {
          const nestedRange = { start: at, end: Math.min(end, at + length) };
          count += countFields(bytes, { fieldsMax, messages: NONE }, nestedRange);
        }
        at += length;
        break;
      }
      default:
        // Groups, which nobody sends: their fields count like those around them.
        break;
    }
  }
  return count;
}

const NONE: ReadonlySet<number> = new Set();
