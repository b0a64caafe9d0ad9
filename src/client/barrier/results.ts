// The result that a branch barrier stores, so that a duplicate request gets the same response. It
// is a column of the barrier's table row, so it commits with the handler's changes, and is pruned
// with the row. Pure.

import type { Branch } from '../branches/branch.ts';
import { FailureError, messageOf, UsageError } from '../core/errors.ts';
import { asciiJson, jsonText } from '../core/payload.ts';
import { type BarrierRow, originOf } from './rules.ts';

const RESULT_LENGTH_MAX = 1024 * 1024;

/** The refusals of actions that their compensation has already blocked. */
export const lateActionErrors = new WeakSet<object>();

/** A row as the database has it. */
export interface StoredRow {
  readonly reason?: unknown;
  readonly result?: unknown;
}

/** Encodes a result as ASCII-only JSON, so that it fits a table of any character set. */
export function resultText(value: unknown): string {
  const json = value === undefined ? '{}' : `{"value":${jsonText(value, 'result')}}`;
  const text = asciiJson(json);
  if (text.length <= RESULT_LENGTH_MAX) return text;
  throw new UsageError(
    `a barrier stores a result of up to ${RESULT_LENGTH_MAX} bytes, got ${text.length}`,
  );
}

/** The first call also parses its result from the text, so that it cannot differ from a retry's. */
export function parseResult(text: string): unknown {
  return (JSON.parse(text) as { readonly value?: unknown }).value;
}

/**
 * The result of the call that wrote this row. Undefined for a compensation that stored none, such
 * as one whose action never ran. dtm's "origin" of an op is the op that it undoes.
 */
export function storedResult(row: BarrierRow, stored: StoredRow | null | undefined): unknown {
  const { reason, result } = stored ?? {};
  if (typeof result === 'string' && result.startsWith('{')) return parseResult(result);
  if (originOf(row.op) !== undefined) return undefined;
  const name = `the ${row.op} of branch ${row.branchId} of ${row.gid}`;
  if (typeof reason === 'string' && originOf(reason) !== undefined) {
    const error = new FailureError(`${name} came after its compensation, and was not run`);
    lateActionErrors.add(error);
    throw error;
  }
  throw new UsageError(
    `${name} has taken effect without \`remember\`, so its result is not stored`,
  );
}

export function rowToUndo({ op }: Branch, origin: BarrierRow | undefined): BarrierRow {
  if (origin !== undefined) return origin;
  throw new UsageError(`undo serves the ops compensate, cancel and rollback, got ${op}`);
}

/** Adds the fix to the error of a table that has no `result` column, such as dtm's. */
export function withMissingColumnHint(
  error: unknown,
  table: string,
  type: 'TEXT' | 'MEDIUMTEXT',
): unknown {
  if (!/column:? ['"]?result\b/i.test(messageOf(error))) return error;
  const fix = `ALTER TABLE ${table} ADD COLUMN result ${type}`;
  return new UsageError(`the barrier table has no column for results. Run: ${fix}`, error);
}
