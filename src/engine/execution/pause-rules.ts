// Pauses the transactions that match an operator's rule, and resumes them. A transaction joins the
// rule's queue when it reaches a step that it may not begin, so setting a rule reads no transaction.
// The leader gates its own calls (scheduler/driver.ts), and a checkpoint gates a worker's steps.
//
// Invariants
//   PU2. No step is granted to a transaction that matches a rule, that has an ancestor which does, or
//        that is in a rule's queue. So a queue drains at its resume's rate.
//   PU3. A transaction has the mark `pause` exactly while a queue has its gid.

import {
  isGoingForward,
  isOpenStep,
  isPausedStep,
  isUnsentStep,
  isWorkerFailing,
  leaseHolder,
} from '../patterns/index.ts';
import {
  type MutableState,
  PausedQueue,
  type ReadableState,
  type RuleIndex,
  ruleIndexOf,
  type Selector,
} from '../state/index.ts';
import {
  type BranchProgress,
  lacksPermit,
  type Transaction,
  withDetails,
} from '../transaction/index.ts';
import { ancestorsOf, type Loader } from './typed-workflows/ancestors.ts';
import { type LogTime, WorkflowDraft } from './typed-workflows/draft.ts';
import { setThrottle } from './typed-workflows/permits/rows.ts';

interface RuleContext {
  readonly state: ReadableState;
  readonly table: Loader;
}

/** The rule for the transaction, or else for its nearest ancestor that has one. */
function matchIn(rules: RuleIndex, table: Loader, transaction: Transaction): Selector | undefined {
  let selector = rules.match(transaction.definition);
  if (selector !== undefined) return selector;
  for (const { definition } of ancestorsOf(table, transaction))
    selector ??= rules.match(definition);
  return selector;
}

function ruleFor({ state, table }: RuleContext, transaction: Transaction): Selector | undefined {
  const rules = ruleIndexOf(state);
  return rules && matchIn(rules, table, transaction);
}

/** Marks a saga or a message, if a rule still pauses it. Undefined: none does. */
export function asPaused(context: RuleContext, stored: Transaction): Transaction | undefined {
  if (!isGoingForward(stored)) return undefined;
  if (stored.state.lineage?.pause !== undefined) return stored;
  const selector = ruleFor(context, stored);
  return selector === undefined ? undefined : withDetails(stored, { pause: { selector } });
}

/** Whether an earlier response has let a worker start this step, which has no key and no attempt. */
export function isGranted(progress: BranchProgress): boolean {
  const { key, attemptCount, retryAtMs, details } = progress;
  const isHeldBack =
    retryAtMs !== undefined || lacksPermit(progress) || details?.paused !== undefined;
  return key === undefined && attemptCount === 0 && !isHeldBack;
}

/**
 * Holds back the steps of a workflow that a rule pauses (PU2). The request has recorded the rows from
 * `firstRow` on. Call this before permits and idempotency keys are issued.
 */
export function withStepsPaused(
  context: RuleContext & LogTime,
  workflow: Transaction,
  firstRow: number,
): Transaction {
  const { lineage, branches } = workflow.state;
  if (lineage?.pause === undefined && ruleIndexOf(context.state) === undefined) return workflow;
  const isHeldBack = (progress: BranchProgress, row: number): boolean =>
    isUnsentStep(workflow, row) && (row >= firstRow || !isGranted(progress));
  const changed = [...branches.entries()].filter(
    ([row, progress]) =>
      progress.status === 'prepared' &&
      isHeldBack(progress, row) !== (progress.details?.paused !== undefined),
  );
  if (changed.length === 0 || !isGoingForward(workflow)) return workflow;
  const selector = lineage?.pause?.selector ?? ruleFor(context, workflow);
  if (selector === undefined) return workflow;
  const draft = new WorkflowDraft(workflow, context);
  for (const [row, progress] of changed) {
    // An attempt that was running has been reported since. It may have taken effect, so the pause
    // must not hold back its retry.
    if (progress.details?.paused !== undefined) draft.addDetails(row, { paused: undefined });
    else draft.addDetails(row, { paused: row >= firstRow ? 'beforeGrant' : 'beforeRetry' });
    // It gives up its permit, or its place in the queue for one.
    if (progress.details?.throttle !== undefined) setThrottle(draft, row, {}, undefined);
  }
  draft.state.lineage = { ...lineage, pause: lineage?.pause ?? { selector } };
  return draft.transaction;
}

/** The transaction after its turn in a queue: paused by another rule, or due. */
export function asResumed(context: RuleContext & LogTime, stored: Transaction): Transaction {
  const selector = ruleFor(context, stored);
  if (selector !== undefined) return withDetails(stored, { pause: { selector } });
  return withStepsFreed(context, withDetails(stored, { pause: undefined }), () => true);
}

/** Lets a worker run those of a workflow's paused steps that `isFreed` selects. */
function withStepsFreed(
  at: LogTime,
  stored: Transaction,
  isFreed: (row: number) => boolean,
): Transaction {
  const { timeMs } = at;
  const freed = [...stored.state.branches.entries()].filter(
    ([row, { details }]) => details?.paused !== undefined && isFreed(row),
  );
  if (freed.length === 0) return stored;
  const draft = new WorkflowDraft(stored, at);
  for (const [row, { retryAtMs = timeMs }] of freed) {
    draft.addDetails(row, { paused: undefined });
    // By this retry time, a later pause sees that no worker has been allowed to start the step.
    draft.change(row, { retryAtMs });
  }
  // A run learns of it at its next checkpoint, and a failing worker keeps its backoff.
  if (leaseHolder(stored) === undefined && !isWorkerFailing(stored)) draft.planCallback(timeMs);
  return draft.transaction;
}

/**
 * Frees the steps that may have been sent after all, as by the old cluster of a restore. They must
 * be retried before their idempotency keys expire. Removes the mark once no step waits any more, as
 * when a rollback has begun.
 */
export function withoutIdlePause(at: LogTime, stored: Transaction): Transaction {
  if (stored.state.lineage?.pause === undefined) return stored;
  const after = withStepsFreed(
    at,
    stored,
    (row) => isOpenStep(stored, row) && !isUnsentStep(stored, row),
  );
  if (after.state.branches.some((_, row) => isPausedStep(after, row))) return after;
  return withDetails(after, { pause: undefined });
}

/** Moves the gid between the queues as its mark has changed (PU3). A new mark gets its position. */
export function withPauseQueued(
  state: MutableState,
  before: Transaction | undefined,
  after: Transaction,
): Transaction {
  const [earlier, mark] = [before?.state.lineage?.pause, after.state.lineage?.pause];
  if (earlier?.seq === mark?.seq && earlier?.selector === mark?.selector) return after;
  const { gid } = after.state;
  if (earlier?.seq !== undefined) new PausedQueue(earlier.selector).delete(state, earlier.seq, gid);
  if (mark === undefined) return after;
  const seq = new PausedQueue(mark.selector).push(state, gid);
  return withDetails(after, { pause: { selector: mark.selector, seq } });
}
