// Client operations on transactions, with dtm's exact response texts (docs/protocol.md §1.4).
//
// All are idempotent (architecture.md P6). A conflicting request gets dtm's 409 with the stored
// reason. With `strict`, a repeated submit or abort gets the same response as from dtm.
//
// Terms: docs/glossary.md. A held transaction was restored from a backup, and clients cannot change
// it until an operator releases it (uncertain.ts). `isRescue` marks an operator's submit or abort
// on behalf of a client, which is allowed even then.

import type { DtmOperation, OperationRequest } from '../commands/index.ts';
import {
  cancelAllOrNothing,
  cancelledBeforeStart,
  endWorkflow,
  hasPlannedAttempt,
  isDurable,
  outcomeOf,
  type RequestOutcome,
  retryNow,
  startWorkflow,
  withReplayPlanned,
} from '../patterns/index.ts';
import { isFromOldCluster, releaseQuarantine, restorePointOf } from '../state/index.ts';
import {
  ACCEPTED_BEFORE,
  draftOf,
  error,
  FROZEN,
  failure,
  isFinal,
  isQueued,
  isRollback,
  type OperationResult,
  type Protocol,
  type RegisterRequest,
  success,
  type Transaction,
  type TransactionDefaults,
  type TransactionDefinition,
  type TransactionInput,
  textProblem,
  transportOf,
  unknownGid,
  urlProblem,
  withoutFailure,
  withRows,
} from '../transaction/index.ts';
import { decide } from './advance.ts';
import {
  applyOutcome,
  create,
  keyNotSupported,
  load,
  type OperationContext,
  refusalIfOverloaded,
  refusalIfUncallable,
  validateInput,
} from './creation.ts';
import { affectedAncestors } from './durable/ancestors.ts';
import { changeDurable, startDurable } from './durable/operations.ts';
import { mayLackPivot } from './durable/restore-doubt.ts';
import { forceStopped } from './force-stop.ts';
import { refusalIfRemembered } from './gid-reuse.ts';
import { leftoverAtPrepare, leftoverAtSubmit } from './leftover-branches.ts';
import { principalsWithActor, subscribingPrincipal, withAuthorRecorded } from './principals.ts';
import { differingSchedule, differingWork, mergeSubmit, refusalIfOtherKey } from './resubmit.ts';
import { runTopicOperation } from './topics.ts';
import { HELD_ERROR, isHeld } from './uncertain.ts';

export const BRANCH_ID_BYTES_MAX = 1024;

type Request<K extends OperationRequest['kind']> = Extract<OperationRequest, { readonly kind: K }>;

export function runOperation(context: OperationContext, request: DtmOperation): OperationResult {
  switch (request.kind) {
    case 'prepare':
      return prepare(context, request.transaction, request.defaults);
    case 'submit':
      return submit(context, request);
    case 'abort':
      return abort(context, request);
    case 'forceStop':
      return forceStop(context, request);
    case 'registerBranch':
      return registerBranch(context, request);
    case 'prepareWorkflow':
      return prepareWorkflow(context, request);
    case 'startWorkflow':
      return startDurable(context, request);
    case 'changeWorkflow':
      return changeDurable(context, request);
    case 'subscribe':
    case 'unsubscribe':
    case 'deleteTopic':
      return runTopicOperation(context.topics, request, subscribingPrincipal(context));
    case 'resetNextCronTime':
      return resetNextCronTime(context, request);
    case 'releaseQuarantine':
      return releaseQuarantine(context.state);
  }
}

/** The transactions that an operation is about. */
export function gidsOf(request: OperationRequest): readonly string[] {
  switch (request.kind) {
    case 'prepare':
    case 'submit':
    case 'prepareWorkflow':
    case 'startWorkflow':
      return [request.transaction.gid];
    case 'changeWorkflow':
    case 'abort':
    case 'forceStop':
    case 'registerBranch':
      return [request.gid];
    case 'resetNextCronTime':
      return request.gids;
    case 'subscribe':
    case 'unsubscribe':
    case 'deleteTopic':
    case 'releaseQuarantine':
    case 'directive':
      return [];
  }
}

function prepare(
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
  return refusalIfRescheduled(input, stored) ?? success(stored);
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
 * not a success, as the request is ignored, and not dtm's FAILURE, as the work may still be done
 * (architecture.md P7).
 */
function refusalIfRescheduled(
  input: TransactionInput,
  stored: Transaction,
): OperationResult | undefined {
  const field = differingSchedule(input, stored);
  if (field === undefined) return refusalIfOtherKey(input, stored);
  const message = `this transaction was accepted before with another ${field}, which stands. Its status is ${stored.state.status}. Do not send it again under a new gid`;
  return { kind: 'error', code: ACCEPTED_BEFORE, message };
}

function submit(
  context: OperationContext,
  {
    transaction: input,
    defaults,
    requester,
  }: Extract<OperationRequest, { readonly kind: 'prepare' | 'submit' }>,
): OperationResult {
  const stored = load(context, input.gid);
  const isRescue = requester?.isRescue === true;
  if (stored !== undefined && isHeld(stored) && !isRescue) return HELD_ERROR;
  const strict = defaults.strictResubmit;
  if (input.type === 'workflow' || stored?.definition.type === 'workflow')
    return submitWorkflow(context, stored, input, strict);
  if (stored === undefined)
    return refusalIfPrepareLost(context, input) ?? create(context, input, defaults, true);
  switch (stored.state.status) {
    case 'prepared': {
      const aborted = abortForLeftover(context, stored, leftoverAtSubmit(input, stored));
      if (aborted !== undefined) return cannotSubmit(aborted, false);
      return submitPrepared(context, stored, input, defaults, isRescue);
    }
    case 'submitted': {
      // A repeated submit keeps the stored rows, and never regenerates them (docs/protocol.md
      // §12.1).
      const refused = strict ? refusalIfOtherKey(input, stored) : refusalOfRepeat(input, stored);
      return refused ?? tryAgain(context, stored);
    }
    case 'succeed':
      if (strict) return cannotSubmit(stored, strict);
      return refusalOfRepeat(input, stored) ?? success(stored);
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
  const refusal = stored ? undefined : refusalIfRemembered(state, input.gid);
  return refusal ?? applyOutcome(context, stored, endWorkflow(stored, input, { timeMs, strict }));
}

/**
 * On a restored cluster, rejects a submit without steps for an unknown gid. It would succeed as a
 * no-op, although the restore may have lost its prepare.
 */
function refusalIfPrepareLost(
  { state }: OperationContext,
  { gid, type, steps = [] }: TransactionInput,
): OperationResult | undefined {
  const hasWork = steps.length > 0 && (type === 'saga' || type === 'msg');
  return hasWork || restorePointOf(state) === undefined
    ? undefined
    : (refusalIfRemembered(state, gid) ??
        error(
          `${FROZEN.unknownGid(gid)}. The submit has no steps, and this cluster was restored, so what was prepared may be lost`,
        ));
}

function refusalOfRepeat(
  input: TransactionInput,
  stored: Transaction,
): OperationResult | undefined {
  const differsIn = differingWork(input, stored.definition);
  return differsIn === undefined
    ? refusalIfRescheduled(input, stored)
    : cannotSubmit(stored, false, differsIn);
}

/** The submit's fields override those of the prepare (docs/protocol.md §5.3). */
function submitPrepared(
  context: OperationContext,
  stored: Transaction,
  input: TransactionInput,
  defaults: TransactionDefaults,
  isRescue: boolean,
): OperationResult {
  const { definition, state } = stored;
  const strict = defaults.strictResubmit;
  // The submit must state the prepared type, also with `strict` (docs/protocol.md §12.12).
  // Otherwise a 200 could be followed by other steps than the request's, or none (architecture.md
  // P1).
  const differsIn = differingWork(input, definition);
  if (differsIn === 'trans_type' || (!strict && differsIn !== undefined)) {
    return cannotSubmit(stored, strict, differsIn);
  }
  const merged = mergeSubmit(definition, input, state.rollbackReason);
  const refused =
    refusalIfOtherKey(input, stored) ??
    validateInput(merged, context.patterns) ??
    protocolProblem(definition, input.protocol);
  const pattern = context.patterns[merged.type];
  if (refused !== undefined || pattern === undefined) return refused ?? cannotSubmit(stored, true);
  const principals = isRescue
    ? definition.options.principals
    : principalsWithActor(definition, context);
  const { subscribedBy } = definition.options;
  const { term } = context;
  const at = { timeMs: state.createTimeMs, term, submitted: true, principals, subscribedBy };
  // A transaction imported from dtm keeps its retention, because a resumed import must still find
  // it (features/migration/commands.ts MG2).
  const { retentionMs } = definition.options.isImported ? definition : defaults;
  const limits = retentionMs === defaults.retentionMs ? defaults : { ...defaults, retentionMs };
  const created = pattern.create(merged, limits, at);
  // The prepared and registered rows are kept, never regenerated (docs/protocol.md §1.4).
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
    refusalIfUncallable(after, pattern) ??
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

/**
 * dtm's checks, in its order (docs/protocol.md §1.4). dtm's workflows cannot be aborted, nor can a
 * saga, unless it is queued.
 */
function abort(context: OperationContext, request: Request<'abort'>): OperationResult {
  const stored = load(context, request.gid);
  if (stored === undefined) return cancelPlanned(context, request);
  if (isHeld(stored) && request.requester?.isRescue !== true) return HELD_ERROR;
  const { definition, state } = stored;
  // A stated type must match: a client of another transaction with the same gid must not abort a
  // message whose sender may have committed.
  const isOther = request.type !== '' && request.type !== definition.type;
  if (
    !isOther &&
    definition.type === 'saga' &&
    isQueued(stored) &&
    !isFromOldCluster(context.state, stored)
  )
    return cancelQueuedSaga(context, stored, request.rollbackReason || 'cancelled');
  const outcome = isOther ? undefined : abortOutcome(context, stored, request);
  if (outcome === undefined) return failure(FROZEN.cannotAbort(definition.type, state.status));
  const after = withReplayPlanned(stored, outcome.after ?? stored, context);
  return applyOutcome(context, stored, { ...outcome, after });
}

function abortOutcome(
  { state, patterns, timeMs }: OperationContext,
  stored: Transaction,
  request: Request<'abort'>,
): RequestOutcome | undefined {
  return request.isAllOrNothing && isDurable(stored)
    ? cancelAllOrNothing(stored, request.rollbackReason, timeMs, mayLackPivot(state, stored))
    : patterns[stored.definition.type]?.abort?.(stored, request, timeMs);
}

/** For a gid that has no transaction. */
function cancelPlanned(
  { state, table, opId, timeMs, findPlanned }: OperationContext,
  { gid, type, rollbackReason }: Pick<Request<'abort'>, 'gid' | 'type' | 'rollbackReason'>,
): OperationResult {
  const planned = findPlanned?.(state, gid);
  if (planned === undefined) return refusalIfRemembered(state, gid) ?? unknownGid(gid);
  if (type !== '' && type !== planned.state.type)
    return error(
      `this is a queued ${planned.state.type}, and the request names another trans_type`,
    );
  return success(
    table.save(undefined, cancelledBeforeStart(planned, rollbackReason, timeMs), { opId }),
  );
}

/** It ends in the same command, so that it cannot get its key in between. */
function cancelQueuedSaga(
  { table, opId, timeMs }: OperationContext,
  stored: Transaction,
  reason: string,
): OperationResult {
  if (isFinal(stored.state.status)) return success(stored);
  const aborting =
    stored.state.status === 'aborting'
      ? stored
      : table.save(stored, decide(stored, { to: 'aborting', reason, compensate: [] }, timeMs));
  const failed = decide(aborting, { to: 'failed', reason: '' }, timeMs);
  return success(table.save(aborting, failed, { opId }));
}

/** The type must match. Branch ids are opaque: clients pad and nest them as they like. */
function registerBranch(context: OperationContext, request: RegisterRequest): OperationResult {
  const { branchId, gid, registration } = request;
  const problem =
    branchId === ''
      ? 'branch_id is empty'
      : textProblem('branch_id', branchId, BRANCH_ID_BYTES_MAX);
  if (problem !== undefined) return error(problem);
  const stored = load(context, gid);
  if (stored !== undefined && isHeld(stored)) return HELD_ERROR;
  const pattern =
    stored?.definition.type === registration.kind ? context.patterns[registration.kind] : undefined;
  const outcome =
    stored === undefined
      ? undefined
      : pattern?.register?.(stored, request, context.timeMs, context.clusterVersion);
  if (outcome === undefined) return failure(`no trans with gid: ${gid} status: prepared found`);
  // The limits on a target service's load do not apply to a workflow's branches: they only record
  // what its client has done, and are never called.
  const isCounted = context.fullTargets !== undefined && registration.kind !== 'workflow';
  const counted = isCounted ? outcome.after?.definition : undefined;
  const refusal =
    counted && refusalIfOverloaded(context, counted, stored?.definition.branches.length);
  return refusal ?? applyOutcome(context, stored, withAuthorRecorded(context, stored, outcome));
}

/** Also returns an existing workflow in any status, whose progress the client replays. */
function prepareWorkflow(
  context: OperationContext,
  { transaction: input, defaults }: Request<'prepareWorkflow'>,
): OperationResult {
  if (input.options.extensions?.concurrencyKey !== undefined)
    return keyNotSupported("dtm's workflow");
  const stored = load(context, input.gid);
  if (stored !== undefined) {
    if (isHeld(stored)) return HELD_ERROR;
    const differsIn = isDurable(stored) ? 'trans_type' : differingWork(input, stored.definition);
    if (differsIn !== undefined) return cannotPrepare(stored, differsIn);
    return applyOutcome(context, stored, startWorkflow(stored, input.workflowRun, context));
  }
  return input.type === 'workflow'
    ? create(context, input, defaults, false)
    : error(`trans type '${input.type}' cannot be prepared as a workflow`);
}

/**
 * Ends a transaction at once, and records who did it and why. It may override the commit or
 * rollback decision, as an exception to architecture.md P3.
 */
function forceStop(context: OperationContext, request: Request<'forceStop'>): OperationResult {
  const stored = load(context, request.gid);
  if (stored === undefined)
    return cancelPlanned(context, { gid: request.gid, type: '', rollbackReason: request.reason });
  const { state } = stored;
  if (isFinal(state.status)) {
    if (state.forced !== undefined && request.strict !== true) return success(stored);
    return failure(`global transaction force stop error. status: ${state.status}. error:`);
  }
  if (affectedAncestors(context.table, stored).length > 0)
    return error(
      `force-stopping this child can roll back its parent ${state.lineage?.parent?.gid}; use "assent txn force-stop", which has a preview and --roll-back-parent`,
    );
  const after = forceStopped(stored, request, context);
  return success(context.table.save(stored, after, { opId: context.opId }));
}

/** Finished transactions are counted but not changed (docs/protocol.md §12.6). */
function resetNextCronTime(
  context: OperationContext,
  request: Request<'resetNextCronTime'>,
): OperationResult {
  let first: Transaction | undefined;
  let count = 0;
  const found: Transaction[] = [];
  for (const gid of request.gids) {
    const stored = load(context, gid);
    if (stored === undefined) {
      if (request.mustExist) return unknownGid(gid);
      continue;
    }
    first ??= stored;
    count += 1;
    if (!isFinal(stored.state.status) && !isHeld(stored)) found.push(stored);
  }
  const { opId, table, timeMs: dueMs } = context;
  for (const stored of found) table.save(stored, retryNow(stored, dueMs), { opId, dueMs });
  return {
    kind: 'success',
    gid: first?.definition.gid ?? '',
    status: first?.state.status ?? 'prepared',
    count,
    waitResult: first?.definition.options.waitResult ?? false,
  };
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
