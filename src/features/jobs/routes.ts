// Starts, shows and stops jobs. A job is an operator's bulk action on the transactions that match a
// filter: retry, abort, force-stop, or release from the post-restore quarantine. The node that
// receives the request counts the transactions, and the leader does the work.

import { randomBytes } from 'node:crypto';
import type { CheckedInputOf, ResponseOf } from '../../contract/index.ts';
import { storedStatusesOf } from '../../engine/descriptions/index.ts';
import type { ReadableState, RestorePoint } from '../../engine/state/index.ts';
import { isFinal } from '../../engine/transaction/index.ts';
import { ApiError, type Call, type Handlers } from '../../server/admin/call.ts';
import { checkedFilter } from '../../server/admin/filters.ts';
import { Previews, previewKey } from '../../server/admin/previews.ts';
import { repairContextOf } from '../../server/admin/repairs.ts';
import { requestSlice } from '../../server/http/pacing.ts';
import {
  ENDED_JOBS,
  JOB_FAILURES,
  type Job,
  type JobSpec,
  jobOf,
  RUNNING_JOBS,
  startJob,
  stopJob,
} from './commands.ts';
import { JOB_MEMBERS_MAX, type JobMembers } from './members.ts';
import type { JobWork } from './plan.ts';
import { type JobPreview, previewJob } from './preview.ts';
import { checkRelease, limitToRestored, releaseWarning } from './release.ts';

const PAST_PARTICIPLES = {
  retry: 'retried',
  abort: 'rolled back',
  'force-stop': 'force-stopped',
  release: 'released',
  restart: 'restarted',
};

/** Each preview may have a megabyte, and is cached under its hash and under its request. */
const PREVIEWS_MAX = 32;

export const jobHandlers = (previews = new Previews<JobPreview>(PREVIEWS_MAX)) =>
  ({
    'POST /v1/jobs': (input, call) => start(input, call, previews),

    'GET /v1/jobs': (_input, call) =>
      call.read((state) => ({
        jobs: [...RUNNING_JOBS.all(state), ...ENDED_JOBS.all(state)]
          .sort((a, b) => b.index - a.index)
          .map(jobView),
      })),

    'GET /v1/jobs/{id}': ({ id }, call) => call.read((state) => jobView(find(state, id))),

    'GET /v1/jobs/{id}/failures': ({ id, from, limit }, call) =>
      call.read(async (state) => {
        const { lastFailure } = find(state, id);
        const failures: { gid: string; message: string }[] = [];
        const timeSlice = requestSlice();
        let next = JOB_FAILURES.get(state, from ?? lastFailure);
        if (next !== undefined && next.jobId !== id) {
          throw new ApiError(
            'BAD_REQUEST',
            `from must be the "next" of a page of this job, got ${next.seq}`,
          );
        }
        while (next !== undefined && failures.length < limit) {
          failures.push({ gid: next.gid, message: next.message });
          await timeSlice.yieldIfOver();
          next = JOB_FAILURES.get(call.replica.admin.state, next.previous);
        }
        return { failures, next: next?.seq ?? null };
      }),

    'POST /v1/jobs/{id}/stop': async ({ id, reason, dryRun }, call) => {
      if (dryRun) return call.read((state) => ({ job: jobView(find(state, id)), index: null }));
      const { result, index } = await call.propose(stopJob, { id }, reason);
      return { job: jobView(result), index };
    },
  }) satisfies Partial<Handlers>;

async function start(
  input: CheckedInputOf<'POST /v1/jobs'>,
  call: Call,
  previews: Previews<JobPreview>,
): Promise<ResponseOf<'POST /v1/jobs'>> {
  const {
    action,
    all,
    id = randomBytes(5).toString('hex'),
    ratePerSecond,
    countMax = null,
    notUndoneMax,
    planHash,
    reason,
    dryRun,
    oldClusterStoppedMs,
    includeWaiting,
    rollBackParent,
    allOrNothing,
    now,
    despiteCleanup,
    ...rawFilter
  } = input;
  if (action === 'restart') checkRestartFilter(rawFilter);
  else checkFilter(rawFilter, all);
  if (despiteCleanup === true && action !== 'restart')
    throw new ApiError('BAD_REQUEST', 'despiteCleanup is only for the action restart');
  checkAbortOptions(action, { allOrNothing, now });
  const restored = await checkRelease({ action, oldClusterStoppedMs, includeWaiting }, call);
  const repair = {
    action,
    release: restored?.options,
    rollBackParent,
    allOrNothing,
    now,
    despiteCleanup,
  };
  const filter = await resolveFilter(action, rawFilter, call);
  const scope = restored === undefined ? filter : limitToRestored(filter, restored.origin);
  const preview = await previewOf({ id, ...repair, filter: scope }, call);
  const { count, notUndoneCount, refusals, samples, newestMs, hash } = preview;
  const agreed = { countMax, notUndoneMax: notUndoneMax ?? notUndoneCount };
  const spec = { id, ...repair, filter, ratePerSecond, ...agreed, total: count, newestMs };
  const report = {
    count,
    notUndoneCount,
    summary: summaryOf(spec, preview, restored?.origin),
    refusals,
    samples,
    planHash: hash,
  };
  const key = previewKey(call.actor, { ...repair, filter });
  if (dryRun) {
    for (const name of action === 'retry' ? [] : [key, hash]) previews.set(name, preview);
    return { ...report, job: null, index: null };
  }
  // A job is limited to the transactions of its preview. That is not needed for a retry, which is
  // harmless, nor for a repeated start, which returns the existing job.
  const isLimitedToPreview =
    action !== 'retry' && jobOf(call.replica.admin.state, id) === undefined;
  const seen = planHash === hash ? preview : previews.get(planHash ?? key);
  const members = isLimitedToPreview
    ? previewedMembers({ seen, preview, planHash, filter })
    : undefined;
  const { result } = await call.propose(startJob, { ...spec, members }, reason);
  previews.delete(key);
  return { ...report, job: jobView(result), index: result.index };
}

function checkAbortOptions(
  action: JobSpec['action'],
  options: Pick<JobSpec, 'allOrNothing' | 'now'>,
): void {
  const [given] = Object.entries(options).find(([, value]) => value === true) ?? [];
  if (given !== undefined && action !== 'abort')
    throw new ApiError('BAD_REQUEST', `${given} is only for the action abort`);
}

/** Checks that the action supports the filter, and names its target. */
async function resolveFilter(
  action: JobSpec['action'],
  rawFilter: JobSpec['filter'],
  call: Call,
): Promise<JobSpec['filter']> {
  const filter = await checkedFilter(rawFilter, call);
  // Reject a target with a path. `target` matches a whole service, but the operator may expect
  // transactions on other paths to be spared, and these actions are irreversible.
  if (action !== 'retry' && /[^:/]\/.|[?#]/.test(rawFilter.target ?? '')) {
    throw new ApiError(
      'BAD_REQUEST',
      `target must have no path, because the job would ${action} all that wait for ${filter.target ?? ''}`,
    );
  }
  return filter;
}

interface PreviewComparison {
  /** What the operator was shown, if this node knows it. */
  readonly seen: JobPreview | undefined;
  /** What matches now. */
  readonly preview: JobPreview;
  readonly planHash: string | undefined;
  readonly filter: JobSpec['filter'];
}

/**
 * The transactions that the operator saw in the preview, to which the job is limited. Undefined if
 * they are too many to store. @throws ApiError
 */
function previewedMembers({
  seen,
  preview,
  planHash,
  filter,
}: PreviewComparison): JobMembers | undefined {
  const { members, hash } = seen ?? preview;
  if (
    seen === undefined ? planHash !== undefined : members === undefined && hash !== preview.hash
  ) {
    throw new ApiError(
      'NOT_POSSIBLE',
      "other transactions match than in the dry run, or planHash is not from this job's dry run, so nothing was started; make a new dry run",
    );
  }
  const { statuses, target, errorKind, stuck, attemptsMin, failureKind, failureText } = filter;
  if (
    members === undefined &&
    (statuses ?? target ?? errorKind ?? stuck ?? attemptsMin ?? failureKind ?? failureText) !==
      undefined
  ) {
    throw new ApiError(
      'NOT_POSSIBLE',
      `transactions can come to match this filter, so the job takes at most ${formatCount(JOB_MEMBERS_MAX)}; divide them by createdFromMs and createdToMs`,
    );
  }
  return members;
}

/** Requires a filter, because old failures that the application has settled would run too. */
function checkRestartFilter(filter: JobSpec['filter']): void {
  if (Object.keys(filter).length === 0)
    throw new ApiError('BAD_REQUEST', 'a restart needs a filter, such as a name and a time');
  const other = filter.statuses?.find((status) => !storedStatusesOf(status).includes('failed'));
  if (other !== undefined)
    throw new ApiError('BAD_REQUEST', `only failed workflows can be restarted, got ${other}`);
}

function checkFilter(filter: JobSpec['filter'], all: boolean): void {
  if (!all && Object.keys(filter).length === 0) {
    throw new ApiError(
      'BAD_REQUEST',
      'a job needs a filter, or "all": true for all unfinished transactions',
    );
  }
  if (filter.outcome !== undefined)
    throw new ApiError(
      'BAD_REQUEST',
      'a job changes only unfinished transactions, which have no outcome',
    );
  const final = filter.statuses?.find((status) => storedStatusesOf(status).some(isFinal));
  if (final !== undefined) {
    throw new ApiError(
      'BAD_REQUEST',
      `statuses of a job must be unfinished ones, such as prepared, submitted or aborting, got ${final}`,
    );
  }
}

async function previewOf(
  spec: JobWork & Pick<JobSpec, 'id' | 'filter'>,
  call: Call,
): Promise<JobPreview> {
  const timeSlice = requestSlice();
  const preview = await call.read(() =>
    previewJob(
      () => call.replica.store.reader,
      spec,
      { ...repairContextOf(call), jobId: spec.id },
      timeSlice,
    ),
  );
  if (preview !== undefined) return preview;
  throw new ApiError(
    'NOT_POSSIBLE',
    'there are too many unfinished transactions to count; divide them by createdFromMs and createdToMs',
  );
}

function formatCount(count: number): string {
  return String(count).replace(/\B(?=(\d{3})+$)/g, ',');
}

function summaryOf(
  { action, ratePerSecond }: JobSpec,
  { count, changedCount, refusedCount, notUndoneCount }: JobPreview,
  restorePoint: RestorePoint | undefined,
): string {
  if (count === 0)
    return `No ${action === 'restart' ? 'failed workflow' : 'unfinished transaction'} matches.`;
  const matching =
    count === 1 ? '1 transaction matches' : `${formatCount(count)} transactions match`;
  const sentences = [
    `${matching}, and ${formatCount(changedCount)} will be ${PAST_PARTICIPLES[action]}, in about ${Math.ceil(count / ratePerSecond)} s.`,
  ];
  if (refusedCount > 0) sentences.push(`For ${formatCount(refusedCount)} that is not possible.`);
  if (action === 'restart' && changedCount > 0)
    sentences.push(
      "No step runs until a worker's definition is restartable, which a later deploy can add.",
    );
  if (notUndoneCount > 0)
    sentences.push(
      `In ${formatCount(notUndoneCount)}, something ran or may have run that will NOT be undone.`,
    );
  if (restorePoint !== undefined && changedCount > 0) sentences.push(releaseWarning(restorePoint));
  return sentences.join(' ');
}

function find(state: ReadableState, id: string): Job {
  const job = jobOf(state, id);
  if (job === undefined) throw new ApiError('NO_SUCH_THING', `there is no job ${id}`);
  return job;
}

function jobView(job: Job): ResponseOf<'GET /v1/jobs/{id}'> {
  const { id, action, filter, ratePerSecond, by, reason, status, startedMs, endedMs } = job;
  const { stopped, total, done, skipped, failed } = job;
  const spec = { id, action, ...job.release, filter, ratePerSecond, by, reason };
  return { ...spec, status, startedMs, endedMs, stopped, total, done, skipped, failed };
}
