// Helpers for bytes that outlive the buffer they arrived in.

/** A copy, if the value is a small part of its buffer: it would keep all of it in memory. */
export function apart(value: Uint8Array): Uint8Array {
  return value.buffer.byteLength < 2 * value.length ? value : new Uint8Array(value);
}
