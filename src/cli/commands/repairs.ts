// The commands of assent txn that change something: one step, one transaction, or many by a job.

import type { AnswerOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { Failure, usageFailure } from '../failure.ts';
import {
  CHANGE_OPTIONS,
  flag,
  integer,
  optional,
  orElse,
  REASON,
  text,
  type Values,
} from '../parameters.ts';
import type { Session } from '../session.ts';
import { numberText, operand, timeText } from '../text.ts';
import type { Lines, View } from '../view.ts';
import { contentOf } from '../wire.ts';
import { FILTER_OPTIONS, filterOf, GID, hasFilter } from './filter.ts';
import { exitOfJob, showOutcome, watch } from './jobs.ts';

type Action = 'retry' | 'abort' | 'force-stop';
type Repaired = AnswerOf<'POST /v1/transactions/{gid}/retry'>;
type Started = AnswerOf<'POST /v1/jobs'>;

/** A node counts all that match before it answers. */
const COUNTING_MS = 60_000;

const OPTIONS = {
  ...FILTER_OPTIONS,
  all: flag('Chooses all unfinished transactions.'),
  rate: orElse('500', integer('How many the job changes in a second.', 1, 10_000)),
  jobId: optional(text('id', 'A name for the job. No second job starts under the same name.')),
  noWait: flag('Starts the job, and does not wait for its end.'),
  ...CHANGE_OPTIONS,
};

/** The transaction may have moved on since a preview, so what was really done is said again. */
function showRepaired({ gid, summary, warnings, index, changed }: Repaired, view: View): Lines {
  return [
    index === null && changed && view.colors.bold('This would happen:'),
    view.wrapped(index !== null && changed ? `${view.colors.green('Done.')} ${summary}` : summary),
    warnings.map((warning) => view.wrapped(warning, view.colors.yellow('Warning: '))),
    view.next({ 'See how it goes on': index !== null && `txn show ${operand(gid)}` }),
  ];
}

/** A person who has just agreed to a warning is not shown it again. */
async function confirmed(
  session: Session,
  send: (dryRun: boolean) => Promise<Repaired>,
): Promise<Repaired> {
  let agreed: readonly string[] = [];
  const done = await session.previewed(send, (preview, view) => {
    agreed = preview.warnings;
    return showRepaired(preview, view);
  });
  if (session.globals.json) return done;
  return { ...done, warnings: done.warnings.filter((one) => !agreed.includes(one)) };
}

function showStarted({ summary, samples, count, job }: Started, view: View): Lines {
  if (job !== null) return showOutcome(job, view);
  return [
    view.wrapped(summary),
    view.section(
      view.table(samples, {
        gid: ({ gid }) => gid,
        type: ({ type }) => type,
        status: ({ status }) => view.state(status),
        'what happens': (sample) =>
          sample.summary === samples[samples.indexOf(sample) - 1]?.summary
            ? 'The same.'
            : sample.summary,
      }),
    ),
    count > samples.length && `and ${numberText(count - samples.length)} more`,
  ];
}

/** A node answers a known id with the old job. That would look as if the preview had been carried out. */
async function refuseTakenId(id: string, { cluster }: Session): Promise<void> {
  const { jobs } = await cluster.call('GET /v1/jobs', {});
  const job = jobs.find((one) => one.id === id);
  if (job === undefined) return;
  throw new Failure(
    'notPossible',
    'NOT_POSSIBLE',
    `nothing was started, because ${job.by} started a job ${id} at ${timeText(job.startedMs)}`,
    `"assent job watch ${id}" shows how that one ends. A new job needs another --job-id.`,
  );
}

async function changeMany(
  action: Action,
  input: Values<typeof OPTIONS>,
  session: Session,
): Promise<Started> {
  const { cluster } = session;
  const { all, rate: ratePerSecond, reason, jobId: id = crypto.randomUUID().slice(0, 8) } = input;
  if (input.jobId !== undefined) await refuseTakenId(id, session);
  // What cannot be taken back is done to none that is newer than the preview, and to no more than this has counted.
  const isFinal = action !== 'retry';
  const filter = await filterOf(
    isFinal ? { ...input, olderThan: input.olderThan ?? 0 } : input,
    session,
  );
  const order = { action, ...filter, all, id, ratePerSecond, reason };
  const preview = await cluster.call(
    'POST /v1/jobs',
    { ...order, dryRun: true },
    { workMs: COUNTING_MS },
  );
  if (input.dryRun || preview.count === 0) return preview;
  await session.confirm(preview, showStarted);
  const started = await cluster
    .call(
      'POST /v1/jobs',
      {
        ...order,
        countMax: isFinal ? preview.count : undefined,
        notUndoneMax: preview.notUndoneCount,
      },
      { effect: 'repeatable', workMs: COUNTING_MS },
    )
    .catch((error: unknown) => {
      if (!(error instanceof Failure) || !['outcomeUnknown', 'interrupted'].includes(error.exit))
        throw error;
      throw new Failure(
        error.exit,
        error.code,
        error.message,
        `"assent job show ${id}" says whether the job has started.`,
      );
    });
  if (input.noWait || started.job === null) return started;
  session.note(`Job ${id} has started. It goes on if you press Ctrl-C.`);
  return { ...started, job: await watch(started.job, session) };
}

function repairing(action: Action, summary: string, example: string) {
  const endpoint = `POST /v1/transactions/{gid}/${action}` as const;
  return command({
    name: `txn ${action}`,
    summary,
    details: `With a filter in the place of the gid, it shows how many match, asks, and starts a job.${action === 'retry' ? '' : ' It needs --reason.'}`,
    example,
    args: { gid: optional(GID) },
    options: OPTIONS,
    prints: [endpoint, 'POST /v1/jobs'],
    run(input, session) {
      const { gid, reason } = input;
      if ([gid !== undefined, hasFilter(input), input.all].filter(Boolean).length !== 1)
        throw usageFailure(
          'give either a gid, or a filter such as --stuck, or --all',
          `See "assent txn ${action} --help".`,
        );
      if (action !== 'retry' && reason === undefined && !input.dryRun)
        throw usageFailure('--reason must be given, because this cannot be taken back');
      if (gid === undefined) return changeMany(action, input, session);
      const send = (dryRun: boolean) => session.cluster.call(endpoint, { gid, reason, dryRun });
      return action === 'retry' ? send(input.dryRun) : confirmed(session, send);
    },
    show: (result, view) =>
      'job' in result ? showStarted(result, view) : showRepaired(result, view),
    exit: (result) => ('job' in result && result.job !== null ? exitOfJob(result.job) : 'ok'),
  });
}

const STEP = {
  gid: GID,
  branch: text('branch', 'Such as 01, as "assent txn show" lists it.'),
  op: text('op', 'Such as action, compensate, confirm or cancel.'),
};

const edit = command({
  name: 'txn edit',
  summary: 'Corrects the URL or the payload of a step that is still to be called.',
  details: 'It needs the role admin, because a new URL gets the payload.',
  example: 'order-7 01 action --url http://bank:8081/v2/debit --reason "the path has moved"',
  args: STEP,
  options: {
    url: optional(text('url', 'The new URL.')),
    payload: optional(
      text('text', 'The new payload. Others on this machine can see it while the command runs.'),
    ),
    payloadFile: optional(text('file', 'A file with the new payload.')),
    ...CHANGE_OPTIONS,
    reason: REASON,
  },
  prints: ['POST /v1/transactions/{gid}/edit-branch'],
  run({ gid, branch: branchId, op, url, payload, payloadFile, reason }, session) {
    if ((url ?? payload ?? payloadFile) === undefined)
      throw usageFailure('give --url, --payload or --payload-file');
    if (payload !== undefined && payloadFile !== undefined)
      throw usageFailure('give --payload or --payload-file, but not both');
    const payloadBase64 =
      payloadFile === undefined
        ? payload && Buffer.from(payload).toString('base64')
        : contentOf(payloadFile).toString('base64');
    return confirmed(session, (dryRun) =>
      session.cluster.call('POST /v1/transactions/{gid}/edit-branch', {
        gid,
        branchId,
        op,
        url,
        payloadBase64,
        reason,
        dryRun,
      }),
    );
  },
  show: showRepaired,
});

const resolve = command({
  name: 'txn resolve',
  summary: 'Marks a step as done, because its work was done in another way.',
  example: 'order-7 01 action --reason "booked by hand"',
  args: STEP,
  options: { ...CHANGE_OPTIONS, reason: REASON },
  prints: ['POST /v1/transactions/{gid}/resolve-branch'],
  run: ({ gid, branch: branchId, op, reason }, session) =>
    confirmed(session, (dryRun) =>
      session.cluster.call('POST /v1/transactions/{gid}/resolve-branch', {
        gid,
        branchId,
        op,
        reason,
        dryRun,
      }),
    ),
  show: showRepaired,
});

export const REPAIR_COMMANDS = [
  repairing(
    'retry',
    'Makes the planned calls of a transaction now, also if it is parked.',
    '--target http://bank:8081 --job-id after-outage',
  ),
  repairing(
    'abort',
    'Rolls a transaction back, and compensates what may have run.',
    'order-8 --reason "the customer has cancelled"',
  ),
  repairing(
    'force-stop',
    'Ends a transaction as failed where it is, and undoes nothing.',
    'order-9 --reason "refunded by hand"',
  ),
  edit,
  resolve,
];
