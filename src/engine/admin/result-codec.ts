// Encodes an admin command's result as the JSON of an `OperationResult`. It is stored to
// deduplicate retries (execution/sessions.ts), and nodes of other versions read it, so its keys
// never change.

import type { OperationResult } from '../transaction/index.ts';

export function encodeAdminResult(index: number, value: unknown): string {
  return JSON.stringify({ index, answer: value });
}

/** Returns the log index of the command, and its result. */
export function decodeAdminResult({
  json = '',
}: Extract<OperationResult, { readonly kind: 'success' }>): readonly [number, unknown] {
  const decoded = JSON.parse(json) as { readonly index: number; readonly answer: unknown };
  return [decoded.index, decoded.answer];
}
