// Helpers for bytes that outlive the buffer they arrived in.

/** Copies a small view of a large buffer, which would otherwise keep the whole buffer alive. */
export function copyIfSmallView(value: Uint8Array): Uint8Array {
  return value.buffer.byteLength < 2 * value.length ? value : new Uint8Array(value);
}
