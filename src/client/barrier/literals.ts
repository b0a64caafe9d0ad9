// The barrier's statements with their values inlined, and the checks that MySQL needs.

import { randomBytes } from 'node:crypto';
import { UsageError } from '../core/errors.ts';
import type { Dialect } from './guard/statements.ts';
import type { BarrierRow } from './rules.ts';
import { type BarrierStatements, barrierStatements, insertValues, keyValues } from './table.ts';

/** Statements on the barrier's table that have no parameters. */
export interface PlainStatements {
  readonly dialect: Dialect;
  readonly name: string;
  /** Returns the last column of each row. */
  select(sql: string): Promise<readonly string[]>;
  /** Returns the number of affected rows. */
  execute(sql: string): Promise<number>;
}

/** Begins the `reason` of a row whose handler has not returned. Only an early commit shows it. */
const INCOMPLETE = 'incomplete';

/** What `checkFoundOnMysql` needs of a row. */
export const FOUND_ON_MYSQL =
  "HEX(CONVERT(CONCAT(reason, '/', gid, ' ', branch_id) USING utf8mb4))";

/**
 * Encodes a string in hex, because mysql2 interpolates parameters with backslash escapes, which are
 * unsafe under NO_BACKSLASH_ESCAPES, and each ORM has its own placeholders.
 *
 * In PostgreSQL the value must take the collation of the column, or the index does not apply.
 * `convert_from` would impose "C", and a bare COLLATE its own. Out of a subquery, the default yields.
 */
export function literal(dialect: Dialect, text: string): string {
  const hex = Buffer.from(text).toString('hex');
  return dialect === 'mysql'
    ? `_utf8mb4 X'${hex}'`
    : `(SELECT convert_from(decode('${hex}', 'hex'), 'UTF8') COLLATE "default")`;
}

export function literalStatements(
  dialect: Dialect,
  table: string,
  row: BarrierRow,
): BarrierStatements {
  const encode = (text: string): string => literal(dialect, text);
  return barrierStatements(dialect, table, {
    insert: insertValues(row).map(encode),
    key: keyValues(row).map(encode),
  });
}

/**
 * The last column of a row, as a string. Options of pools and ORMs change the shape of rows
 * (`rowsAsArray`, `nestTables`) and the types of values (`bigNumberStrings`, `typeCast`).
 */
export function lastValue(row: unknown): string {
  if (ArrayBuffer.isView(row)) return Buffer.from(row as Uint8Array).toString();
  return typeof row === 'object' && row !== null
    ? lastValue(Object.values(row).at(-1))
    : String(row);
}

/** Unique, because after a rollback another request may insert the same row. */
export function incompleteReason(): string {
  return `${INCOMPLETE}-${randomBytes(8).toString('hex')}`;
}

/** By the primary key, because MariaDB would lock the gap in the unique index against other gids. */
export function markIncomplete(
  table: string,
  id: number | 'LAST_INSERT_ID()',
  reason: string,
): string {
  return `UPDATE ${table} SET reason = ${literal('mysql', reason)} WHERE id = ${id}`;
}

/** For MySQL. It changes no row unless that has the reason `from`. */
export function replaceReason(table: string, row: BarrierRow, from: string, to: string): string {
  const { key } = literalStatements('mysql', table, row);
  return `UPDATE ${table} SET reason = ${literal('mysql', to)} WHERE ${key} AND reason = ${literal('mysql', from)}`;
}

/** MySQL ignores trailing spaces in comparisons, so such an id would collide with another. */
export function checkTrailingSpaces({ gid, branchId }: BarrierRow): void {
  if (!gid.endsWith(' ') && !branchId.endsWith(' ')) return;
  throw new UsageError('a barrier on MySQL rejects gids and branch ids that end in a space');
}

/**
 * Throws if the row that an insert has found is incomplete, or is a duplicate only by the collation.
 * dtm's own DDL creates a case-insensitive table, where step `Pay` looks like a duplicate of `pay`.
 */
export function checkFoundOnMysql(table: string, row: BarrierRow, found: string | undefined): void {
  if (found === undefined) return;
  const text = Buffer.from(found, 'hex').toString();
  const stored = text.slice(text.indexOf('/') + 1);
  const requested = `${row.gid} ${row.branchId}`;
  if (stored !== requested) {
    throw new UsageError(
      `the collation of ${table} takes "${requested}" for "${stored}". Run: ALTER TABLE ${table} CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin`,
    );
  }
  if (!text.startsWith(INCOMPLETE)) return;
  throw new UsageError(
    `a statement, such as a stored procedure, has committed a part of the ${row.op} of branch ${row.branchId} of ${row.gid}. Undo that part and delete its row in ${table}, or complete it and set the row's reason to '${row.op}'`,
  );
}
