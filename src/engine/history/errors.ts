// Errors of reading the history (docs/reference/glossary.md). Only wrong or missing bytes are damage. Any
// other error, such as EACCES or EIO, says nothing about the file's content, and must not lead to a
// repair.

import { messageOf } from '../../base/errors.ts';

/** A history file is corrupt or missing. */
export class HistoryDamage extends Error {
  override readonly name = 'HistoryDamage';
}

function codeOf(error: unknown): unknown {
  return error instanceof Error && 'code' in error ? error.code : undefined;
}

/** The process has no descriptors or no memory left. */
export function isOutOfResources(error: unknown): boolean {
  const code = codeOf(error);
  return code === 'EMFILE' || code === 'ENFILE' || code === 'ENOMEM';
}

/** Adds the path, and keeps the `code`. */
export function readFailure(path: string, error: unknown): Error {
  const code = codeOf(error);
  if (code === 'ENOENT') return new HistoryDamage(`${path}: it is missing`);
  const message = `${path}: ${messageOf(error)}`;
  if (error instanceof HistoryDamage) return new HistoryDamage(message);
  return Object.assign(new Error(message, { cause: error }), { code });
}
