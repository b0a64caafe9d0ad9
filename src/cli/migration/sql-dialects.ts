// What differs between dtm's stores on MySQL and on PostgreSQL.

import { usageFailure } from '../failure.ts';
import { loadDriver } from './drivers.ts';
import type { StoreSettings } from './dtm-config.ts';
import { localTimeParser } from './time-zone.ts';

export type Row = Readonly<Record<string, unknown>>;

export interface Database {
  /** `?` stands for a bound value. */
  query(sql: string, values?: readonly (string | number)[]): Promise<readonly Row[]>;
  /** Quotes a name such as `dtm.trans_global`. */
  table(name: string): string;
  /** Converts a column value to Unix milliseconds, and NULL to null. */
  timeOf(value: unknown): number | null;
  close(): Promise<void>;
}

const CONNECTIONS_MAX = 8;
const CONNECT_MS_MAX = 10_000;
/**
 * Long, because one statement fences all unfinished transactions: it gives them a status that dtm
 * ignores (store.ts).
 */
const QUERY_MS_MAX = 120_000;

function quoted(name: string, quote: string): string {
  const parts = name
    .split('.')
    .map((part) => quote + part.replaceAll(quote, quote + quote) + quote);
  return parts.join('.');
}

export async function openMysql(settings: StoreSettings): Promise<Database> {
  const { host, port, user, password, database, timeZone } = settings;
  if (timeZone === undefined) {
    throw usageFailure(
      "MySQL has dtm's times without a time zone, and dtm's settings have no TimeZoneOffset",
      'Give the time zone of the dtm process, such as --time-zone UTC or --time-zone Asia/Shanghai.',
    );
  }
  const timeOf = localTimeParser(timeZone);
  const { createPool } = await loadDriver('mysql2', () => import('mysql2/promise'));
  const pool = createPool({
    host,
    port,
    user,
    password,
    database,
    charset: 'utf8mb4',
    dateStrings: true,
    connectionLimit: CONNECTIONS_MAX,
    connectTimeout: CONNECT_MS_MAX,
  });
  // With the server's autocommit=0, reads would be stale, and the fencing update would never
  // commit.
  pool.pool.on('connection', (connection) =>
    connection.query('SET autocommit = 1', () => undefined),
  );
  return {
    query: async (sql, values = []) => {
      const [rows] = await pool.execute({ sql, timeout: QUERY_MS_MAX }, [...values]);
      return Array.isArray(rows) ? (rows as Row[]) : [];
    },
    table: (name) => quoted(name, '`'),
    timeOf: (value) => (typeof value === 'string' ? timeOf(value) : null),
    close: () => pool.end(),
  };
}

export async function openPostgres(settings: StoreSettings): Promise<Database> {
  const { host, port, user, password, database, schema } = settings;
  const { default: pg } = await loadDriver('pg', () => import('pg'));
  const pool = new pg.Pool({
    host,
    port,
    user,
    password,
    database,
    max: CONNECTIONS_MAX,
    connectionTimeoutMillis: CONNECT_MS_MAX,
    query_timeout: QUERY_MS_MAX,
  });
  // An idle connection that breaks is replaced.
  pool.on('error', () => undefined);
  return {
    query: async (sql, values = []) => {
      let count = 0;
      const numbered = sql.replaceAll('?', () => `$${++count}`);
      return (await pool.query<Row>(numbered, [...values])).rows;
    },
    // dtm does not quote these names, so PostgreSQL folds them to lower case.
    table: (name) => quoted((name.includes('.') ? name : `${schema}.${name}`).toLowerCase(), '"'),
    timeOf: (value) => (value instanceof Date ? value.getTime() : null),
    close: () => pool.end(),
  };
}
