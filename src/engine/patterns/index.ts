import type { TransactionKind } from '../transaction/index.ts';
import { createDtmWorkflowPattern } from './dtm-workflow.ts';
import { createMsgPattern } from './msg.ts';
import { withQueueing } from './queueing.ts';
import { createSagaPattern } from './saga.ts';
import { createTwoPhasePattern } from './two-phase.ts';
import { TCC, XA } from './two-phase-rows.ts';
import { createTypedWorkflowPattern } from './typed-workflows/pattern.ts';
import type { Pattern } from './types.ts';

export {
  backoffOf,
  CALLBACK_ROW,
  finalRowStatus,
  hasPlannedAttempt,
  isCallbackRow,
  nextAttempt,
  recordedResults,
  retryNow,
} from './attempts.ts';
export { barrierHintsOf } from './barrier-hints.ts';
export {
  isUnprovenRefusal,
  skipsWork,
  UNPROVEN_COMPENSATION,
  UNPROVEN_REFUSAL,
  unprovenCompensations,
} from './barrier-proof.ts';
export { endWorkflow, startWorkflow } from './dtm-workflow-requests.ts';
export {
  EFFECTS_MAX,
  effectsOf,
  leavesOnlyUncompensated,
  leavesSteps,
  notUndone,
  outcomeOf,
  remainingSteps,
} from './effects.ts';
export { type ImportContext, type ImportedRecord, importedTransaction } from './imported.ts';
export { ageUncertaintyMs, type ClockReadings, keyMayHaveExpired } from './key-age.ts';
export {
  asPossiblySent,
  hasKeys,
  isResolving,
  isSkipped,
  notRepeatedText,
  replacementKey,
  rowToCall,
  withCompensationsAligned,
  withKeysOfSteps,
  withoutRollback,
  workerKeyOf,
} from './keyed-steps.ts';
export { earlyByMs, isDelayed, MSG_ROWS_MAX, parseDelivery, topicOf } from './msg-input.ts';
export { freshProgress } from './new-transaction.ts';
export {
  allPivots,
  awaitsCommit,
  cancellationOf,
  hasPassedPivot,
  isRollbackPending,
  isUndoable,
  type PivotSummary,
  pivotStateOf,
  pivotsBeside,
  pivotsOf,
  stateBeside,
  stepsAwaitingCommit,
  withPivotsCommitted,
} from './pivots.ts';
export {
  cancelledBeforeStart,
  plannerOf,
  type ScheduleExtensions,
  scheduleExtensionsOf,
} from './planned.ts';
export {
  checkInputs,
  firstOnlyRefusalsOf,
  followUpOf,
  isLookup,
  mayBeResponseToRetry,
  mergeHeaders,
  outcomeFieldOf,
  providerRequestOf,
  refusalsOf,
} from './provider-request.ts';
export { isHeldBack } from './queueing.ts';
export {
  REGISTERED_BYTES_MAX,
  REGISTERED_ROWS_MAX,
  SHORT_RESULT_BYTES_MAX,
} from './registered-rows.ts';
export { isCompensation, isStep, isTimer } from './row-kinds.ts';
export { rowOrderOf } from './row-order.ts';
export { compensationsOfAnyLeader, NO_UNCOMMITTED_PROGRESS } from './saga-compensation.ts';
export { sagaOrderOf } from './saga-input.ts';
export {
  ignoresLimits,
  isPastPivot,
  isRefusedPastPivot,
  REFUSED_PAST_PIVOT,
  sagaCancellationOf,
  withRollbackDeferred,
} from './saga-pivot.ts';
export {
  canTakeInputs,
  hasSameInputs,
  shadowedInput,
  takesResults,
  valuesIn,
  withInputs,
} from './saga-results.ts';
export {
  hasAttemptInDoubt,
  isPivot,
  keyedStateOf,
  mayHaveEffect,
  type Step,
  stepsOf,
} from './step-state.ts';
export { twoPhaseOf } from './two-phase-rows.ts';
export { hasOpenJoins, joinsWithoutPendingEnding } from './typed-workflows/children.ts';
export {
  type Isolation,
  isOnQueue,
  isolationOfLiveRun,
  isolationOfNextRun,
  isRejected,
  lossesWithHolder,
  rejectedUntilMs,
  withoutCallbackBackoff,
} from './typed-workflows/failing-runs.ts';
export {
  awaitsReplay,
  committedSteps,
  compensatedRows,
  hasBegun,
  isCompensating,
  isRunning,
  isSuperseded,
  isWorkerFailing,
  lateSignals,
  leaseHolder,
  needsWorker,
  nextCompensation,
  openTimers,
  pendingSignals,
  standaloneCompensations,
  timerEndMs,
  workerRunsNext,
} from './typed-workflows/journal.ts';
export {
  deadlineOf,
  dueJoins,
  isAllOrNothing,
  returnedText,
  rollingBack,
  withReplayPlanned,
} from './typed-workflows/pattern.ts';
export { type UntakenSignal, untakenSignals } from './typed-workflows/untaken-signals.ts';
export type * from './types.ts';
export { callbackOf, isBase64, startsSameWorkflow, workflowDataOf } from './workflow-input.ts';
export { acquireLease, leasedUntilMs, leaseMsOf } from './workflow-lease.ts';

// ------------------------------------------------------------------------------------------------
// The implementation of each kind of transaction. A kind without one is rejected with an error.

export type Patterns = Readonly<Record<TransactionKind, Pattern | undefined>>;

export function createPatterns(): Patterns {
  return {
    saga: withQueueing(createSagaPattern()),
    tcc: createTwoPhasePattern(TCC),
    xa: createTwoPhasePattern(XA),
    msg: withQueueing(createMsgPattern()),
    dtmWorkflow: withQueueing(createDtmWorkflowPattern()),
    typedWorkflow: withQueueing(createTypedWorkflowPattern()),
  };
}
export * from './paused-steps.ts';
export * from './payments.ts';
export { hasNextPart, valuesNeededOf, valuesOf } from './provider-inputs.ts';
export {
  isEffectFree,
  isParkedCall,
  requiresReceipt,
} from './receipt-rule.ts';
export { responseRuleOf, withStepRules } from './response-rule.ts';
export {
  decideEnding,
  type Ending,
  type EndingFacts,
  endingForChildren,
  isDeliberate,
  outranks,
  type Verdict,
} from './typed-workflows/ending-rule.ts';
export {
  lastingEndingOf,
  pendingCauseForChildren,
  pendingEndingOf,
} from './typed-workflows/pending-ending.ts';
export {
  isAtStoppingPoint,
  isPastStoppingPoint,
  isRightAfterPivot,
  type Moment,
} from './typed-workflows/stopping-points.ts';
