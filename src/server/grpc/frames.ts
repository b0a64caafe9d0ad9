// The heads of HTTP/2's frames (RFC 9113 §4.1), which say which request some bytes belong to. Pure.

export const PREFACE_BYTES = 24;
export const HEAD_BYTES = 9;
/** The protocol's default, which grpc-js does not raise. */
export const PAYLOAD_BYTES_MAX = 16_384;

export const FRAME = { data: 0, headers: 1, reset: 3, goaway: 7, continuation: 9 } as const;
const END_STREAM = 1;
const END_HEADERS = 4;
const PADDED = 8;

/**
 * A GOAWAY with the highest stream id: open no more streams, but none is refused (RFC 9113 §6.8).
 * grpc-js sends only the final GOAWAY, which fails the calls that cross it.
 */
export const SHUTDOWN_NOTICE = Buffer.from('000008070000000000' + '7fffffff00000000', 'hex');

export interface FrameHead {
  readonly length: number;
  readonly type: number;
  readonly flags: number;
  readonly streamId: number;
}

export function headOf(bytes: Buffer, at = 0): FrameHead {
  return {
    length: bytes.readUIntBE(at, 3),
    type: bytes.readUInt8(at + 3),
    flags: bytes.readUInt8(at + 4),
    streamId: bytes.readUInt32BE(at + 5) & 0x7fffffff,
  };
}

export function endsStream({ type, flags }: FrameHead): boolean {
  return (type === FRAME.data || type === FRAME.headers) && (flags & END_STREAM) !== 0;
}

export function endsHeaders({ type, flags }: FrameHead): boolean {
  return (type === FRAME.headers || type === FRAME.continuation) && (flags & END_HEADERS) !== 0;
}

/** The payload of a DATA frame without its padding. */
export function contentOf({ flags }: FrameHead, payload: Buffer): Buffer {
  if ((flags & PADDED) === 0) return payload;
  return payload.subarray(1, Math.max(0, payload.length - (payload[0] ?? 0)));
}
