// Detects requests that are malformed according to the gRPC specification. The gRPC library would
// execute most of them. Pure.

import { status as Status } from '@grpc/grpc-js';
import { type Headers, MESSAGE_PREFIX_BYTES } from '../http2/index.ts';
import type { CallStatus } from './status.ts';

const CONTENT_TYPE = /^application\/grpc(?:$|[+;])/;
const TIMEOUT = /^(\d{1,8})([HMSmun])$/;
const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};
/**
 * The largest timeout that the header can express in milliseconds. It also fits a timer's range.
 */
const TIMEOUT_MS_MAX = 99_999_999;

/** Undefined: the call has no deadline. NaN: the header is malformed. */
export function timeoutMsOf(headers: Headers): number | undefined {
  const timeout = headers['grpc-timeout'];
  if (timeout === undefined) return undefined;
  const [, count, unit = ''] = TIMEOUT.exec(timeout) ?? [];
  return Math.min(TIMEOUT_MS_MAX, Math.floor(Number(count) * (UNIT_MS[unit] ?? 0)));
}

/** Returns the error for invalid headers, with the same status as grpc-go. */
export function checkHeaders(headers: Headers): CallStatus | undefined {
  if (!CONTENT_TYPE.test(headers['content-type'] ?? '')) {
    const message = 'the content-type must be application/grpc';
    return { code: Status.INVALID_ARGUMENT, message, httpStatus: 415 };
  }
  if (headers[':method'] !== 'POST') {
    return { code: Status.INTERNAL, message: 'the method must be POST', httpStatus: 405 };
  }
  if (!Number.isNaN(timeoutMsOf(headers))) return undefined;
  const message = `Invalid grpc-timeout value "${headers['grpc-timeout'] ?? ''}"`;
  return { code: Status.INTERNAL, message };
}

/** Checks the compressed flag: the first byte of a message's length prefix. */
export function checkFlag(flag: number, headers: Headers): CallStatus | undefined {
  if (flag === 0) return undefined;
  if (flag !== 1) return { code: Status.INTERNAL, message: `invalid compressed flag ${flag}` };
  if ((headers['grpc-encoding'] ?? 'identity') === 'identity') {
    return { code: Status.INTERNAL, message: 'the compressed flag is set without a grpc-encoding' };
  }
  // A decompression bomb would occupy the threads that write to disk.
  const message = 'compression is not supported: send messages uncompressed';
  return { code: Status.UNIMPLEMENTED, message };
}

export function secondMessageError(path: string): CallStatus {
  return { code: Status.UNIMPLEMENTED, message: `Received a second request message for ${path}` };
}

/** Checks the length prefixes of a request's messages as the bytes stream by, without buffering. */
export class PrefixCheck {
  readonly #headers: Headers;
  readonly #isStreaming: boolean;
  #hasMessage = false;
  #prefixBytes = 0;
  /** The current message's length while its prefix is read, and then its remaining bytes. */
  #length = 0;

  constructor(headers: Headers, isStreaming: boolean) {
    this.#headers = headers;
    this.#isStreaming = isStreaming;
  }

  read(bytes: Uint8Array): CallStatus | undefined {
    for (let at = 0; at < bytes.length; ) {
      if (this.#prefixBytes === MESSAGE_PREFIX_BYTES) {
        const skipped = Math.min(this.#length, bytes.length - at);
        at += skipped;
        this.#length -= skipped;
        if (this.#length === 0) this.#prefixBytes = 0;
        continue;
      }
      const byte = bytes[at] ?? 0;
      if (this.#prefixBytes > 0) this.#length = this.#length * 256 + byte;
      else {
        const problem = this.#begin(byte);
        if (problem !== undefined) return problem;
      }
      this.#prefixBytes += 1;
      at += 1;
    }
    return undefined;
  }

  #begin(flag: number): CallStatus | undefined {
    if (this.#hasMessage && !this.#isStreaming)
      return secondMessageError(this.#headers[':path'] ?? '');
    this.#hasMessage = true;
    return checkFlag(flag, this.#headers);
  }
}
