// Jobs: one operator repair, such as a retry or an abort, applied to all transactions
// that match a filter. The leader finds them (jobs/runner.ts), and these admin commands change
// them.
//
// Invariants
//   J1. A job visits the transactions in the order of creation time and gid, which never change.
//   J2. One command changes some transactions, the counters and the cursor. It takes effect only if
//       it begins at the cursor. So no transaction is touched twice, whichever leaders propose such
//       commands, and however late these arrive.
//   J3. A transaction is changed only if it matches at that moment, and was created before the job.
//   J4. A command ends early when it has written too many bytes.
//   J5. Before the job gets to a saga, the saga can reach a step without a compensation, which an
//       abort cannot undo. A job aborts no more such sagas than its operator was warned of.
//   J6. A job that was started with `members`, the transactions that the operator saw in its
//       preview, changes no others.

import {
  adminCommand,
  BULK_COMMAND_BYTES_MAX,
  saveRepaired,
  stateBytesOf,
} from '../../engine/admin/index.ts';
import {
  type AdminOutcome,
  branchesText,
  impossible,
  permissionDenial,
  reject,
} from '../../engine/commands/index.ts';
import { matches, type TransactionFilter } from '../../engine/descriptions/index.ts';
import { type AdminContext, load } from '../../engine/execution/index.ts';
import {
  Catalog,
  Journal,
  positionAfter,
  type ReadableState,
  restorePointOf,
} from '../../engine/state/index.ts';
import type { Transaction } from '../../engine/transaction/index.ts';
import { JOB_MEMBERS, type JobMembers, membershipOf } from './members.ts';
import { filterFor, type JobWork, planJob } from './plan.ts';

export interface JobSpec extends JobWork {
  readonly id: string;
  readonly filter: TransactionFilter;
  readonly ratePerSecond: number;
  /** The number of matches before the start. `newestMs` is the creation time of the newest. */
  readonly total: number;
  readonly newestMs: number;
  /** The job changes at most this many transactions. */
  readonly countMax: number | null;
  /** In at most this many transactions, an abort may leave work that is not undone (J5). */
  readonly notUndoneMax: number;
}

/** An operator's bulk repair of the transactions that match a filter, with its progress. */
export interface Job extends JobSpec {
  /**
   * The Raft index of the entry that started the job. It tells jobs apart, because an id can be
   * reused once its job has been evicted from `ENDED_JOBS`.
   */
  readonly index: number;
  readonly by: string;
  readonly reason: string;
  readonly status: 'running' | 'done' | 'stopped';
  readonly startedMs: number;
  readonly endedMs: number | null;
  readonly stopped: { readonly by: string; readonly reason: string } | null;
  readonly cursor: string;
  readonly done: number;
  /** How many of the changed transactions count towards `notUndoneMax`. */
  readonly notUndone: number;
  readonly skipped: number;
  readonly failed: number;
  /** The job's newest record in `JOB_FAILURES`, or 0. */
  readonly lastFailure: number;
}

interface JobFailure {
  readonly seq: number;
  readonly jobId: string;
  readonly gid: string;
  readonly message: string;
  /** The record of the same job before this one, or 0. */
  readonly previous: number;
}

interface JobStep extends Pick<Job, 'id' | 'index'> {
  readonly from: string;
  /** The transactions that matched between the two cursors, in order. */
  readonly gids: readonly string[];
  /** The next cursor, or null at the end. */
  readonly to: string | null;
}

export const RUNNING_JOBS = new Catalog<Job>('running-jobs', 4);
export const ENDED_JOBS = new Catalog<Job>('ended-jobs', 100);
export const JOB_FAILURES = new Journal<JobFailure>('job-failures', 100_000);

export function jobOf(state: ReadableState, id: string): Job | undefined {
  return RUNNING_JOBS.get(state, id) ?? ENDED_JOBS.get(state, id);
}

/** Returns the job's filter, narrowed to transactions that were created before the job (J3). */
export function scopeOf({ action, filter, newestMs, startedMs }: Job): TransactionFilter {
  const createdToMs = Math.min(filter.createdToMs ?? newestMs, newestMs, Math.floor(startedMs) - 1);
  return { ...filterFor(action, filter), createdToMs };
}

export const startJob = adminCommand({
  name: 'startJob',
  needs: 'txn:operate',
  run(
    context: AdminContext,
    { members, ...spec }: JobSpec & { readonly members?: JobMembers | undefined },
  ): AdminOutcome<Job> {
    const { state, timeMs, index, actor, reason } = context;
    const { id, action, release, filter, ratePerSecond, total, countMax } = spec;
    // Releases transactions from the post-restore quarantine, so that their calls resume.
    if (action === 'release') {
      const denial = permissionDenial(actor, 'cluster:admin');
      if (denial !== undefined) return reject('FORBIDDEN', denial);
    }
    const known = jobOf(state, id);
    if (known !== undefined) {
      const isSame =
        known.action === action &&
        JSON.stringify([known.filter, known.release]) === JSON.stringify([filter, release]);
      return isSame
        ? { kind: 'done', result: known }
        : impossible(`the id ${id} belongs to a job with another action or filter`);
    }
    if (countMax !== null && total > countMax) {
      return impossible(
        `countMax is ${countMax}, but ${total} transactions match by now; look at them again`,
      );
    }
    const job: Job = {
      ...spec,
      index,
      by: actor.name,
      reason,
      status: 'running',
      startedMs: timeMs,
      endedMs: null,
      stopped: null,
      cursor: '',
      done: 0,
      notUndone: 0,
      skipped: 0,
      failed: 0,
      lastFailure: 0,
    };
    if (!RUNNING_JOBS.put(state, id, job)) {
      return impossible(
        `at most ${RUNNING_JOBS.countMax} jobs can run at once; wait for one of them, or stop it`,
      );
    }
    if (members !== undefined) JOB_MEMBERS.put(state, id, members);
    const auditEvent = {
      action: 'job.start',
      subject: id,
      after: { action, filter, ratePerSecond, total, ...release },
    };
    return { kind: 'done', result: job, auditEvent };
  },
});

export const stopJob = adminCommand({
  name: 'stopJob',
  needs: 'txn:operate',
  run(context: AdminContext, { id }: { readonly id: string }): AdminOutcome<Job> {
    const job = jobOf(context.state, id);
    if (job === undefined) return reject('NO_SUCH_THING', `there is no job ${id}`);
    if (job.status !== 'running') return { kind: 'done', result: job };
    const stopped = { by: context.actor.name, reason: context.reason };
    return end(context, { ...job, status: 'stopped', stopped }, 'job.stop');
  },
});

/** Returns the number of transactions that it has examined. */
export const advanceJob = adminCommand({
  name: 'advanceJob',
  needs: 'txn:operate',
  run(context: AdminContext, step: JobStep): AdminOutcome<number> {
    let job = RUNNING_JOBS.get(context.state, step.id);
    if (job?.index !== step.index || job.cursor !== step.from) return { kind: 'done', result: 0 };
    if (job.index <= (restorePointOf(context.state)?.index ?? 0)) {
      const reason = 'the cluster was restored, and the job may have been stopped in the old one';
      const stopped = { by: context.actor.name, reason };
      return { ...end(context, { ...job, status: 'stopped', stopped }, 'job.stop'), result: 0 };
    }
    const members = JOB_MEMBERS.get(context.state, job.id);
    let { to } = step;
    let count = 0;
    let bytes = 0;
    for (const gid of step.gids) {
      const stored = load(context, gid);
      if (stored === undefined) continue;
      job = repairOne(context, job, stored, members);
      count += 1;
      bytes += stateBytesOf(stored);
      if (bytes < BULK_COMMAND_BYTES_MAX && !context.table.isBudgetSpent) continue;
      to = positionAfter(stored.state);
      break;
    }
    const total = Math.max(job.total, job.done + job.skipped + job.failed);
    if (to !== null) {
      RUNNING_JOBS.put(context.state, job.id, { ...job, total, cursor: to });
      return { kind: 'done', result: count };
    }
    // The rest count as skipped: they ended, or ceased to match, before the search reached them.
    const skipped = total - job.done - job.failed;
    return {
      ...end(context, { ...job, total, skipped, status: 'done' }, 'job.end'),
      result: count,
    };
  },
});

function repairOne(
  context: AdminContext,
  job: Job,
  stored: Transaction,
  members: JobMembers | undefined,
): Job {
  const { state, timeMs, behindMs } = context;
  const { id: jobId, action, by, reason, countMax } = job;
  const skipped = { ...job, skipped: job.skipped + 1 };
  if (!matches(scopeOf(job), stored, timeMs)) return skipped;
  const plan = planJob(stored, job, { state, timeMs, behindMs, by, reason, jobId });
  const failed = (message: string): Job => {
    const failure = { jobId, gid: stored.state.gid, message, previous: job.lastFailure };
    const { seq } = JOB_FAILURES.append(state, (next) => ({ seq: next, ...failure }));
    return { ...job, failed: job.failed + 1, lastFailure: seq };
  };
  if (plan.kind === 'rejected') return failed(plan.message);
  if (plan.after === stored) return skipped;
  const membership = members && membershipOf(members, stored.state.gid);
  if (membership === 'stranger')
    return failed('it has come to match since the preview; look at it on its own');
  if (job.done === countMax) {
    return failed(`more transactions have come to match than the ${job.done} that were agreed to`);
  }
  const notUndoneBranches = action === 'abort' ? (plan.notUndone ?? []) : [];
  const notUndone = job.notUndone + (notUndoneBranches.length > 0 ? 1 : 0);
  // Ties the `notUndoneMax` allowance to the transactions that the preview warned of: if one of
  // those has ended meanwhile, another must not use its share.
  const isUnwarned =
    notUndoneBranches.length > 0 &&
    membership === 'member' &&
    job.notUndoneMax <= (members?.warnedCount ?? 0);
  if (notUndone > job.notUndoneMax || isUnwarned) {
    return failed(
      `what may have run in ${branchesText(notUndoneBranches)} cannot be undone, and that was agreed to for ${job.notUndoneMax} transactions; look at it, and abort it on its own`,
    );
  }
  // A sleeping workflow that is released from quarantine keeps the due time of its timer, so that
  // the scheduler need not load it now.
  if (action === 'release') context.table.save(stored, plan.after, { opId: context.opId });
  else saveRepaired(context, stored, plan);
  return { ...job, done: job.done + 1, notUndone };
}

function end({ state, timeMs }: AdminContext, last: Job, action: string) {
  const job = { ...last, endedMs: timeMs };
  const { id, total, done, skipped, failed } = job;
  RUNNING_JOBS.delete(state, id);
  JOB_MEMBERS.delete(state, id);
  const oldest = ENDED_JOBS.names(state).at(-ENDED_JOBS.countMax);
  if (oldest !== undefined) ENDED_JOBS.delete(state, oldest);
  ENDED_JOBS.put(state, id, job);
  const auditEvent = { action, subject: id, after: { total, done, skipped, failed } };
  return { kind: 'done', result: job, auditEvent } as const;
}

export const COMMANDS = [startJob, advanceJob, stopJob];
