// The branch barrier in an ORM's own transaction.

import type { Branch } from '../../branches/branch.ts';
import { CommitUnknownError, UsageError } from '../../core/errors.ts';
import type { Barrier, BarrierOptions } from '../barrier.ts';
import { withShortLockWait } from '../check-back.ts';
import { checkAddressee } from '../database-id.ts';
import { checkBackResult, checkBackRow } from '../rules.ts';
import { SqlTableBarrier } from '../sql-barrier.ts';
import { runSteps } from '../steps.ts';
import { checkTable, DEFAULT_TABLE } from '../table.ts';
import type { OrmAdapter, OrmBarrierOptions, OrmTransaction } from './adapter.ts';
import { Gate } from './gate.ts';
import { OrmRows } from './rows.ts';

export class OrmBarrier<Handle> extends SqlTableBarrier<Handle> {
  readonly #adapter: OrmAdapter<Handle>;
  readonly #table: string;

  constructor(
    adapter: OrmAdapter<Handle>,
    { table = DEFAULT_TABLE }: OrmBarrierOptions,
    pool?: () => unknown,
  ) {
    super(pool);
    this.#adapter = adapter;
    this.#table = checkTable(table);
  }

  async queryPrepared(branch: Branch): Promise<void> {
    const row = checkBackRow(branch);
    await runSteps(checkAddressee(branch, this));
    const isInserted = await this.inTransaction(async (rows) => {
      if (await withShortLockWait(rows.plainStatements(), () => rows.insert(row))) return true;
      await rows.checkDuplicate(row);
      return false;
    });
    // A new transaction sees the row that the insert has waited for.
    checkBackResult(
      isInserted ? row.reason : await this.inTransaction((rows) => rows.readReason(row)),
    );
  }

  protected async inTransaction<T>(work: (rows: OrmRows<Handle>) => Promise<T>): Promise<T> {
    const { dialect, survivesDisconnect = false } = this.#adapter;
    const gate = new Gate(dialect);
    const outcome: { done?: { readonly value: T }; failed?: { readonly error: unknown } } = {};
    const run = async (transaction: OrmTransaction<Handle>): Promise<void> => {
      const rows = new OrmRows(transaction, dialect, this.#table, gate);
      try {
        const value = await work(rows);
        await rows.prepareCommit();
        outcome.done = { value };
      } catch (error) {
        outcome.failed = { error };
        if (survivesDisconnect) await rows.disconnectIfReadOnly(error);
        throw error;
      }
    };
    try {
      await gate.own(() => this.#adapter.transaction(run, gate.pass));
    } catch (error) {
      // The error of a failed rollback would hide the cause.
      if (outcome.failed !== undefined) throw outcome.failed.error;
      if (outcome.done === undefined) throw error;
      throw new CommitUnknownError('the commit of the local transaction failed', error);
    }
    if (outcome.done !== undefined && outcome.failed === undefined) return outcome.done.value;
    throw new CommitUnknownError(
      "the adapter's transaction resolved although its work had not",
      outcome.failed?.error,
    );
  }
}

/** A barrier for a library that has no adapter of its own. */
export function ormBarrier<Handle>(
  adapter: OrmAdapter<Handle>,
  options: BarrierOptions = {},
): Barrier<Handle> {
  if (!['postgres', 'mysql'].includes(adapter.dialect)) {
    throw new UsageError(`an adapter's dialect is postgres or mysql, got ${adapter.dialect}`);
  }
  return new OrmBarrier(adapter, options);
}
