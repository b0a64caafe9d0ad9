// The typed workflows whose timeout or abort has met a pivot.

import type { Cancel } from '../../../base/ports.ts';
import { expireWorkflowProblems } from '../../../engine/admin/index.ts';
import { CLUSTER_ACTOR } from '../../../engine/commands/index.ts';
import { spanText } from '../../../engine/queries/index.ts';
import type { LeaderTask } from '../../../engine/replica/index.ts';
import {
  hasProblemExpired,
  type StateReader,
  WORKFLOW_PROBLEM_RANGE,
  workflowProblemIn,
} from '../../../engine/state/index.ts';
import { type Problem, type ProblemSource, reportOf } from './source.ts';

type Entry = ReturnType<typeof workflowProblemIn>;

const ENTRIES_MAX = 10_000;
const EXPIRY_INTERVAL_MS = 60_000;
const EXPIRY_BATCH_SIZE = 200;

const INCOMPLETE: Problem = {
  kind: 'incomplete',
  severity: 'warning',
  message: 'There are too many such workflows to scan completely.',
};

async function entriesOf(reader: Pick<StateReader, 'range'>): Promise<readonly Entry[]> {
  const pairs = await reader.range({ ...WORKFLOW_PROBLEM_RANGE, limit: ENTRIES_MAX });
  return pairs.map(workflowProblemIn);
}

function problemOf({ gid, cause, sinceMs }: Entry, nowMs: number): Problem {
  const about = { subject: gid, gids: [gid] };
  const ago = `${spanText(Math.max(0, nowMs - sinceMs))} ago`;
  if (cause === 'overdue') {
    const message = `The workflow ${gid} reached its timeout ${ago}, and runs on because a pivot has succeeded or may have.`;
    return { kind: 'workflow_overdue', severity: 'warning', message, ...about };
  }
  const message = `${cause === 'timeout' ? 'A timeout' : 'An abort'} ended the workflow ${gid} after a pivot ${ago}. Complete its remaining steps by hand, and then run "assent txn acknowledge".`;
  return { kind: 'workflow_interrupted', severity: 'problem', message, ...about };
}

export const WORKFLOW_PROBLEMS: ProblemSource = {
  area: 'workflows',
  async check({ store, raft }) {
    const entries = await entriesOf(store.reader);
    const nowMs = raft.logTimeNowMs();
    const problems = entries
      .filter((entry) => !hasProblemExpired(entry, nowMs))
      .toSorted((one, other) => one.sinceMs - other.sinceMs)
      .map((entry) => problemOf(entry, nowMs));
    if (entries.length === ENTRIES_MAX) problems.push(INCOMPLETE);
    return problems.length === 0 ? undefined : reportOf(problems, '');
  },
};

/** Deletes the entries of workflows whose retention has ended. */
export const WORKFLOW_PROBLEM_EXPIRY: LeaderTask = {
  start({ clock, nowMs, admin, reader }) {
    let cancel: Cancel | undefined;
    let isStopped = false;
    const expire = async (): Promise<void> => {
      // The list of problems reports a state that cannot be read.
      const entries = await entriesOf(reader()).catch(() => []);
      const expired = entries.filter((entry) => hasProblemExpired(entry, nowMs()));
      for (let at = 0; at < expired.length && !isStopped; at += EXPIRY_BATCH_SIZE) {
        const gids = expired.slice(at, at + EXPIRY_BATCH_SIZE).map(({ gid }) => gid);
        await admin.propose(expireWorkflowProblems, { gids }, { actor: CLUSTER_ACTOR });
      }
    };
    const schedule = (): void => {
      if (!isStopped) cancel = clock.after(EXPIRY_INTERVAL_MS, () => void expire().then(schedule));
    };
    schedule();
    return {
      stop() {
        isStopped = true;
        cancel?.();
      },
    };
  },
};
