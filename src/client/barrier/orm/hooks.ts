// What the adapters share: ORMs have no hook that can delay or reject a statement, so they wrap methods
// of the transaction that the barrier gives out. The application's instance and pool stay untouched.

import { UsageError } from '../../core/errors.ts';
import type { Dialect } from '../guard/statements.ts';

type Method = (...args: unknown[]) => unknown;

export function member(value: unknown, ...path: readonly string[]): unknown {
  return path.reduce((at, key) => (at as Record<string, unknown> | null | undefined)?.[key], value);
}

/** Replaces a method of one object. `proceed` calls the original, by default with the same arguments. */
export function wrap(
  target: unknown,
  name: string | symbol,
  around: (args: unknown[], proceed: (args?: unknown[]) => Promise<unknown>) => unknown,
): void {
  const original: unknown = Reflect.get(Object(target) as object, name);
  if (typeof original !== 'function') {
    throw new UsageError(
      `the barrier does not support this version of the ORM, which lacks ${String(name)}()`,
    );
  }
  (target as Record<string | symbol, Method>)[name] = function wrapped(this: unknown, ...args) {
    return around(
      args,
      (given = args) => (original as Method).apply(this, given) as Promise<unknown>,
    );
  };
}

/** The text of a statement that is given as a string, or as the query object of a driver. */
export function textOf(query: unknown): string {
  const text = member(query, 'text') ?? member(query, 'sql') ?? query;
  return typeof text === 'string' ? text : '';
}

export function dialectOf(barrier: string, name: unknown): Dialect {
  if (name === 'postgres' || name === 'postgresql') return 'postgres';
  if (name === 'mysql' || name === 'mariadb') return 'mysql';
  throw new UsageError(`${barrier} supports PostgreSQL, MySQL and MariaDB, got ${String(name)}`);
}

/** Of the result of pg or of mysql2. */
export function affectedRows(result: unknown): number {
  return Number(member(result, 'rowCount') ?? member(result, '0', 'affectedRows'));
}

export function rowsOf(result: unknown): readonly unknown[] {
  return (member(result, 'rows') ?? member(result, '0')) as readonly unknown[];
}
