// Plans the restart of a workflow that was rolled back: its function runs again from the top, with
// the stored input, under a new gid. So barriers and providers see new work.
//
// Invariants
//   RN1. A workflow has at most one successor, and one command creates that and marks the workflow.
//   RN2. From then on the workflow's outcome is not `none`, and requests for its gid go to the
//        successor (execution/typed-workflows/restarts.ts).
//   RN3. Only a worker whose definition is `restartable` runs a successor, because `none` has allowed
//        the application to do the work in another way.

import {
  impossible,
  type Plan,
  type RepairContext,
  type RepairRequest,
  unchanged,
} from '../../commands/index.ts';
import { awaitingCallback, isCancelledByProgram, loaderOf } from '../../execution/index.ts';
import {
  CALLBACK_ROW,
  freshProgress,
  outcomeOf,
  scheduleExtensionsOf,
} from '../../patterns/index.ts';
import { isFromOldCluster, restorePointOf, tombstoneIn } from '../../state/index.ts';
import {
  draftOf,
  nameOfTransaction,
  RESTARTS_MAX,
  restartCountOf,
  restartedAs,
  successorGidOf,
  type Transaction,
  withDetails,
  withRows,
} from '../../transaction/index.ts';

const CLEANUP_RISK =
  'its cleanup has run, and a restart does not repeat what that has undone, such as the local transaction of a start on commit';
const RESTORE_WARNING =
  'It comes from restored data, so the old cluster may have restarted it already. The successor has the same gid and idempotency keys as it would have had there.';
const RETENTION_WARNING =
  'From now on its gid is remembered for retention.gidMs or longer, even if its own gidRetention is shorter.';
/** The gid of an occurrence, and the number of its repeat (features/schedules/repeats.ts). */
const SCHEDULED_RUN = /^([\w.:/-]{1,80}@[\dT:-]+Z)(?:-t0(\d))?$/;

export function planRestart(
  stored: Transaction,
  { despiteCleanup }: RepairRequest,
  context: RepairContext,
): Plan {
  const earlier = restartedAs(stored);
  if (earlier !== undefined) return unchanged(stored, `it was restarted already, as ${earlier}`);
  const gid = successorGidOf(stored.state.gid);
  const problem =
    whyNotRestartable(stored) ?? whyRepeated(stored, context) ?? whyNoSuccessor(gid, context);
  if (problem !== undefined) return impossible(problem);
  const hasCleanedUp = stored.state.branches.some(
    ({ details, isUndoRequired }) => details?.isCleanup === true && isUndoRequired,
  );
  if (hasCleanedUp && despiteCleanup !== true)
    return impossible(
      `${CLEANUP_RISK}. Redo that first, and add --despite-cleanup (despiteCleanup)`,
    );
  const name = nameOfTransaction(stored.definition) ?? '';
  return {
    kind: 'planned',
    after: withDetails(stored, { isRestarted: true }),
    successor: successorOf(stored, gid, context),
    summary: `It runs again from the top as ${gid}, with its input and labels, and without its signals. No step runs until a worker's definition of ${name} is restartable, which a later deploy can add.`,
    warnings: [
      ...(hasCleanedUp ? [`This needs --despite-cleanup, because ${CLEANUP_RISK}.`] : []),
      ...(isFromOldCluster(context.state, stored) ? [RESTORE_WARNING] : []),
      ...(stored.definition.options.extensions?.gidRetentionMs === undefined
        ? []
        : [RETENTION_WARNING]),
    ],
  };
}

function whyNotRestartable(stored: Transaction): string | undefined {
  const { status, lineage } = stored.state;
  if (stored.definition.kind !== 'typedWorkflow') return 'only a typed workflow can be restarted';
  if (lineage?.parent !== undefined) return 'it is a child, so restart the root of its family';
  if (status !== 'failed')
    return `only a workflow whose rollback has ended can be restarted, and its status is ${status}`;
  if (isCancelledByProgram(stored)) return 'its program has cancelled it';
  return outcomeOf(stored) === 'none'
    ? undefined
    : 'some of its steps remain or are in doubt, and a restart would repeat them';
}

function whyNoSuccessor(gid: string, { state }: RepairContext): string | undefined {
  if (restartCountOf(gid) > RESTARTS_MAX)
    return `a workflow can be restarted at most ${RESTARTS_MAX} times`;
  return isTaken(state, gid)
    ? `another transaction has used the gid ${gid}, which its successor would need`
    : undefined;
}

/** A schedule's backfill also runs rolled-back work again, so an occurrence could be paid twice. */
function whyRepeated({ definition }: Transaction, { state }: RepairContext): string | undefined {
  const first = definition.options.extensions?.restartOf ?? definition.gid;
  const [, occurrence, count = '0'] = SCHEDULED_RUN.exec(first) ?? [];
  if (occurrence === undefined) return undefined;
  const repeat = `${occurrence}-t0${Number(count) + 1}`;
  return isTaken(state, repeat)
    ? `a backfill has run its occurrence again, as ${repeat}`
    : undefined;
}

function isTaken(state: RepairContext['state'], gid: string): boolean {
  return (loaderOf(state).loadIfIntact(gid) ?? tombstoneIn(state, gid)) !== undefined;
}

function successorOf(original: Transaction, gid: string, context: RepairContext): Transaction {
  const { timeMs, aheadOfWallMs = 0 } = context;
  const { definition } = original;
  const extensions = { restartOf: definition.gid, ...scheduleExtensionsOf(original) };
  delete extensions.progress;
  delete extensions.plannedBy;
  const { trace, ...untraced } = withRows(
    definition,
    definition.branches.slice(0, CALLBACK_ROW + 1),
    [],
  );
  // The old cluster may have sent the successor's keys at any time after the restore point.
  const originMs = isFromOldCluster(context.state, original)
    ? restorePointOf(context.state)?.timeMs
    : undefined;
  const state = draftOf(original.state);
  Object.assign(state, {
    gid,
    status: 'prepared',
    createTimeMs: timeMs,
    finishTimeMs: undefined,
    rollbackTimeMs: undefined,
    rollbackReason: '',
    intervalMs: definition.baseIntervalMs,
    forced: undefined,
    parked: undefined,
    repairs: undefined,
    lease: undefined,
    lineage: {
      startMs: timeMs - aheadOfWallMs,
      restored: originMs === undefined ? undefined : { originMs, reachedMs: originMs },
    },
    branches: [freshProgress(timeMs, definition.baseIntervalMs)],
  } satisfies Partial<Transaction['state']>);
  const successor = {
    ...untraced,
    // Its calls join the original's trace, whose own span has ended.
    ...(trace && { trace: { context: trace.context, anchor: undefined } }),
    gid,
    options: { ...definition.options, extensions },
  };
  return awaitingCallback({ definition: successor, state }, { timeMs, term: 0 });
}
