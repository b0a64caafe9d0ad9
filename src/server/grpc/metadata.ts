// Turns a call's metadata into the headers that access control reads, and checks it.

import { logVerbosity, type Metadata, setLogger, setLogVerbosity } from '@grpc/grpc-js';
import { type CallStatus, rejectionStatus } from './status.ts';

export type Headers = Readonly<Record<string, string | undefined>>;

/** Node resets a stream with more than 128 fields. But a binary field can hold many values. */
const VALUES_MAX = 512;
/** What each field counts besides its name and value (RFC 9113 §6.5.2). */
const FIELD_BYTES = 32;
const MALFORMED = rejectionStatus(
  'MALFORMED_HTTP',
  'the names of metadata must be of a-z, 0-9, "_", "." and "-", and its values printable ASCII',
);

let hasDroppedField = false;

/**
 * grpc-js drops an invalid field, and prints it, token or not, right before the interceptor runs.
 * The call must then be rejected: without `x-forwarded-for`, it would have its proxy's address.
 */
export function watchDroppedFields(): void {
  setLogVerbosity(logVerbosity.ERROR);
  setLogger({
    error: (message: unknown) => {
      if (!String(message).startsWith('Failed to add metadata entry')) return;
      hasDroppedField = true;
    },
  });
}

/** Call it first in each interceptor. Returns the error if a field of this call was dropped. */
export function takeDroppedFieldError(): CallStatus | undefined {
  const error = hasDroppedField ? MALFORMED : undefined;
  hasDroppedField = false;
  return error;
}

export interface TakenMetadata {
  /** Undefined: the metadata is beyond the limits. Binary fields are left out. */
  readonly headers: Headers | undefined;
  /** The size of the values beyond `VALUES_MAX`, as if each were a field. */
  readonly excessBytes: number;
}

/**
 * Empties `metadata`. grpc-js keeps it until the client closes the stream, also of a rejected call,
 * and makes 13 MB of Buffers from 64 KiB of commas, which HPACK can repeat in a few bytes.
 */
export function takeMetadata(metadata: Metadata, path: string, bytesMax: number): TakenMetadata {
  const headers: Record<string, string> = { ':path': path };
  let count = 0;
  let bytes = 0;
  for (const name of Object.keys(metadata.getMap())) {
    const values = metadata.get(name);
    metadata.remove(name);
    count += values.length;
    bytes += FIELD_BYTES + name.length;
    for (const value of values) bytes += value.length;
    if (typeof values[0] === 'string') headers[name] = values[0];
  }
  return {
    headers: count <= VALUES_MAX && bytes <= bytesMax ? headers : undefined,
    excessBytes: FIELD_BYTES * Math.max(0, count - VALUES_MAX),
  };
}

export function oversizedError(bytesMax: number): CallStatus {
  const message = `the metadata must be at most ${VALUES_MAX} values and ${bytesMax} bytes`;
  return rejectionStatus('HEADERS_TOO_LARGE', message);
}
