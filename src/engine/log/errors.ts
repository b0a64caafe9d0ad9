// Expected failures of the write-ahead log, each with a stable code.

export type LogErrorCode =
  /** The directory has been formatted already. Formatting it again would lose votes and entries. */
  | 'ALREADY_FORMATTED'
  /** The directory has not been formatted. A node never formats it on its own. */
  | 'NOT_FORMATTED'
  /** The node's vote or identity is unknown. It must rejoin as a new node. */
  | 'IDENTITY_LOST'
  /** A file belongs to another cluster, another node, or an earlier formatting. */
  | 'IDENTITY_MISMATCH'
  /** Written by a version that this one does not know. */
  | 'UNKNOWN_FORMAT'
  /** Checksums do not match; the message names file and offset. */
  | 'LOG_DAMAGED'
  /** The content is inconsistent despite valid checksums, or a caller contradicts it. */
  | 'LOG_INVARIANT'
  | 'LOG_CLOSED';

export class LogError extends Error {
  readonly code: LogErrorCode;
  /** A call that ends with one of these errors has written nothing. */
  readonly outcome = 'none';

  constructor(code: LogErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'LogError';
    this.code = code;
  }
}

/** The `code` of an error of the file system, such as `ENOSPC`. */
export function errorCode(error: unknown): string | undefined {
  if (!(error instanceof Error) || !('code' in error)) return undefined;
  return typeof error.code === 'string' ? error.code : undefined;
}
