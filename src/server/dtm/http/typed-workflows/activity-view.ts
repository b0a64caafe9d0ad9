// What a typed workflow is doing and what it waits for, as fields that a program can read
// (docs/workflow-protocol.md). Pure.

import {
  activityOf,
  isFailing,
  nextTryOf,
  rowError,
} from '../../../../engine/descriptions/index.ts';
import {
  awaitsReplay,
  CALLBACK_ROW,
  isFollowedQuietly,
  isRunning,
  isStep,
  isTimer,
  nextCompensation,
  pendingSignals,
  plannerOf,
  standaloneCompensations,
  timerEndMs,
} from '../../../../engine/patterns/index.ts';
import {
  type BranchOp,
  concurrencyKeyOf,
  isQueued,
  nameOfTransaction,
  SIGNAL_NUMBER_SEPARATOR,
  stepNameOf,
  type Transaction,
} from '../../../../engine/transaction/index.ts';

const PENDING_MAX = 100;

const KINDS: Partial<Record<BranchOp, string>> = {
  resume: 'worker',
  action: 'step',
  compensate: 'compensation',
  rollback: 'compensation',
  sleep: 'sleep',
  wait: 'signal',
  child: 'child',
  join: 'child',
};

interface Pending {
  readonly kind: string;
  readonly name: string;
  readonly gid?: string | undefined;
  readonly until_ms?: number | undefined;
  readonly attempts?: number | undefined;
  readonly error?: string | undefined;
}

/** For a workflow that has not ended. */
export function activityView(transaction: Transaction): {
  readonly activity: string;
  readonly pending: readonly Pending[];
} {
  const { status, lineage, updateTimeMs } = transaction.state;
  if (plannerOf(transaction) !== undefined) return { activity: 'queued', pending: [] };
  if (status === 'prepared' && isQueued(transaction)) {
    const key = { kind: 'concurrency_key', name: concurrencyKeyOf(transaction) ?? '' };
    return { activity: 'queued', pending: [key] };
  }
  const { activity = 'rolling_back', waitingOn } = activityOf(transaction, updateTimeMs);
  const pending = pendingRows(transaction)
    .slice(0, PENDING_MAX)
    .flatMap((row) => rowView(transaction, row) ?? []);
  if (waitingOn !== 'parent' || lineage?.parent === undefined) return { activity, pending };
  const { gid, branchId } = lineage.parent;
  return { activity, pending: [{ kind: 'parent', name: stepNameOf(branchId), gid }, ...pending] };
}

function pendingRows(transaction: Transaction): readonly number[] {
  const { definition, state } = transaction;
  const awaitsWorker = isFailing(transaction, CALLBACK_ROW) || awaitsReplay(transaction);
  const arrived = new Set(pendingSignals(transaction).map(({ name }) => name));
  const open = definition.branches.flatMap(({ op, branchId }, row) => {
    if (state.branches[row]?.status !== 'prepared') return [];
    if (op === 'join') return state.status === 'submitted' ? [row] : [];
    const isAwaited = isStep(op) || (isTimer(op) && !arrived.has(branchId));
    return isAwaited && isRunning(state) ? [row] : [];
  });
  const compensations =
    state.status === 'prepared'
      ? (['compensate', 'rollback'] as const).flatMap((op) =>
          standaloneCompensations(transaction, op),
        )
      : [nextCompensation(transaction) ?? []].flat();
  return [...new Set([...(awaitsWorker ? [CALLBACK_ROW] : []), ...compensations, ...open])];
}

function rowView({ definition, state }: Transaction, row: number): Pending | undefined {
  const [branch, progress] = [definition.branches[row], state.branches[row]];
  const kind = branch && KINDS[branch.op];
  if (branch === undefined || progress === undefined || kind === undefined) return undefined;
  const [name = ''] = stepNameOf(branch.branchId).split(SIGNAL_NUMBER_SEPARATOR, 1);
  if (kind === 'child') return { kind, name, gid: progress.details?.child };
  if (isTimer(branch.op)) return { kind, name, until_ms: timerEndMs(progress) };
  if (isFollowedQuietly(progress)) return { kind: 'provider', name };
  if (progress.details?.paused !== undefined)
    return { kind, name, attempts: progress.attemptCount };
  // The callback's row also counts the runs that have succeeded.
  const isWorker = row === CALLBACK_ROW;
  return {
    kind,
    name: isWorker ? (nameOfTransaction(definition) ?? '') : name,
    until_ms: nextTryOf(progress),
    attempts: isWorker ? progress.unknownCount + progress.ongoingCount : progress.attemptCount,
    error: rowError(branch, progress),
  };
}
