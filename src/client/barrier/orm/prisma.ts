// The branch barrier in an interactive transaction of Prisma.

import { UsageError } from '../../core/errors.ts';
import type { Barrier } from '../barrier.ts';
import type { OrmAdapter, OrmBarrierOptions, StatementGate } from './adapter.ts';
import { OrmBarrier } from './barrier.ts';
import { dialectOf, member, textOf } from './hooks.ts';
import { type Prisma8Instance, prisma8Adapter } from './prisma-8.ts';

export interface PrismaInstance<Transaction> {
  $transaction(
    work: (tx: Transaction) => Promise<void>,
    options?: { timeout?: number },
  ): Promise<unknown>;
}

interface Operation {
  readonly model?: string;
  readonly args: unknown;
  readonly query: (args: unknown) => Promise<unknown>;
}
interface RawQueries {
  $executeRawUnsafe(sql: string): Promise<number>;
  $queryRawUnsafe(sql: string): Promise<unknown[]>;
}

const LEVELS = {
  'read committed': 'ReadCommitted',
  'repeatable read': 'RepeatableRead',
  serializable: 'Serializable',
};
/** The longest timer. Prisma's timeout would roll back between the statements of one operation. */
const NO_TIMEOUT_MS = 2 ** 31 - 1;

function gated(gate: StatementGate): object {
  const $allOperations = ({ model, args, query }: Operation): Promise<unknown> =>
    gate(model === undefined ? textOf(Array.isArray(args) ? args[0] : args) : '', () =>
      query(args),
    );
  return { name: 'assent-barrier', query: { $allOperations } };
}

/** Prisma would run a batch in a transaction of its own, so it becomes a nested one. */
function withNestedBatches<Transaction>(tx: Transaction): Transaction {
  const parent = tx as {
    $transaction(work: (nested: unknown) => unknown, options: unknown): unknown;
  };
  const $transaction = (
    work: unknown[] | ((nested: unknown) => unknown),
    options: unknown,
  ): unknown =>
    parent.$transaction(async (nested) => {
      if (!Array.isArray(work)) return await work(withNestedBatches(nested));
      const results: unknown[] = [];
      for (const operation of work) results.push(await operation);
      return results;
    }, options);
  return new Proxy(parent, {
    get: (_, key) =>
      key === '$transaction' ? $transaction : (Reflect.get(parent, key) as unknown),
  }) as Transaction;
}

/** `prisma` is the client of Prisma 6, 7 or 8, and may have extensions or middleware. */
export function prismaBarrier<Transaction>(
  prisma: PrismaInstance<Transaction> | Prisma8Instance<Transaction>,
  options: OrmBarrierOptions = {},
): Barrier<Transaction> {
  const isolationLevel = options.isolationLevel && LEVELS[options.isolationLevel];
  if (typeof member(prisma, 'transaction') === 'function' && 'contract' in prisma)
    return new OrmBarrier(prisma8Adapter(prisma, isolationLevel), options);
  if (member(prisma, '$extends') === undefined) {
    throw new UsageError("prismaBarrier takes Prisma's client, and no transaction");
  }
  const client = prisma as unknown as { $extends(extension: object): PrismaInstance<Transaction> };
  const dialect = dialectOf('prismaBarrier', member(prisma, '_activeProvider'));
  const settings = { timeout: NO_TIMEOUT_MS, ...(isolationLevel && { isolationLevel }) };
  const adapter: OrmAdapter<Transaction> = {
    dialect,
    survivesDisconnect: true,
    transaction: (work, gate) =>
      client.$extends(gated(gate)).$transaction(
        (handle) =>
          work({
            handle: withNestedBatches(handle),
            execute: (sql) => (handle as RawQueries).$executeRawUnsafe(sql),
            query: (sql) => (handle as RawQueries).$queryRawUnsafe(sql),
          }),
        settings,
      ),
  };
  return new OrmBarrier(adapter, options);
}
