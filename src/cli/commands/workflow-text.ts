// What `assent txn show` says about a typed workflow, beyond what other transactions have.
//
// A row records one operation of the workflow, such as a call, a sleep or a child. Continue-as-new
// ends one run of a workflow and starts the next. A commit point (`flow.commit()`) makes the steps
// before it final: they are "committed", and no rollback compensates them.

import type { ResponseOf } from '../../contract/index.ts';
import { numberText, operand } from '../text.ts';
import type { View } from '../view.ts';

type Detail = ResponseOf<'GET /v1/transactions/{gid}'>;
type Row = Detail['rows'][number];

const AWAITED = {
  signal: 'a signal',
  child: 'a child',
  parent: 'its parent',
  key: 'its concurrency key',
  provider: 'its provider',
  pause: 'the end of a pause',
};
/** The status to show for an unfinished row, by its op. */
const OPEN_STATES: Readonly<Record<string, string>> = {
  action: 'running',
  child: 'running',
  sleep: 'sleeping',
  wait: 'waiting',
};

/** A node of the previous release sends no `shownStatus`. */
export function shownStatus(
  summary: Pick<Detail, 'status'> & Partial<Pick<Detail, 'shownStatus'>>,
): string {
  return summary.shownStatus ?? summary.status;
}

export function waitingText({ waitingOn }: Detail): string | undefined {
  return waitingOn && `waiting for ${AWAITED[waitingOn]}`;
}

/** The value is shown only with the payloads. */
export function progressText({ progress, nowMs }: Detail, view: View): string | undefined {
  if (progress === undefined) return undefined;
  const age = `version ${progress.version}, ${view.when(progress.updatedMs, nowMs)}`;
  return progress.data === null ? `${age} (--payloads shows it)` : `${progress.data} (${age})`;
}

export function lineageFacts(detail: Detail) {
  const { parentGid, run, runOf } = detail;
  return {
    parent: parentGid,
    'concurrency key': detail.concurrencyKey,
    run: runOf === undefined ? run : `${run} of ${runOf}`,
    committed: committedText(detail),
  };
}

/**
 * Whether the row is a child that was rolled back only to a commit point of its own. A `join` row
 * links the parent to a child, and is `wanted` once the parent has decided to cancel that child.
 */
function isPartlyCommitted({ op, committed, status, branchId }: Row, { rows }: Detail): boolean {
  if (op !== 'child' || !committed) return false;
  const isCancel = (one: Row) => one.op === 'join' && one.wanted && one.branchId === branchId;
  return status !== 'succeed' || rows.some(isCancel);
}

/** Describes the committed steps, which no rollback compensates. */
function committedText(detail: Detail): string {
  const marked = detail.rows.filter(({ op, committed }) => committed && op !== 'join');
  const partCount = marked.filter((row) => isPartlyCommitted(row, detail)).length;
  const last = marked.findLast((row) => !isPartlyCommitted(row, detail));
  const [count, name] = [marked.length - partCount, last?.stepName ?? last?.branchId];
  return [
    (detail.run ?? 1) > 1 && 'the earlier runs',
    count === 1 && `step ${name}`,
    count > 1 && `${numberText(count)} steps up to ${name}`,
    partCount > 0 && `part of ${numberText(partCount)} ${partCount === 1 ? 'child' : 'children'}`,
  ]
    .filter(Boolean)
    .join(', ');
}

export function rowStatus(row: Row, detail: Detail, view: View): string {
  const { rows, awaitedChildren } = detail;
  const { op, status, awaited, committed, exhausted, attemptCount, childGid } = row;
  const { yellow } = view.colors;
  if (committed && op !== 'join')
    return isPartlyCommitted(row, detail) ? yellow('partly committed') : 'committed';
  if (exhausted && status !== 'succeed') return yellow('exhausted');
  const child = awaitedChildren?.find(({ gid }) => gid === childGid);
  if (status === 'prepared' && child?.stuckGid) return yellow('stuck');
  if (!awaited) return view.state(status);
  const state = rows[0]?.op === 'resume' && attemptCount === 0 ? OPEN_STATES[op] : undefined;
  return state === undefined ? yellow('awaited') : (child?.activity ?? state);
}

export function rowNote(row: Row, nowMs: number, view: View): string {
  const { op, awaited, untilMs, childGid, cleanup, inherited } = row;
  const end = awaited ? view.when(untilMs, nowMs) : null;
  return [
    end && `${op === 'sleep' ? 'ends' : 'times out'} ${end}`,
    childGid,
    cleanup && 'cleanup',
    inherited && 'from an earlier run',
  ]
    .filter(Boolean)
    .join(', ');
}

/** Suggests commands that show related workflows. */
export function relatedCommands({ awaitedChildren, earlierRuns, runOf }: Detail) {
  const show = (gid: string | undefined) => gid && `txn show ${operand(gid)}`;
  return {
    'See the stuck child': show(awaitedChildren?.find(({ stuckGid }) => stuckGid)?.stuckGid),
    'See the previous run': show(earlierRuns?.[0]?.gid),
    'See the latest run': show(runOf),
  };
}
