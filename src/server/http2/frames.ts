// The constants of HTTP/2 (RFC 9113 §6, §7), and its connection error.

export const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');

/** A GOAWAY with the highest stream id and NO_ERROR: open no more streams, but none is refused. */
export const SHUTDOWN_NOTICE = Buffer.from('000008070000000000' + '7fffffff00000000', 'hex');

export const FRAME_HEAD_BYTES = 9;
/** The protocol's default, which every peer accepts. No larger frame is sent or accepted. */
export const FRAME_BYTES_MAX = 16_384;
export const DEFAULT_WINDOW_BYTES = 65_535;
export const WINDOW_BYTES_MAX = 2 ** 31 - 1;
/** Stream ids and window increments have a reserved first bit. */
export const LOW_31_BITS = 0x7fffffff;

export const FRAME = {
  data: 0,
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goaway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const FLAG = { endStream: 1, ack: 1, endHeaders: 4, padded: 8, priority: 32 } as const;

export const SETTING = {
  headerTableSize: 1,
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
  maxHeaderListSize: 6,
} as const;

export const ERROR = {
  NO_ERROR: 0,
  PROTOCOL_ERROR: 1,
  INTERNAL_ERROR: 2,
  FLOW_CONTROL_ERROR: 3,
  SETTINGS_TIMEOUT: 4,
  STREAM_CLOSED: 5,
  FRAME_SIZE_ERROR: 6,
  REFUSED_STREAM: 7,
  CANCEL: 8,
  COMPRESSION_ERROR: 9,
  CONNECT_ERROR: 10,
  ENHANCE_YOUR_CALM: 11,
  INADEQUATE_SECURITY: 12,
  HTTP_1_1_REQUIRED: 13,
} as const;

const ERROR_NAMES: readonly string[] = Object.keys(ERROR);

export function errorName(code: number): string {
  return ERROR_NAMES[code] ?? `error ${code}`;
}

/** The peer has broken the protocol so that the connection cannot go on (RFC 9113 §5.4.1). */
export class ConnectionError extends Error {
  override readonly name = 'ConnectionError';
  readonly code: number;

  constructor(code: number, what: string) {
    super(`Protocol error: ${what}`);
    this.code = code;
  }
}

/**
 * Whether `frames`, which must be complete, include a GOAWAY with an error code. That obliges its
 * sender to close the connection (RFC 9113 §5.4.1).
 */
export function hasErrorGoaway(frames: Buffer): boolean {
  const codeAt = FRAME_HEAD_BYTES + 4;
  for (let at = 0; at + codeAt + 4 <= frames.length; ) {
    const isGoaway = frames[at + 3] === FRAME.goaway;
    if (isGoaway && frames.readUInt32BE(at + codeAt) !== ERROR.NO_ERROR) return true;
    at += FRAME_HEAD_BYTES + frames.readUIntBE(at, 3);
  }
  return false;
}
