// The operations on durable workflows. A cancellation is dtm's abort (patterns/durable.ts).

import type { ChangeWorkflow, StartWorkflow } from '../../commands/index.ts';
import {
  asDurable,
  hasKeys,
  isDurable,
  isRunning,
  leaseHolder,
  leaseMsOf,
  REGISTERED_ROWS_MAX,
  type RequestOutcome,
  standaloneCompensations,
  withReplayPlanned,
} from '../../patterns/index.ts';
import {
  draftOf,
  failure,
  isFinal,
  LONG_WORKFLOWS_VERSION,
  type OperationResult,
  success,
  type Transaction,
  unknownGid,
  type WorkflowEvent,
} from '../../transaction/index.ts';
import { applyOutcome, buildTransaction, load, type OperationContext } from '../creation.ts';
import { withAuthorRecorded } from '../principals.ts';
import { differingWork } from '../resubmit.ts';
import { HELD_BACK, isHeld } from '../uncertain.ts';
import { recordCheckpoint } from './checkpoint.ts';
import { newChildren } from './children.ts';
import { continueAsNew } from './continuation.ts';
import type { LogTime } from './draft.ts';
import { withKeysHandedOut } from './keyed.ts';
import { recordSignal } from './signal.ts';
import { withTargetRulesApplied } from './target-rules.ts';
import { checkpointAsOf } from './versions.ts';

export const NOT_DURABLE = 'this transaction is not a durable workflow';

/**
 * Creates the workflow, with the first checkpoint of the run. If it exists nothing changes, because
 * those events were made without its journal, and the cluster resumes it anyway.
 */
export function startDurable(context: OperationContext, request: StartWorkflow): OperationResult {
  const { transaction: input, defaults, run, events } = request;
  const stored = load(context, input.gid);
  if (stored !== undefined) {
    const differsIn = isDurable(stored) ? differingWork(input, stored.definition) : 'trans_type';
    if (differsIn === undefined) return success(stored);
    return failure(`current status '${stored.state.status}', cannot prepare.`, differsIn);
  }
  const { timeMs, term } = context;
  const { rowsMax = REGISTERED_ROWS_MAX } = defaults;
  const created = buildTransaction(context, input, defaults, false);
  if ('kind' in created) return created;
  const { definition, state } = asDurable(created);
  const draft = draftOf(state);
  draft.lease = { run, untilMs: timeMs + leaseMsOf(definition), term, seq: 0 };
  const first = checkpointAsOf({ run, seq: 1, known: 1, events }, context.clusterVersion);
  const outcome = recordCheckpoint(
    { definition, state: draft },
    first,
    logTimeOf(context, rowsMax),
  );
  return applyWithRelatives(context, undefined, outcome, { run, events });
}

export function changeDurable(context: OperationContext, request: ChangeWorkflow): OperationResult {
  const { gid, change, rowsMax = REGISTERED_ROWS_MAX } = request;
  const stored = load(context, gid);
  if (stored === undefined) return unknownGid(gid);
  if (!isDurable(stored)) return failure(NOT_DURABLE);
  if (isHeld(stored)) return HELD_BACK;
  const at = logTimeOf(context, rowsMax);
  let outcome =
    'checkpoint' in change
      ? withAuthorRecorded(
          context,
          stored,
          recordCheckpoint(stored, checkpointAsOf(change.checkpoint, context.clusterVersion), at),
        )
      : recordSignal(stored, change.signal, at);
  const events = recordedEvents(change, outcome);
  // A run that starts the rollback is its replay, unless it says otherwise.
  const last = 'checkpoint' in change ? change.checkpoint.events.at(-1) : undefined;
  if (last?.type === 'suspend' && last.unchecked === true && outcome.after !== undefined)
    outcome = { ...outcome, after: withReplayPlanned(stored, outcome.after, context) };
  // A repeat records nothing, but its response hands out keys as well (keyed-steps.ts IK4).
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
  return applyWithRelatives(context, stored, outcome, { run, events });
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
  const { timeMs, term, aheadMs = 0, clusterVersion = 0 } = context;
  return { timeMs, term, rowsMax, aheadMs: clusterVersion >= LONG_WORKFLOWS_VERSION ? aheadMs : 0 };
}

/** Also starts the children and the next run that the recorded `events` ask for. */
function applyWithRelatives(
  context: OperationContext,
  stored: Transaction | undefined,
  recorded: RequestOutcome,
  { run, events }: { readonly run: string | undefined; readonly events: readonly WorkflowEvent[] },
): OperationResult {
  if (recorded.after === undefined) return recorded.result;
  // This must precede `withRunnableRows`, which writes permits.
  const children = newChildren(context, recorded.after, stored?.state.branches.length ?? 0, events);
  if ('kind' in children) return children;
  const outcome = withRunnableRows(context, recorded, run);
  const { after = recorded.after } = outcome;
  const last = events.at(-1);
  // Only this run's code can make such a compensation, so it repeats its request afterwards.
  const mayContinue = (): boolean =>
    isRunning(after.state) && standaloneCompensations(after, 'rollback').length === 0;
  if (last?.type === 'continue' && mayContinue()) {
    // The next run's calls derive from this input, which adds no row.
    const { after: ended = after } = withAuthorRecorded(context, undefined, { ...outcome, after });
    return success(continueAsNew(context, stored, ended, last.input));
  }
  const result = applyOutcome(context, stored, outcome);
  for (const child of children) context.table.save(undefined, child);
  return result;
}

/** What the holder of the lease may run now depends on pauses, limits and idempotency keys. */
function withRunnableRows(
  context: OperationContext,
  outcome: RequestOutcome,
  run: string | undefined,
): RequestOutcome {
  const { state, timeMs, term, behindMs = 0 } = context;
  if (outcome.after === undefined) return outcome;
  const paused = withTargetRulesApplied(context, outcome.after, run);
  const after = withKeysHandedOut(state, paused, { timeMs, term }, behindMs);
  return after === outcome.after ? outcome : { result: success(after), after };
}
