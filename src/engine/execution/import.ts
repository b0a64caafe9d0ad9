// Stores an imported transaction, which no command has created, with its index keys. A large one is
// split into several records, as usual (state/parts-codec.ts).

import { createPatterns } from '../patterns/index.ts';
import { isLarge, type MutableState } from '../state/index.ts';
import type { Transaction } from '../transaction/index.ts';
import { CommandBudget } from './command-budget.ts';
import { TransactionCache } from './transaction-cache.ts';
import { PartsCache } from './transaction-parts.ts';
import { type TableDeps, TransactionTable } from './transaction-table.ts';

/** Gids must be new to `state`. A transaction without a due time gets one as of `timeMs`. */
export function transactionWriter(
  state: MutableState,
  timeMs: number,
): (transaction: Transaction) => void {
  const deps: TableDeps = {
    patterns: createPatterns(),
    isLarge,
    partsCache: new PartsCache(),
    transactionCache: new TransactionCache(),
    statusListeners: [],
    budget: new CommandBudget(),
  };
  return (transaction) => {
    const { dueMs } = transaction.state;
    const table = new TransactionTable(state, deps, { timeMs }, []);
    table.save(undefined, transaction, dueMs === undefined ? {} : { dueMs });
  };
}
