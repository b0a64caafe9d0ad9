// Prepares and submits transactions, and answers the repeats of both. operations.ts has the rules.

import type { RequestOf } from '../commands/index.ts';
import {
  endWorkflow,
  hasPlannedAttempt,
  outcomeOf,
  retryNow,
  startWorkflow,
} from '../patterns/index.ts';
import { restorePointOf } from '../state/index.ts';
import {
  ACCEPTED_BEFORE,
  draftOf,
  error,
  FROZEN,
  failure,
  isRollback,
  type OperationResult,
  type Protocol,
  preparedStartOf,
  success,
  type Transaction,
  type TransactionDefaults,
  type TransactionDefinition,
  type TransactionInput,
  transportOf,
  urlProblem,
  withoutFailure,
  withRows,
} from '../transaction/index.ts';
import { abort } from './abort.ts';
import {
  applyOutcome,
  create,
  keyNotSupported,
  load,
  type OperationContext,
  rejectionIfUncallable,
  validateInput,
} from './creation.ts';
import { rejectionIfRemembered } from './gid-reuse.ts';
import { leftoverAtPrepare, leftoverAtSubmit } from './leftover-branches.ts';
import { attemptStart, messageOfStart } from './prepared-starts.ts';
import { principalsWithActor } from './principals.ts';
import { differingSchedule, differingWork, mergeSubmit, rejectionIfOtherKey } from './resubmit.ts';
import { HELD_ERROR, isHeld } from './uncertain.ts';

export function prepare(
  context: OperationContext,
  input: TransactionInput,
  defaults: TransactionDefaults,
): OperationResult {
  const stored = load(context, input.gid);
  if (input.type === 'workflow' && input.options.extensions?.concurrencyKey !== undefined)
    return keyNotSupported("dtm's workflow");
  if (stored === undefined) return create(context, input, defaults, false);
  if (isHeld(stored)) return HELD_ERROR;
  const differsIn = differingWork(input, stored.definition);
  if (stored.state.status !== 'prepared' || differsIn !== undefined) {
    return cannotPrepare(stored, differsIn);
  }
  const aborted = abortForLeftover(context, stored, leftoverAtPrepare(input, stored));
  if (aborted !== undefined) return cannotPrepare(aborted, undefined);
  return rejectionIfRescheduled(input, stored) ?? success(stored);
}

export function prepareStart(
  context: OperationContext,
  request: RequestOf<'prepareStart'>,
): OperationResult {
  const message = messageOfStart(context, request);
  return 'kind' in message ? message : prepare(context, message, request.defaults);
}

function cannotPrepare(stored: Transaction, differsIn: string | undefined): OperationResult {
  return failure(FROZEN.cannotPrepare(stored.state.status) + effectsNote(stored), differsIn);
}

/** Tells an older SDK, which reads no `outcome`, that the rollback leaves effects. */
function effectsNote(stored: Transaction): string {
  return isRollback(stored.state.status) && outcomeOf(stored) === 'unknown'
    ? ` ${FROZEN.effectsRemain}`
    : '';
}

/**
 * Rejects a repeated request whose schedule differs from the stored one. The result is an error:
 * not a success, as the request is ignored, and not dtm's FAILURE, as the work may still be done.
 */
function rejectionIfRescheduled(
  input: TransactionInput,
  stored: Transaction,
): OperationResult | undefined {
  const field = differingSchedule(input, stored);
  if (field === undefined) return rejectionIfOtherKey(input, stored);
  const message = `this transaction was accepted before with another ${field}, which stands. Its status is ${stored.state.status}. Do not send it again under a new gid`;
  return { kind: 'error', code: ACCEPTED_BEFORE, message };
}

export function submit(
  context: OperationContext,
  { transaction: input, defaults, requester }: RequestOf<'prepare' | 'submit'>,
): OperationResult {
  const stored = load(context, input.gid);
  const isRescue = requester?.isRescue === true;
  if (stored !== undefined && isHeld(stored) && !isRescue) return HELD_ERROR;
  const strict = defaults.strictResubmit;
  if (input.type === 'workflow' || stored?.definition.type === 'workflow')
    return submitWorkflow(context, stored, input, strict);
  if (stored === undefined)
    return rejectionIfPrepareLost(context, input) ?? create(context, input, defaults, true);
  switch (stored.state.status) {
    case 'prepared': {
      const aborted = abortForLeftover(context, stored, leftoverAtSubmit(input, stored));
      if (aborted !== undefined) return cannotSubmit(aborted, false);
      return submitOf(stored)(context, stored, input, defaults, isRescue);
    }
    case 'submitted': {
      // A repeated submit keeps the stored rows, and never regenerates them (docs/internals/protocol.md
      // §12.1).
      const rejected = strict
        ? rejectionIfOtherKey(input, stored)
        : rejectionOfRepeat(input, stored);
      return rejected ?? tryAgain(context, stored);
    }
    case 'succeed':
      if (strict) return cannotSubmit(stored, strict);
      return rejectionOfRepeat(input, stored) ?? success(stored);
    case 'aborting':
    case 'failed':
      return cannotSubmit(stored, strict, differingWork(input, stored.definition));
  }
}

/** Returns the aborted transaction, or undefined if it has no such branch. */
function abortForLeftover(
  context: OperationContext,
  stored: Transaction,
  branchId: string | undefined,
): Transaction | undefined {
  if (branchId === undefined) return undefined;
  const { gid, type } = stored.state;
  const rollbackReason = `branch ${branchId} is from another attempt with this gid`;
  abort(context, { kind: 'abort', gid, type, rollbackReason });
  return load(context, gid);
}

function submitWorkflow(
  context: OperationContext,
  stored: Transaction | undefined,
  input: TransactionInput,
  strict: boolean,
): OperationResult {
  const { state, timeMs } = context;
  const rejection = stored ? undefined : rejectionIfRemembered(state, input.gid);
  return rejection ?? applyOutcome(context, stored, endWorkflow(stored, input, { timeMs, strict }));
}

/**
 * On a restored cluster, rejects a submit without steps for an unknown gid. It would succeed as a
 * no-op, although the restore may have lost its prepare.
 */
function rejectionIfPrepareLost(
  { state }: OperationContext,
  { gid, type, steps = [] }: TransactionInput,
): OperationResult | undefined {
  const hasWork = steps.length > 0 && (type === 'saga' || type === 'msg');
  return hasWork || restorePointOf(state) === undefined
    ? undefined
    : (rejectionIfRemembered(state, gid) ??
        error(
          `${FROZEN.unknownGid(gid)}. The submit has no steps, and this cluster was restored, so what was prepared may be lost`,
        ));
}

function rejectionOfRepeat(
  input: TransactionInput,
  stored: Transaction,
): OperationResult | undefined {
  const differsIn = differingWork(input, stored.definition);
  return differsIn === undefined
    ? rejectionIfRescheduled(input, stored)
    : cannotSubmit(stored, false, differsIn);
}

function submitOf({ definition }: Transaction): typeof submitPrepared {
  return preparedStartOf(definition) === undefined ? submitPrepared : submitStart;
}

/**
 * Submits a prepared start, and starts its transaction in the same command if possible. The
 * submit's fields are only compared with the stored ones.
 */
function submitStart(
  context: OperationContext,
  stored: Transaction,
  input: TransactionInput,
  defaults: TransactionDefaults,
  isRescue: boolean,
): OperationResult {
  const rejected = rejectionOfRepeat(input, stored);
  if (rejected !== undefined) return rejected;
  const bare = { ...input, customData: undefined, protocol: undefined, options: {} };
  const result = submitPrepared(context, stored, bare, defaults, isRescue);
  const submitted = result.kind === 'success' ? load(context, input.gid) : undefined;
  return submitted === undefined ? result : success(attemptStart(context, submitted));
}

/** The submit's fields override those of the prepare (docs/internals/protocol.md §5.3). */
function submitPrepared(
  context: OperationContext,
  stored: Transaction,
  input: TransactionInput,
  defaults: TransactionDefaults,
  isRescue: boolean,
): OperationResult {
  const { definition, state } = stored;
  const strict = defaults.strictResubmit;
  // The submit must state the prepared type, also with `strict` (docs/internals/protocol.md §12.12).
  // Otherwise the client would get a 200, although the cluster then runs other steps, or none.
  const differsIn = differingWork(input, definition);
  if (differsIn === 'trans_type' || (!strict && differsIn !== undefined)) {
    return cannotSubmit(stored, strict, differsIn);
  }
  const merged = mergeSubmit(definition, input, state.rollbackReason);
  const rejected =
    rejectionIfOtherKey(input, stored) ??
    validateInput(merged, definition.kind, context.patterns) ??
    protocolProblem(definition, input.protocol);
  const pattern = context.patterns[definition.kind];
  if (rejected !== undefined || pattern === undefined)
    return rejected ?? cannotSubmit(stored, true);
  const principals = isRescue
    ? definition.options.principals
    : principalsWithActor(definition, context);
  const { subscribedBy } = definition.options;
  const { term } = context;
  const at = { timeMs: state.createTimeMs, term, submitted: true, principals, subscribedBy };
  // A transaction imported from dtm keeps its retention, because a resumed import must still find
  // it (features/migration/commands.ts).
  const { retentionMs } = definition.options.isImported ? definition : defaults;
  const limits = retentionMs === defaults.retentionMs ? defaults : { ...defaults, retentionMs };
  const created = pattern.create(merged, limits, at);
  // The prepared and registered rows are kept, never regenerated (docs/internals/protocol.md §1.4).
  const { branches, payloads, trace } = definition;
  const submitted = withRows(created.definition, branches, payloads);
  const draft = draftOf(created.state);
  const { intervalMs } = draft;
  draft.repairs = state.repairs;
  draft.updateTimeMs = context.timeMs;
  draft.branches = state.branches.map((progress) =>
    progress.intervalMs === intervalMs ? progress : { ...progress, intervalMs },
  );
  const after = {
    definition: trace === undefined ? submitted : { trace, ...submitted },
    state: draft,
  };
  return (
    rejectionIfUncallable(after, pattern) ??
    success(context.table.save(stored, after, { opId: context.opId }))
  );
}

/**
 * Checks the stored rows against the submit's protocol. They were validated for that of the
 * prepare, and might never succeed with another.
 */
function protocolProblem(
  { branches, protocol: stored }: TransactionDefinition,
  requested: Protocol | undefined,
): OperationResult | undefined {
  if (requested === undefined || requested === stored) return undefined;
  for (const { url } of branches) {
    const problem = urlProblem(requested, url);
    if (problem !== undefined) return error(`protocol: ${problem}`);
    // Rejects a switch to JSON-RPC, because the payload was never validated as JSON.
    if (
      url !== '' &&
      requested === 'json-rpc' &&
      transportOf(requested, url) !== transportOf(stored, url)
    ) {
      return error(`protocol: ${url} was given to be called by ${stored}, and not by JSON-RPC`);
    }
  }
  return undefined;
}

/** Makes planned attempts due now. Running calls are left alone. */
function tryAgain(context: OperationContext, stored: Transaction): OperationResult {
  const { timeMs: dueMs } = context;
  const result = success(stored);
  return hasPlannedAttempt(stored, dueMs)
    ? applyOutcome(context, stored, { result, after: retryNow(stored, dueMs), dueMs })
    : result;
}

/** Also returns an existing workflow in any status, whose progress the client replays. */
export function prepareWorkflow(
  context: OperationContext,
  { transaction: input, defaults }: RequestOf<'prepareWorkflow'>,
): OperationResult {
  if (input.options.extensions?.concurrencyKey !== undefined)
    return keyNotSupported("dtm's workflow");
  const stored = load(context, input.gid);
  if (stored !== undefined) {
    if (isHeld(stored)) return HELD_ERROR;
    const { definition } = stored;
    const differsIn =
      definition.kind === 'typedWorkflow' ? 'trans_type' : differingWork(input, definition);
    if (differsIn !== undefined) return cannotPrepare(stored, differsIn);
    return applyOutcome(context, stored, startWorkflow(stored, input.workflowRun, context));
  }
  return input.type === 'workflow'
    ? create(context, input, defaults, false)
    : error(`trans type '${input.type}' cannot be prepared as a workflow`);
}

/** dtm's text, with its spelling mistake, and unless `strict`, the stored reason if any. */
function cannotSubmit(stored: Transaction, strict: boolean, differsIn?: string): OperationResult {
  const { state } = stored;
  const text = FROZEN.cannotSubmit(state.status);
  if (strict) return failure(text);
  const reason = withoutFailure(state.rollbackReason);
  // Older clients expect the reason of a force stop right after dtm's text.
  const noted = state.forced === undefined ? text + effectsNote(stored) : text;
  return failure(reason === '' ? noted : `${noted} ${reason}`, differsIn);
}
