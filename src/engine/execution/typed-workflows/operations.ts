// The operations on typed workflows. A cancellation is dtm's abort (cancellation.ts).
//
// A run is one execution of the workflow's function by a worker. It holds a lease on the workflow,
// and reports its events in checkpoint requests. Steps are stored as branch rows.

import type { ChangeWorkflow, StartWorkflow } from '../../commands/index.ts';
import {
  hasKeys,
  isRunning,
  leaseHolder,
  leaseMsOf,
  REGISTERED_ROWS_MAX,
  type RequestOutcome,
  standaloneCompensations,
  withReplayPlanned,
} from '../../patterns/index.ts';
import {
  type Checkpoint,
  draftOf,
  FROZEN,
  failure,
  isFinal,
  type OperationResult,
  success,
  type Transaction,
  unknownGid,
  type WorkflowEvent,
} from '../../transaction/index.ts';
import { mustQueue } from '../concurrency-keys.ts';
import { applyOutcome, buildTransaction, load, type OperationContext } from '../creation.ts';
import { rejectionIfRemembered, rejectionIfReusedWithKey } from '../gid-reuse.ts';
import { withStepsPaused } from '../pause-rules.ts';
import { withAuthorRecorded } from '../principals.ts';
import { differingWork, rejectionIfOtherKey } from '../resubmit.ts';
import { HELD_ERROR, isHeld } from '../uncertain.ts';
import { recordCheckpoint } from './checkpoint.ts';
import { newChildren } from './children.ts';
import { continueAsNew } from './continuation.ts';
import { awaitingCallback, type LogTime } from './draft.ts';
import { withKeysIssued } from './keyed.ts';
import { loadLatest } from './restarts.ts';
import { recordSignal } from './signal.ts';
import { signalWithStart } from './signal-with-start.ts';
import { withTargetRulesApplied } from './target-rules.ts';

/**
 * Clients match this text. Nodes, also those of an earlier release, derive the subcode
 * OTHER_WORKFLOW from its first words.
 */
export const NOT_TYPED_WORKFLOW =
  'this workflow is unknown: its gid belongs to a transaction that is not a typed workflow';

/** Nodes recognize the result by this text, also from a leader of another release. */
export const RUN_NOT_STARTED =
  'this run is queued in its schedule, and takes no signal until it starts; nothing was changed';

/** Clients retry this, so a signal reaches a run that starts within their timeout. */
const NOT_STARTED: OperationResult = {
  kind: 'error',
  code: 'OVERLOADED',
  message: RUN_NOT_STARTED,
};

/**
 * Creates the workflow, with the run's first checkpoint. If the workflow exists, the events are
 * ignored: the run produced them without seeing the recorded steps, and the cluster resumes the
 * workflow anyway.
 */
export function startTypedWorkflow(
  context: OperationContext,
  request: StartWorkflow,
): OperationResult {
  const { transaction: input, defaults, run, events, signal } = request;
  if (signal !== undefined) return signalWithStart(context, request, signal);
  const stored = loadLatest(context, input.gid);
  if (stored !== undefined) {
    const { definition } = stored;
    const differsIn =
      definition.kind === 'typedWorkflow' ? differingWork(input, definition) : 'trans_type';
    if (differsIn === undefined) return rejectionIfOtherKey(input, stored) ?? success(stored);
    return failure(FROZEN.cannotPrepare(stored.state.status), differsIn);
  }
  const { timeMs, term } = context;
  const { rowsMax = REGISTERED_ROWS_MAX } = defaults;
  const created = buildTransaction(context, 'typedWorkflow', input, defaults, false);
  if ('kind' in created) return created;
  if (mustQueue(context.state, created)) return startQueued(context, created);
  const { definition, state } = created;
  const draft = draftOf(state);
  draft.lease = { run, untilMs: timeMs + leaseMsOf(definition), term, seq: 0 };
  const first = { run, seq: 1, known: 1, events };
  const outcome = recordCheckpoint(
    context,
    { definition, state: draft },
    first,
    logTimeOf(context, rowsMax),
  );
  return applyWithChildrenAndContinuation(context, undefined, outcome, { run, events });
}

/** The run gets no lease, and its events are dropped. A worker is called back once the key is free. */
function startQueued(context: OperationContext, created: Transaction): OperationResult {
  const queued = awaitingCallback(created, context);
  return success(context.table.save(undefined, queued, { opId: context.opId }));
}

export function changeTypedWorkflow(
  context: OperationContext,
  request: ChangeWorkflow,
): OperationResult {
  const { gid, change } = request;
  // A run's checkpoint applies only to its own gid. Other requests go on to the successor of a
  // restarted workflow, and take no lease there.
  const isOfRun = 'checkpoint' in change && change.checkpoint.isReplayOnly !== true;
  const stored = isOfRun ? load(context, gid) : loadLatest(context, gid);
  if (stored === undefined) return resultIfAbsent(context, request);
  if (stored.definition.kind !== 'typedWorkflow') return failure(NOT_TYPED_WORKFLOW);
  if (isHeld(stored)) return HELD_ERROR;
  if (stored.state.gid === gid) return changeStored(context, stored, request);
  // The gid was restarted. Before a cancellation, a worker asks for the lease in order to replay. It
  // gets no lease on the successor, but a success, so that it still sends the cancellation.
  if ('checkpoint' in change) return success(stored);
  const signal = { ...change.signal, run: undefined };
  return changeStored(context, stored, { ...request, change: { signal } });
}

function changeStored(
  context: OperationContext,
  stored: Transaction,
  { change, rowsMax = REGISTERED_ROWS_MAX }: ChangeWorkflow,
): OperationResult {
  const at = logTimeOf(context, rowsMax);
  let outcome =
    'checkpoint' in change
      ? checkpointOutcome(context, stored, change.checkpoint, at)
      : recordSignal(context.table, stored, change.signal, at);
  const events = recordedEvents(change, outcome);
  // A rollback needs a replay to find compensations that a deploy has added. The run that starts
  // the rollback counts as that replay, unless it reports `unchecked`
  // (patterns/typed-workflows/pattern.ts).
  const last = 'checkpoint' in change ? change.checkpoint.events.at(-1) : undefined;
  if (last?.type === 'suspend' && last.unchecked === true && outcome.after !== undefined)
    outcome = { ...outcome, after: withReplayPlanned(stored, outcome.after, context) };
  // A retried request records nothing, but its response also issues idempotency keys, so their
  // expiry must be checked again (patterns/keyed-steps.ts).
  const { run } = 'checkpoint' in change ? change.checkpoint : change.signal;
  const isHolder =
    run !== undefined && run === leaseHolder(stored) && !isFinal(stored.state.status);
  if (
    outcome.after === undefined &&
    outcome.result.kind === 'success' &&
    isHolder &&
    hasKeys(stored)
  )
    outcome = { ...outcome, after: stored };
  const isReplayOnly = 'checkpoint' in change && change.checkpoint.isReplayOnly;
  return applyWithChildrenAndContinuation(context, stored, outcome, { run, isReplayOnly, events });
}

function resultIfAbsent(
  { state, findPlanned }: OperationContext,
  { gid, change }: ChangeWorkflow,
): OperationResult {
  const planned = findPlanned?.(state, gid);
  if (planned === undefined) return rejectionIfRemembered(state, gid) ?? unknownGid(gid);
  if (planned.definition.kind !== 'typedWorkflow') return failure(NOT_TYPED_WORKFLOW);
  // A worker asks for the lease before it cancels. It gets a success without a lease, because an
  // error would make it retry until the workflow starts.
  return 'checkpoint' in change ? success(planned) : NOT_STARTED;
}

function checkpointOutcome(
  context: OperationContext,
  stored: Transaction,
  checkpoint: Checkpoint,
  at: ReturnType<typeof logTimeOf>,
): RequestOutcome {
  return withAuthorRecorded(context, stored, recordCheckpoint(context, stored, checkpoint, at));
}

/** The events that were recorded: none for a retry, or for a request for the lease. */
function recordedEvents(
  change: ChangeWorkflow['change'],
  { after }: RequestOutcome,
): readonly WorkflowEvent[] {
  return after !== undefined && 'checkpoint' in change && change.checkpoint.seq > 0
    ? change.checkpoint.events
    : [];
}

function logTimeOf(
  context: OperationContext,
  rowsMax: number,
): LogTime & { readonly rowsMax: number } {
  const { timeMs, term, aheadOfWallMs = 0 } = context;
  return { timeMs, term, rowsMax, aheadOfWallMs };
}

/** The run that has sent a request, if any. */
interface Sender {
  readonly run: string | undefined;
  readonly isReplayOnly?: boolean | undefined;
}

/** Also starts the child workflows and the continue-as-new that the recorded `events` ask for. */
function applyWithChildrenAndContinuation(
  context: OperationContext,
  stored: Transaction | undefined,
  recorded: RequestOutcome,
  { events, ...sender }: Sender & { readonly events: readonly WorkflowEvent[] },
): OperationResult {
  if (recorded.after === undefined) return recorded.result;
  // A child can be rejected, so this must precede `withRunnableRows`, which already writes permits
  // under the rate and concurrency limits.
  const firstRow = stored?.state.branches.length ?? 0;
  const children = newChildren(context, recorded.after, firstRow, events);
  if ('kind' in children) return children;
  const rejection = rejectionIfReusedWithKey(recorded.after, firstRow, children);
  if (rejection !== undefined) return rejection;
  const outcome = withRunnableRows(context, recorded, sender, firstRow);
  const { after = recorded.after } = outcome;
  const last = events.at(-1);
  // Continue-as-new waits for due compensations that are functions, because only this run's code
  // can execute them. The run then repeats its request.
  const mayContinue = (): boolean =>
    isRunning(after.state) && standaloneCompensations(after, 'rollback').length === 0;
  if (last?.type === 'continue' && mayContinue()) {
    // Records the requester as an author of calls although no row is added, because the calls after
    // the continue-as-new derive from this input.
    const { after: ended = after } = withAuthorRecorded(context, undefined, { ...outcome, after });
    return success(continueAsNew(context, stored, ended, last));
  }
  const result = applyOutcome(context, stored, outcome);
  for (const child of children) context.table.save(undefined, child);
  return result;
}

/**
 * Decides which rows the lease holder may run now. That depends on pause rules, paused services,
 * rate and concurrency limits, and idempotency keys. The rows from `firstRow` on are new.
 */
function withRunnableRows(
  context: OperationContext,
  outcome: RequestOutcome,
  { run, isReplayOnly }: Sender,
  firstRow: number,
): RequestOutcome {
  const { state, timeMs, term, behindMs = 0 } = context;
  if (outcome.after === undefined) return outcome;
  const gated = withStepsPaused(context, outcome.after, firstRow);
  const paused = withTargetRulesApplied(context, gated, run);
  // An issued key counts as sent, so only a request of a run that will send it may issue it.
  const mayIssue = run === leaseHolder(paused) && isReplayOnly !== true;
  const after = withKeysIssued(state, paused, { timeMs, term }, { behindMs, mayIssue });
  return after === outcome.after ? outcome : { result: success(after), after };
}
