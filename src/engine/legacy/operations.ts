// Replays the client requests in a log of Assent 0.2 by that release's rules, to migrate its data
// directory. A request that 0.2 rejected changes nothing.

import { twoPhaseOf } from '../patterns/index.ts';
import { isFinal, type Transaction, type WorkflowEnd } from '../transaction/index.ts';
import type { Abort, Creation, Request } from './commands.ts';
import { boundedReason, newTransaction } from './creation.ts';
import { postponeCallback, registerBranch } from './registration.ts';
import { isRepeat, mergeSubmit, stepsAgree } from './resubmit.ts';
import type { Tables } from './tables.ts';
import { canPublish, changeTopic } from './topics.ts';
import { isValid } from './validation.ts';

export function runRequest(tables: Tables, request: Request): void {
  switch (request.kind) {
    case 'prepare':
      if (tables.load(request.input.gid) === undefined) create(tables, request);
      return;
    case 'submit':
      submit(tables, request);
      return;
    case 'prepareWorkflow':
      prepareWorkflow(tables, request);
      return;
    case 'abort':
      abort(tables, request);
      return;
    case 'forceStop':
      forceStop(tables, request);
      return;
    case 'registerBranch':
      registerBranch(tables, request);
      return;
    case 'resetNextCronTime':
      resetNextCronTime(tables, request);
      return;
    case 'subscribe':
    case 'unsubscribe':
    case 'deleteTopic':
      changeTopic(tables, request);
      return;
  }
}

function create(tables: Tables, { kind, input, defaults }: Creation): void {
  if (!isValid(input) || (input.type === 'msg' && !canPublish(tables, input))) return;
  const { timeMs } = tables;
  const isSubmitted = kind === 'submit';
  const created = newTransaction(tables, input, defaults, { timeMs, isSubmitted });
  tables.save(input.type === 'workflow' ? postponeCallback(created, timeMs, 'progress') : created);
}

function prepareWorkflow(tables: Tables, request: Creation): void {
  const stored = tables.load(request.input.gid);
  if (stored === undefined) {
    if (request.input.type === 'workflow') create(tables, request);
  } else if (stored.state.type === 'workflow' && stored.state.status === 'prepared') {
    tables.save(postponeCallback(stored, tables.timeMs, 'run'));
  }
}

function submit(tables: Tables, request: Creation): void {
  const { input, defaults } = request;
  const stored = tables.load(input.gid);
  if (stored === undefined) {
    if (input.type !== 'workflow') create(tables, request);
    return;
  }
  const { type, status } = stored.state;
  if (status === 'prepared' && input.type === type) {
    if (type !== 'workflow') submitPrepared(tables, stored, request);
    else if (input.workflowEnd !== undefined) endWorkflow(tables, stored, input.workflowEnd);
  } else if (status === 'submitted' && input.type !== 'workflow') {
    if (defaults.strictResubmit || isRepeat(input, stored)) retryIfWaiting(tables, stored);
  }
}

function submitPrepared(tables: Tables, stored: Transaction, { input, defaults }: Creation): void {
  if (!defaults.strictResubmit && !stepsAgree(input, stored.definition)) return;
  const merged = mergeSubmit(stored, input);
  if (!isValid(merged)) return;
  const at = { timeMs: stored.state.createTimeMs, isSubmitted: true };
  const { definition, state } = newTransaction(tables, merged, defaults, at);
  const { branches, payloads } = stored.definition;
  const { intervalMs } = state;
  tables.update(
    { definition: { ...definition, branches, payloads }, state },
    { branches: stored.state.branches.map((progress) => ({ ...progress, intervalMs })) },
  );
}

function endWorkflow(tables: Tables, stored: Transaction, end: WorkflowEnd): void {
  const { status, result } = end;
  tables.update(stored, {
    status,
    result,
    finishTimeMs: status === 'succeed' ? tables.timeMs : undefined,
    rollbackTimeMs: status === 'succeed' ? undefined : tables.timeMs,
    rollbackReason: boundedReason(end.rollbackReason) || stored.state.rollbackReason,
  });
}

function abort(tables: Tables, request: Abort): void {
  const stored = tables.load(request.gid);
  if (stored === undefined) return;
  const { definition, state } = stored;
  const reason = boundedReason(request.reason);
  if (state.type === 'msg' && state.status === 'prepared') {
    const rollbackReason = reason || 'aborted by its client';
    tables.update(stored, { status: 'failed', rollbackTimeMs: tables.timeMs, rollbackReason });
    return;
  }
  const backward = twoPhaseOf(state.type)?.backward;
  if (backward === undefined || request.type !== state.type) return;
  const rollbackReason = reason || state.rollbackReason;
  if (state.status === 'prepared') {
    // Flags the cancel or rollback calls that must now be made.
    const branches = state.branches.map((progress, row) =>
      definition.branches[row]?.op === backward ? { ...progress, isUndoRequired: true } : progress,
    );
    tables.update(stored, { status: 'aborting', rollbackReason, branches });
  } else if (state.status === 'aborting') {
    const isSame = rollbackReason === state.rollbackReason;
    retryIfWaiting(tables, isSame ? stored : tables.update(stored, { rollbackReason }));
  }
}

function forceStop(
  tables: Tables,
  request: Extract<Request, { readonly kind: 'forceStop' }>,
): void {
  const stored = tables.load(request.gid);
  if (stored === undefined || isFinal(stored.state.status)) return;
  const forced = { by: boundedReason(request.by), reason: boundedReason(request.reason) };
  const why = forced.reason === '' ? '' : `: ${forced.reason}`;
  const rollbackReason =
    stored.state.rollbackReason || boundedReason(`force stopped by ${forced.by}${why}`);
  tables.update(stored, {
    status: 'failed',
    rollbackTimeMs: tables.timeMs,
    rollbackReason,
    forced,
  });
}

function resetNextCronTime(
  tables: Tables,
  { gids, mustExist }: Extract<Request, { readonly kind: 'resetNextCronTime' }>,
): void {
  const found = gids.flatMap((gid) => tables.load(gid) ?? []);
  if (mustExist && found.length < gids.length) return;
  for (const stored of found) if (!isFinal(stored.state.status)) retryNow(tables, stored);
}

function retryIfWaiting(tables: Tables, stored: Transaction): void {
  const isWaiting = stored.state.branches.some(({ retryAtMs = 0 }) => retryAtMs > tables.timeMs);
  if (isWaiting) retryNow(tables, stored);
}

function retryNow(tables: Tables, stored: Transaction): void {
  const { timeMs } = tables;
  const branches = stored.state.branches.map((progress) =>
    (progress.retryAtMs ?? 0) > timeMs ? { ...progress, retryAtMs: timeMs } : progress,
  );
  tables.update(stored, { branches }, timeMs);
}
