// HTTP/2's frames (RFC 9113), for tests that send what no client would.

export const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');

export const FRAME = {
  data: 0,
  headers: 1,
  reset: 3,
  settings: 4,
  ping: 6,
  goaway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const FLAG = { endStream: 1, ack: 1, endHeaders: 4, padded: 8 } as const;

interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly id: number;
  readonly payload: Buffer;
}

export function frame(
  type: number,
  flags: number,
  id: number,
  ...parts: readonly Uint8Array[]
): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(9), ...parts]);
  bytes.writeUIntBE(bytes.length - 9, 0, 3);
  bytes.set([type, flags], 3);
  bytes.writeUInt32BE(id, 5);
  return bytes;
}

export function numbers(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length);
  for (const [at, value] of values.entries()) bytes.writeUInt32BE(value, 4 * at);
  return bytes;
}

export function setting(id: number, value: number): Buffer {
  return frame(4, 0, 0, Buffer.of(0, id), numbers(value));
}

/** The whole frames that `all` begins with. */
export function framesIn(all: Buffer): Frame[] {
  const frames: Frame[] = [];
  for (let bytes = all; bytes.length >= 9 && bytes.length >= 9 + bytes.readUIntBE(0, 3); ) {
    const end = 9 + bytes.readUIntBE(0, 3);
    const [type = 0, flags = 0] = bytes.subarray(3);
    frames.push({ type, flags, id: bytes.readUInt32BE(5), payload: bytes.subarray(9, end) });
    bytes = bytes.subarray(end);
  }
  return frames;
}
