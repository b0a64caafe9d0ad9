// Continue-as-new: replaces the branch rows (the recorded steps, timers and signals) of a typed
// workflow by those of its next run. The gid stays. `generation` is the number of the run.
//
// Invariants
//   CN1. The steps of the run that ends become final: a later rollback does not compensate them.
//   CN2. Nothing unfinished is lost. The next run inherits the unconsumed signals, in their order,
//        the cleanups (`flow.onRollback`), the compensations that are due, and the joins (rows that
//        tie a child workflow to its parent).
//   CN3. The steps of each run have their own branch ids, and so their own idempotency keys.

import {
  CALLBACK_ROW,
  freshProgress,
  hasPassedPivot,
  isCompensation,
  isStep,
  pendingSignals,
  type UntakenSignal,
  untakenSignals,
} from '../../patterns/index.ts';
import { gidProblem, INLINE_BYTES_MAX } from '../../state/index.ts';
import {
  type BranchDefinition,
  type BranchProgress,
  branchIdOf,
  type Extensions,
  gidOfRun,
  type Payload,
  SIGNAL_NUMBER_SEPARATOR,
  type SignalCounts,
  type SignalDetails,
  stepNameOf,
  type Transaction,
  withRows,
} from '../../transaction/index.ts';
import type { OperationContext } from '../creation.ts';
import { inheritedFlagsOf } from '../gid-reuse.ts';
import { restoredStartOf } from '../keys.ts';
import type { Event } from './new-steps.ts';
import { consumedSignalsOf, repeatableNameOf } from './signal-slots.ts';

/**
 * The historical copy of a run drops its large payloads beyond this total, so that a small command
 * does not become a large log entry.
 */
const HISTORICAL_BYTES_MAX = 128 * 1024;

const LOST_NAMES_MAX = 20;

type Row = readonly [BranchDefinition, BranchProgress];

/** `ended` is the workflow after the last checkpoint of its run. That version is not saved. */
export function continueAsNew(
  context: OperationContext,
  stored: Transaction | undefined,
  ended: Transaction,
  event: Event<'continue'>,
): Transaction {
  const { table, opId } = context;
  const whole = { definition: table.withPayloads(ended.definition), state: ended.state };
  const record = historicalCopyOfRun(whole, context.timeMs);
  const { gid } = record.definition;
  if (gidProblem(gid) === undefined && table.load(gid) === undefined)
    table.save(undefined, record, { isHistorical: true });
  return table.replace(stored, nextRun(context, whole, event), { opId });
}

function nextRun(
  context: OperationContext,
  ended: Transaction,
  { input, isAllOrNothing }: Event<'continue'>,
): Transaction {
  const { timeMs, aheadOfWallMs = 0 } = context;
  const { definition, state } = ended;
  const generation = (state.lineage?.generation ?? 1) + 1;
  const payloads: Payload[] = input === '' ? [] : [new TextEncoder().encode(input)];
  // `CALLBACK_ROW` is the callback to the workflow's worker. Its payload is the run's input.
  const callback: BranchDefinition[] = definition.branches
    .slice(CALLBACK_ROW, CALLBACK_ROW + 1)
    .map((row) => ({ ...row, payload: input === '' ? undefined : 0 }));
  const inherited = [...inheritedRows(ended, generation), ...unconsumedSignals(ended)];
  const rows = inherited.map(([row]): BranchDefinition => {
    const payload = definition.payloads[row.payload ?? -1];
    return { ...row, payload: payload && payloads.push(payload) - 1 };
  });
  const callbackProgress = {
    ...freshProgress(timeMs, definition.baseIntervalMs),
    retryAtMs: timeMs,
  };
  const continuation = { generation, takenSignals: consumedSignalsOf(ended) };
  const extensions = {
    ...withRulesOfCode(definition.options.extensions, isAllOrNothing),
    continuation,
  };
  return {
    definition: {
      ...withRows(definition, [...callback, ...rows], payloads),
      options: { ...definition.options, extensions },
    },
    state: {
      ...state,
      // Operators' repairs refer to the old run's rows, so only its historical copy keeps them.
      repairs: undefined,
      lease: state.lease && { ...state.lease, untilMs: 0 },
      lineage: {
        ...inheritedFlagsOf(ended, state.gid),
        parent: state.lineage?.parent,
        isOrphan: state.lineage?.isOrphan,
        hasStoppedChild: state.lineage?.hasStoppedChild,
        hasTimedOut: state.lineage?.hasTimedOut,
        // The save of this run decides it.
        pendingCancellation: state.lineage?.pendingCancellation,
        pendingCause: state.lineage?.pendingCause,
        mayFollowLostPivot: state.lineage?.mayFollowLostPivot,
        recheckMs: state.lineage?.recheckMs,
        isPastPivot: hasPassedPivot(state) || undefined,
        ...lostSignalsOf(ended),
        generation,
        startMs: timeMs - aheadOfWallMs,
        restored: restoredStartOf(context.state, ended, state.branches.length),
      },
      branches: [callbackProgress, ...inherited.map(([, progress]) => progress)],
    },
  };
}

/** So a workflow that runs for years gets the rules of today's code, however it began. */
function withRulesOfCode(
  extensions: Extensions = {},
  isAllOrNothing: boolean | undefined,
): Extensions {
  if (isAllOrNothing === undefined) return extensions;
  const others = { ...extensions };
  delete others.isAllOrNothing;
  return { ...others, defaults: '1.0', ...(isAllOrNothing && { isAllOrNothing }) };
}

function lostSignalsOf(ended: Transaction): SignalDetails {
  const lost = untakenSignals(ended, false);
  const counts = (countOf: (signal: UntakenSignal) => number): SignalCounts | undefined => {
    const names = lost.filter((one) => countOf(one) > 0).slice(-LOST_NAMES_MAX);
    return names.length === 0 ? undefined : names.map((one) => [one.name, countOf(one)]);
  };
  return {
    rejectedSignals: counts(({ rejected }) => rejected),
    unreadSignals: counts(({ count, rejected }) => count - rejected),
  };
}

/** The unfinished rows that the next run inherits: joins, cleanups and due compensations (CN2). */
function inheritedRows({ definition, state }: Transaction, generation: number): readonly Row[] {
  return definition.branches.flatMap((row, at): readonly Row[] => {
    const progress = state.branches[at];
    if (progress?.status !== 'prepared') return [];
    const inherited = { ...progress, details: { ...progress.details, isInherited: true as const } };
    if (row.op === 'join') return [[row, { ...inherited, isCommitted: true }]];
    if (progress.details?.isCleanup === true)
      return [[{ ...row, branchId: branchIdOf(stepNameOf(row.branchId), generation) }, inherited]];
    return isCompensation(row.op) && progress.isUndoRequired ? [[row, inherited]] : [];
  });
}

/**
 * The unconsumed signals that the next run inherits (CN2). Those that share a name are numbered
 * (`plan#3`, signal-slots.ts), and the numbers restart at 1.
 */
function unconsumedSignals(ended: Transaction): readonly Row[] {
  const counts = new Map<string, number>();
  return pendingSignals(ended).flatMap(({ name: slot, row: at }): readonly Row[] => {
    const [row, progress] = [ended.definition.branches[at], ended.state.branches[at]];
    if (row === undefined || progress === undefined) return [];
    const name = repeatableNameOf(slot);
    if (name === undefined) return [[row, progress]];
    const count = (counts.get(name) ?? 0) + 1;
    counts.set(name, count);
    return [[{ ...row, branchId: `${name}${SIGNAL_NUMBER_SEPARATOR}${count}` }, progress]];
  });
}

/** The historical copy of a run: a finished transaction, for operators. Nothing depends on it. */
function historicalCopyOfRun({ definition, state }: Transaction, timeMs: number): Transaction {
  const { generation, startMs } = state.lineage ?? {};
  const gid = gidOfRun(definition.gid, generation ?? 1);
  let bytes = 0;
  const payloads = definition.payloads.map((payload) => {
    if (payload.length <= INLINE_BYTES_MAX) return payload;
    bytes += payload.length;
    return bytes <= HISTORICAL_BYTES_MAX ? payload : new Uint8Array();
  });
  const branches = state.branches.map((progress, row) =>
    isStep(definition.branches[row]?.op) && progress.status === 'succeed'
      ? { ...progress, isCommitted: true as const }
      : progress,
  );
  return {
    definition: { ...withRows(definition, definition.branches, payloads), gid },
    state: {
      ...state,
      gid,
      status: 'succeed',
      createTimeMs: state.branches[CALLBACK_ROW]?.createTimeMs ?? state.createTimeMs,
      finishTimeMs: timeMs,
      parked: undefined,
      lease: undefined,
      lineage: { generation, startMs, runOf: definition.gid },
      branches,
    },
  };
}
