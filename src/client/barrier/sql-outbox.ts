// The statements of outbox.ts on PostgreSQL and MySQL.

import { literal, literalStatements, type PlainStatements } from './literals.ts';
import type { FoundRow, RowTransaction } from './row-transaction.ts';
import type { BarrierRow } from './rules.ts';

export function outboxStatements(table: PlainStatements): Pick<RowTransaction, 'read' | 'owner'> {
  return { read: (row) => read(table, row), owner: () => owner(table) };
}

/** The database computes the age, so that no two clocks are compared. */
async function read(table: PlainStatements, row: BarrierRow): Promise<FoundRow | undefined> {
  const { select } = literalStatements(table.dialect, table.name, row);
  const fields = (age: string): string =>
    `CONCAT(COALESCE(${age}, -1), '/', trans_type, '/', reason)`;
  // On MySQL a plain read would start the snapshot before the function has waited for its locks.
  const [hex] = await table.select(
    table.dialect === 'mysql'
      ? `${select(`HEX(CONVERT(${fields('UNIX_TIMESTAMP() - UNIX_TIMESTAMP(create_time)')} USING utf8mb4))`)} LOCK IN SHARE MODE`
      : select(
          `encode(convert_to(${fields('EXTRACT(EPOCH FROM clock_timestamp() - create_time)')}, 'UTF8'), 'hex')`,
        ),
  );
  if (hex === undefined) return undefined;
  const [age, transactionType = '', reason = ''] = Buffer.from(hex, 'hex').toString().split('/');
  return { reason, transactionType, ageSeconds: Number(age) === -1 ? undefined : Number(age) };
}

/**
 * Identifies the connection's database. The database that contains the table is always 'own', so
 * that its rows stay valid if a dump is restored under another name.
 */
async function owner(table: PlainStatements): Promise<string> {
  const { dialect, name } = table;
  const [schema = '', bareName] = name.split('.');
  if (dialect !== 'mysql' || bareName === undefined) return '';
  const database = 'CAST(LOWER(CONVERT(DATABASE() USING utf8mb4)) AS BINARY)';
  const isOwn = `${database} = ${literal(dialect, schema.toLowerCase())}`;
  const select = `SELECT COALESCE(IF(${isOwn}, 'own', LEFT(SHA2(${database}, 256), 32)), '')`;
  return (await table.select(select))[0] ?? '';
}
