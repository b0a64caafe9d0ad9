// Read-only views of a transaction: its errors, what blocks it, and whether a filter matches it.
// Terms: docs/reference/glossary.md.

export {
  awaitedRows,
  type Blocker,
  blockerOf,
  blockersOf,
  type IsThrottled,
  isFailing,
  isRunByWorker,
  nextTryOf,
  overdueAtMs,
  pathOfRow,
  targetOfRow,
} from './blockers.ts';
export {
  blocksTransaction,
  describeTransaction,
  lastError,
  pendingPaymentRow,
  plannedActions,
  rowError,
} from './describe.ts';
export { errorKindOf, isConnectFailure } from './error-kind.ts';
export { failureOf } from './failure.ts';
export { indexedStatusesOf, matches, type TransactionFilter, unfinishedOf } from './filter.ts';
export { pendingRollbackOf } from './pending-rollback.ts';
export { recapOf, shownStepName } from './recap.ts';
export { type AwaitedChild, type RowStates, rowStatesOf, type ShownStep } from './row-states.ts';
export { isStoredStatus, shownStatusOf, storedStatusesOf } from './shown-status.ts';
export { activityOf } from './typed-workflows/activity.ts';
export { isCancelled, parseRollbackReason } from './typed-workflows/failure.ts';
