// Errors of reading history files. Their codes are those of the key-value store, so the store
// treats both alike.

export class HistoryDamage extends Error {
  override readonly name = 'HistoryDamage';
  readonly code = 'KV_CORRUPT';
}

/** Says nothing about the file: the process has no descriptors or no memory left. */
export function isOutOfResources(error: unknown): boolean {
  const code = error instanceof Error && 'code' in error ? error.code : undefined;
  return code === 'EMFILE' || code === 'ENFILE' || code === 'ENOMEM';
}

/** A file that is missing or cannot be read is as lost as a corrupt one. */
export function readFailure(path: string, error: unknown): unknown {
  if (isOutOfResources(error)) return error;
  const reason = error instanceof Error ? error.message : String(error);
  return new HistoryDamage(`${path}: ${reason}`, { cause: error });
}
