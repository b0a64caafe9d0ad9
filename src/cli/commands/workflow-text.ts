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
    'restart of': detail.restartOf,
    'restarted as': detail.restartedAs,
    'concurrency key': detail.concurrencyKey,
    run: runOf === undefined ? run : `${run} of ${runOf}`,
    committed: committedText(detail),
  };
}

/** Describes the committed steps, which no rollback compensates. */
function committedText(detail: Detail): string {
  const marked = detail.rows.filter(({ op, committed }) => committed && op !== 'join');
  const isPartial = ({ step }: Row): boolean => step?.state === 'partly_undone';
  const partCount = marked.filter(isPartial).length;
  const last = marked.findLast((row) => !isPartial(row));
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
export function relatedCommands({ awaitedChildren, earlierRuns, runOf, restartedAs }: Detail) {
  const show = (gid: string | undefined) => gid && `txn show ${operand(gid)}`;
  return {
    'See the stuck child': show(awaitedChildren?.find(({ stuckGid }) => stuckGid)?.stuckGid),
    'See the previous run': show(earlierRuns?.[0]?.gid),
    'See the latest run': show(runOf),
    'See how the restart went': show(restartedAs),
  };
}
