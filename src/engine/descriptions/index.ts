// Read-only views of a transaction: its errors, what blocks it, and whether a filter matches it.

export {
  awaitedRows,
  type IsHeld,
  isFailing,
  isRunByProgram,
  type Obstacle,
  obstacleOf,
  obstaclesOf,
  overdueAtMs,
  pathOfRow,
  targetOfRow,
} from './blockers.ts';
export {
  describeTransaction,
  holdsUp,
  lastError,
  notUndone,
  plannedActions,
  rowError,
} from './describe.ts';
export { errorKindOf, isUnreached } from './error-kind.ts';
export { matches, type TransactionFilter, unfinishedOf } from './filter.ts';
