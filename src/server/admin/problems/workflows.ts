// The typed workflows whose ending has met a pivot.

import { spanText } from '../../../engine/queries/index.ts';
import {
  type StateReader,
  WORKFLOW_PROBLEM_RANGE,
  workflowProblemIn,
} from '../../../engine/state/index.ts';
import { type Problem, type ProblemSource, reportOf } from './source.ts';

type Entry = ReturnType<typeof workflowProblemIn>;

const ENTRIES_MAX = 10_000;

const INCOMPLETE: Problem = {
  kind: 'incomplete',
  severity: 'warning',
  message: 'There are too many such workflows to scan completely.',
};

async function entriesOf(reader: Pick<StateReader, 'range'>): Promise<readonly Entry[]> {
  const pairs = await reader.range({ ...WORKFLOW_PROBLEM_RANGE, limit: ENTRIES_MAX });
  return pairs.map(workflowProblemIn);
}

/** How long a rollback may wait for a child before it is listed. */
const CHILD_WAIT_MS = 5 * 60_000;
const CHILDREN_LISTED_MAX = 4;

const ENDING_TEXTS: Readonly<
  Record<
    Exclude<Entry['cause'], 'overdue' | 'retrying' | 'aborted' | 'awaited' | 'restore'>,
    string
  >
> = {
  failure: 'A failure of its function or of a child',
  abort: 'An abort',
  parentAbort: 'The abort of an ancestor',
  forceStop: 'A force stop',
  tryCancel: 'A cancellation',
  timeout: 'A timeout',
  exhausted: 'A step without a result',
  parentRollback: 'The rollback of its parent',
};

const DELAY_TEXTS = {
  overdue: 'reached its timeout',
  retrying: 'used up the attempts of a step',
  aborted: 'was aborted',
  awaited: 'was asked by an ancestor to end',
} as const;

function problemOf({ gid, cause, sinceMs }: Entry, nowMs: number): Problem {
  const about = { subject: gid, gids: [gid] };
  const ago = `${spanText(Math.max(0, nowMs - sinceMs))} ago`;
  if (cause === 'overdue' || cause === 'retrying' || cause === 'aborted' || cause === 'awaited') {
    const what = DELAY_TEXTS[cause];
    const message = `The workflow ${gid} ${what} ${ago}, and runs on because a pivot has succeeded or may have.`;
    return { kind: 'workflow_overdue', severity: 'warning', message, ...about };
  }
  const what =
    cause === 'restore'
      ? `The restored workflow ${gid} ended ${ago}, and its rollback could not know of the steps after the backup. Check whether any of those still stand, such as a charge, and undo them by hand`
      : `${ENDING_TEXTS[cause]} ended the workflow ${gid} after a pivot ${ago}. Check whether it or its children have skipped a step that belongs to that pivot, such as a booking. Do any such step by hand`;
  const message = `${what}, and then run "assent txn acknowledge".`;
  return { kind: 'workflow_interrupted', severity: 'problem', message, ...about };
}

/** One entry for each rollback that has waited long. `children` has the oldest first. */
function waitingRollbacks(children: readonly Entry[], nowMs: number): readonly Problem[] {
  const byAncestor = new Map<string, readonly Entry[]>();
  for (const child of children.filter(({ sinceMs }) => nowMs - sinceMs >= CHILD_WAIT_MS)) {
    const gid = child.waitingGid ?? child.gid;
    const others = byAncestor.get(gid) ?? [];
    if (others.length < CHILDREN_LISTED_MAX) byAncestor.set(gid, [...others, child]);
  }
  return Array.from(byAncestor, ([gid, awaited]) => {
    const gids = awaited.map((one) => one.gid);
    const span = spanText(nowMs - (awaited[0]?.sinceMs ?? nowMs));
    const message = `The ending of the workflow ${gid} has waited ${span} for its descendant ${gids[0]}, which runs on because a pivot has succeeded or may have. "assent txn abort --now" ends the wait.`;
    return {
      kind: 'workflow_overdue',
      severity: 'warning',
      message,
      subject: gid,
      gids: [gid, ...gids],
    };
  });
}

export const WORKFLOW_PROBLEMS: ProblemSource = {
  area: 'workflows',
  async check({ store, raft }) {
    const entries = await entriesOf(store.reader);
    const nowMs = raft.logTimeNowMs();
    const current = entries.toSorted((one, other) => one.sinceMs - other.sinceMs);
    const isAwaited = ({ cause }: Entry): boolean => cause === 'awaited';
    const problems = [
      ...current.filter((entry) => !isAwaited(entry)).map((entry) => problemOf(entry, nowMs)),
      ...waitingRollbacks(current.filter(isAwaited), nowMs),
    ];
    if (entries.length === ENTRIES_MAX) problems.push(INCOMPLETE);
    return problems.length === 0 ? undefined : reportOf(problems, '');
  },
};
