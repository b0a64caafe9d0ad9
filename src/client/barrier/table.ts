// The DDL and statements of the barrier table, for each SQL dialect.
//
// Invariant: ids are compared bytewise. A case-insensitive collation would take one transaction for
// a duplicate of another.
//
// Source: docs/internals/protocol.md §10.1.

import { UsageError } from '../core/errors.ts';
import type { BarrierRow } from './rules.ts';

export const DEFAULT_TABLE = 'dtm_barrier.barrier';

const COLUMNS = 'trans_type, gid, branch_id, op, barrier_id, reason';
const KEY = 'gid, branch_id, op, barrier_id';

export type SqlDialect = 'mysql' | 'postgres' | 'sqlite';

/** The name is interpolated into SQL, so it must be validated. */
export function checkTable(table: string): string {
  if (!/^[A-Za-z_]\w*(\.[A-Za-z_]\w*)?$/.test(table)) {
    throw new UsageError(
      `"${table}" is not a valid table name: letters, digits, _ and at most one dot`,
    );
  }
  return table;
}

export interface BarrierStatements {
  readonly insert: string;
  readonly selectReason: string;
  /** The condition that selects the row. */
  readonly key: string;
  /** Selects these columns of the row with the given key. */
  readonly select: (columns: string) => string;
  /** Its parameters are the key and then the result in PostgreSQL, and the reverse in SQLite. */
  readonly storeResult: (literal?: string) => string;
}

/** `literals`: values to inline instead of placeholders. */
export function barrierStatements(
  dialect: SqlDialect,
  table: string,
  literals?: { readonly insert: readonly string[]; readonly key: readonly string[] },
): BarrierStatements {
  const name = checkTable(table);
  const placeholder = (at: number) => (dialect === 'postgres' ? `$${at + 1}` : '?');
  const insertParameters = literals?.insert ?? COLUMNS.split(', ').map((_, at) => placeholder(at));
  const values = `${name} (${COLUMNS}) VALUES (${insertParameters.join(', ')})`;
  const where = KEY.split(', ').map(
    (column, at) => `${column} = ${literals?.key[at] ?? placeholder(at)}`,
  );
  const select = (columns: string) => `SELECT ${columns} FROM ${name} WHERE ${where.join(' AND ')}`;
  return {
    insert:
      dialect === 'mysql'
        ? `INSERT IGNORE INTO ${values}`
        : `INSERT INTO ${values} ON CONFLICT (${KEY}) DO NOTHING`,
    selectReason: select('reason'),
    key: where.join(' AND '),
    select,
    storeResult: (value = placeholder(where.length)) =>
      `UPDATE ${name} SET result = ${value} WHERE ${where.join(' AND ')}`,
  };
}

export function insertValues(row: BarrierRow): string[] {
  const { transactionType, gid, branchId, op, barrierId, reason } = row;
  return [transactionType, gid, branchId, op, barrierId, reason];
}

export function keyValues({ gid, branchId, op, barrierId }: BarrierRow): string[] {
  return [gid, branchId, op, barrierId];
}

function columns(text: (length: number) => string): string {
  return [
    `trans_type ${text(45)} NOT NULL DEFAULT ''`,
    `gid ${text(128)} NOT NULL DEFAULT ''`,
    `branch_id ${text(128)} NOT NULL DEFAULT ''`,
    `op ${text(45)} NOT NULL DEFAULT ''`,
    `barrier_id ${text(45)} NOT NULL DEFAULT ''`,
    `reason ${text(45)} NOT NULL DEFAULT ''`,
  ].join(', ');
}

function schemaOf(table: string): string | undefined {
  const dot = table.indexOf('.');
  return dot < 0 ? undefined : table.slice(0, dot);
}

function varchar(length: number): string {
  return `VARCHAR(${length})`;
}

/**
 * dtm's Go client names the constraint `uniq_barrier` in its insert, and a schema can have only one
 * of that name. In dtm's schema the default table gets the name, and in any other the first table
 * that is created.
 */
function postgresTable(name: string): string {
  const create = (constraint: string) =>
    `CREATE TABLE IF NOT EXISTS ${name} (id BIGSERIAL PRIMARY KEY, ${columns(varchar)},` +
    ' create_time TIMESTAMPTZ DEFAULT now(), update_time TIMESTAMPTZ DEFAULT now(), result TEXT,' +
    ` ${constraint}UNIQUE (${KEY}))`;
  const named = create('CONSTRAINT uniq_barrier ');
  if (name === DEFAULT_TABLE) return named;
  if (schemaOf(name) === schemaOf(DEFAULT_TABLE)) return create('');
  return `DO $$ BEGIN ${named}; EXCEPTION WHEN duplicate_table THEN ${create('')}; END $$`;
}

/**
 * The DDL that creates the barrier table if it is missing. dtm's other clients can share the table:
 * it only has one column more, `result`, which may be null.
 */
export function barrierSchema(dialect: SqlDialect, table = defaultTable(dialect)): string[] {
  const name = checkTable(table);
  const schema = schemaOf(name);
  switch (dialect) {
    case 'mysql':
      return [
        ...(schema === undefined ? [] : [`CREATE DATABASE IF NOT EXISTS ${schema}`]),
        `CREATE TABLE IF NOT EXISTS ${name} (id BIGINT AUTO_INCREMENT PRIMARY KEY, ${columns(varchar)},` +
          ' create_time DATETIME DEFAULT CURRENT_TIMESTAMP, update_time DATETIME DEFAULT CURRENT_TIMESTAMP,' +
          ` result MEDIUMTEXT, KEY (create_time), UNIQUE KEY uniq_barrier (${KEY}))` +
          ' ENGINE = InnoDB DEFAULT CHARSET = utf8mb4 COLLATE = utf8mb4_bin',
      ];
    case 'postgres':
      return [
        ...(schema === undefined ? [] : [`CREATE SCHEMA IF NOT EXISTS ${schema}`]),
        postgresTable(name),
      ];
    case 'sqlite':
      return [
        `CREATE TABLE IF NOT EXISTS ${name} (id INTEGER PRIMARY KEY, ${columns(() => 'TEXT')},` +
          ' create_time TEXT DEFAULT CURRENT_TIMESTAMP, update_time TEXT DEFAULT CURRENT_TIMESTAMP,' +
          ` result TEXT, UNIQUE (${KEY}))`,
      ];
  }
}

/** SQLite has no schemas: a dot would name an attached file. */
export function defaultTable(dialect: SqlDialect): string {
  return dialect === 'sqlite' ? 'barrier' : DEFAULT_TABLE;
}
