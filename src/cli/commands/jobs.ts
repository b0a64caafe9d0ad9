// assent job: bulk repairs. They run in the cluster, so they continue if the CLI exits.

import type { ResponseOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { type Exit, Failure } from '../failure.ts';
import { CHANGE_OPTIONS, text } from '../parameters.ts';
import type { Session } from '../session.ts';
import { durationText, numberText, timeText } from '../text.ts';
import type { Lines, View } from '../view.ts';

type Job = ResponseOf<'GET /v1/jobs/{id}'>;

const args = { id: text('id', 'Job id.') };
const example = 'after-outage';
const POLL_MS = 250;
/** `watch` keeps polling through a cluster outage of up to this multiple of --timeout. */
const OUTAGE_TIMEOUTS = 8;

function countsText({ done, skipped, failed, total }: Job): string {
  return `${numberText(done)} of ${numberText(total)} changed, ${numberText(skipped)} skipped, ${numberText(failed)} failed`;
}

/** Resolves when the job has ended. @throws Failure */
export function watch(startedJob: Job, session: Session): Promise<Job> {
  const { cluster, terminal, globals } = session;
  const { id } = startedJob;
  return session.withProgress(async (progress) => {
    let job = startedJob;
    let outageNote = '';
    let lastResponseMs = terminal.nowMs();
    while (job.status === 'running') {
      progress.update(
        countsText(job) + outageNote,
        (job.done + job.skipped + job.failed) / Math.max(1, job.total),
      );
      await cluster.pause(POLL_MS);
      try {
        job = await cluster.call('GET /v1/jobs/{id}', { id });
        lastResponseMs = terminal.nowMs();
        outageNote = '';
      } catch (error) {
        if (!(error instanceof Failure)) throw error;
        outageNote = '; waiting for the cluster';
        if (
          error.isTransient &&
          terminal.nowMs() - lastResponseMs < OUTAGE_TIMEOUTS * globals.timeout
        )
          continue;
        const hint = `The job continues (${countsText(job)}). Use "assent job watch ${id}" or "assent job stop ${id}".`;
        throw new Failure(error.exit, error.code, error.message, hint);
      }
    }
    return job;
  });
}

export function exitOfJob({ status, failed }: Job): Exit {
  return status === 'stopped' || failed > 0 ? 'partly' : 'ok';
}

export function showOutcome(job: Job, view: View): Lines {
  const { id, status, failed, startedMs, endedMs } = job;
  const took = endedMs === null ? '' : ` after ${durationText(endedMs - startedMs)}`;
  return [
    `Job ${id} is ${view.state(status)}${took}: ${countsText(job)}.`,
    view.next({
      'Follow it': status === 'running' && `job watch ${id}`,
      'See what failed': failed > 0 && `job failures ${id}`,
      'See what is left': status !== 'running' && 'stuck',
    }),
  ];
}

export function jobTable(jobs: readonly Job[], view: View): string[] {
  return view.table(jobs, {
    job: ({ id }) => id,
    action: ({ action }) => action,
    status: ({ status }) => view.state(status),
    total: ({ total }) => total,
    changed: ({ done }) => done,
    skipped: ({ skipped }) => skipped,
    failed: ({ failed }) => failed,
    started: ({ startedMs, by }) => `${view.when(startedMs) ?? ''} by ${by}`,
  });
}

export const JOB_COMMANDS = [
  command({
    name: 'job list',
    summary: 'List running jobs and the last 100 finished ones.',
    prints: ['GET /v1/jobs'],
    run: (_input, { cluster }) => cluster.call('GET /v1/jobs', {}),
    show: ({ jobs }, view) => [
      jobs.length === 0 && 'There are no jobs.',
      jobTable(jobs, view),
      view.next({ 'Show one': jobs[0] && `job show ${jobs[0].id}` }),
    ],
  }),
  command({
    name: 'job show',
    summary: 'Show a job and its progress.',
    example,
    args,
    prints: ['GET /v1/jobs/{id}'],
    run: (input, { cluster }) => cluster.call('GET /v1/jobs/{id}', input),
    show: (job, view) => [
      view.facts({
        action: `${job.action}, at most ${numberText(job.ratePerSecond)} per second`,
        filter:
          Object.entries(job.filter)
            .map(
              ([name, value]) =>
                `${name}=${name.endsWith('Ms') ? timeText(Number(value)) : String(value)}`,
            )
            .join(' ') || 'all that are unfinished',
        started: `${timeText(job.startedMs)} by ${job.by}`,
        reason: job.reason,
        'stopped by':
          job.stopped && [job.stopped.by, job.stopped.reason].filter(Boolean).join(': '),
      }),
      '',
      showOutcome(job, view),
    ],
  }),
  command({
    name: 'job watch',
    summary: 'Watch a job until it finishes.',
    example,
    args,
    prints: ['GET /v1/jobs/{id}'],
    run: async (input, session) =>
      watch(await session.cluster.call('GET /v1/jobs/{id}', input), session),
    show: showOutcome,
    exit: exitOfJob,
  }),
  command({
    name: 'job stop',
    summary: 'Stop a job. Completed changes are not undone.',
    example,
    args,
    options: CHANGE_OPTIONS,
    prints: ['POST /v1/jobs/{id}/stop'],
    run: ({ id, reason, dryRun }, { cluster }) =>
      cluster.call('POST /v1/jobs/{id}/stop', { id, reason, dryRun }, { effect: 'idempotent' }),
    show: ({ job }, view) => showOutcome(job, view),
  }),
  command({
    name: 'job failures',
    summary: 'List the transactions that a job could not change, and why.',
    example,
    args,
    prints: ['GET /v1/jobs/{id}/failures'],
    async run({ id }, { cluster }) {
      let page = await cluster.call('GET /v1/jobs/{id}/failures', { id });
      const failures = [...page.failures];
      while (page.next !== null) {
        page = await cluster.call('GET /v1/jobs/{id}/failures', {
          id,
          from: page.next,
          limit: 1_000,
        });
        failures.push(...page.failures);
      }
      return { ...page, failures };
    },
    show: ({ failures }, view) => [
      failures.length === 0 && 'This job has no recorded failures.',
      view.table(failures, { gid: ({ gid }) => gid, why: ({ message }) => message }),
    ],
  }),
];
