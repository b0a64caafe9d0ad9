// The assent txn commands that repair one step, one transaction, or many through a job.

import type { InputOf, ResponseOf } from '../../contract/index.ts';
import { PARKED_CALL_WARNING } from '../../shared/responses/receipts.ts';
import { command } from '../definition.ts';
import { type Exit, Failure, usageFailure } from '../failure.ts';
import { readTextFile } from '../input-files.ts';
import {
  CHANGE_OPTIONS,
  choice,
  flag,
  integer,
  list,
  optional,
  orElse,
  REASON,
  text,
  timestamp,
  type Values,
} from '../parameters.ts';
import type { Session } from '../session.ts';
import { numberText, operand, timeText } from '../text.ts';
import type { Lines, View } from '../view.ts';
import { FILTER_OPTIONS, filterOf, GID, hasFilter } from './filter.ts';
import { exitOfJob, showOutcome, watch } from './jobs.ts';
import { checkReplacement, PAYLOAD_OPTIONS, payloadOf } from './payloads.ts';

type Action = 'retry' | 'abort' | 'force-stop';
type RepairResponse = ResponseOf<'POST /v1/transactions/{gid}/retry'>;
type JobResponse = ResponseOf<'POST /v1/jobs'>;

/** A node counts all matches before it responds. For 100,000, a busy one takes over a minute. */
const COUNT_TIMEOUT_MS = 600_000;

const ROLL_BACK_PARENT = flag(
  'Allow this for a child workflow, although it can roll back its ancestors.',
);

const ALL_OR_NOTHING = flag(
  'Drop the abort of a typed workflow if a pivot has succeeded, or does so later.',
);

const NOW = flag('End a typed workflow at once, even if that skips the steps after a pivot.');

const JOB_OPTIONS = {
  rate: orElse('500', integer('Transactions per second.', 1, 10_000)),
  jobId: optional(
    text('id', 'Job id. It is an idempotency key: no second job starts with the same id.'),
  ),
  noWait: flag('Start the job without waiting for it to finish.'),
};
const BULK_OPTIONS = { ...FILTER_OPTIONS, ...JOB_OPTIONS, ...CHANGE_OPTIONS };
const OPTIONS = { ...BULK_OPTIONS, all: flag('Select all unfinished transactions.') };

/** The transaction may have changed since the preview, so the actual effect is printed again. */
function showRepaired(
  { gid, summary, warnings, index, changed, family, successor = gid }: RepairResponse,
  view: View,
): Lines {
  return [
    index === null && changed && view.colors.bold('This would happen:'),
    view.wrapped(index !== null && changed ? `${view.colors.green('Done.')} ${summary}` : summary),
    index === null &&
      view.section(
        view.table(family?.members ?? [], {
          relative: (one) => one.gid,
          relation: (one) => one.relation,
          effect: (one) => one.effect,
        }),
      ),
    warnings.map((warning) => view.wrapped(warning, view.colors.yellow('Warning: '))),
    view.next({ 'Follow it': index !== null && `txn show ${operand(successor)}` }),
  ];
}

/**
 * Previews the repair, asks for confirmation, and sends it with the preview's `planHash`, so that
 * it is refused if the transaction has changed. With --yes no preview is requested: the node checks
 * the request against the user's last --dry-run, which a new preview would replace.
 */
async function withConfirmation(
  session: Session,
  { yes, dryRun }: Pick<Values<typeof CHANGE_OPTIONS>, 'yes' | 'dryRun'>,
  send: (binding: { dryRun: boolean; planHash?: string | undefined }) => Promise<RepairResponse>,
): Promise<RepairResponse> {
  if (yes || dryRun) return send({ dryRun });
  const preview = await send({ dryRun: true });
  await session.confirm(preview, showRepaired);
  const done = await send({ dryRun: false, planHash: preview.planHash });
  // A warning that the user has just confirmed is not repeated.
  if (session.globals.json) return done;
  return { ...done, warnings: done.warnings.filter((one) => !preview.warnings.includes(one)) };
}

/** A retry is harmless, and needs no confirmation, unless it sends a parked call again. */
async function retryOne(
  session: Session,
  { yes, dryRun }: Pick<Values<typeof CHANGE_OPTIONS>, 'yes' | 'dryRun'>,
  send: (dryRun: boolean) => Promise<RepairResponse>,
): Promise<RepairResponse> {
  if (yes || dryRun) return send(dryRun);
  const preview = await send(true);
  if (preview.warnings.includes(PARKED_CALL_WARNING)) await session.confirm(preview, showRepaired);
  return send(false);
}

function showStarted(
  { summary, samples, refusals = [], count, job }: JobResponse,
  view: View,
): Lines {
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
    view.section(
      view.table(refusals, {
        'not changed': (refusal) => refusal.count,
        because: ({ message }) => message,
        'such as': ({ sampleGids }) => sampleGids[0],
      }),
    ),
  ];
}

/** Fails if the id is in use: the node would return that job, as if the preview had started it. */
async function requireUnusedJobId(id: string, { cluster }: Session): Promise<void> {
  const { jobs } = await cluster.call('GET /v1/jobs', {});
  const job = jobs.find((one) => one.id === id);
  if (job === undefined) return;
  throw new Failure(
    'notPossible',
    'NOT_POSSIBLE',
    `nothing was started, because ${job.by} started a job ${id} at ${timeText(job.startedMs)}`,
    `"assent job watch ${id}" shows its result. A new job needs another --job-id.`,
  );
}

async function runBulkRepair(
  work: Pick<
    InputOf<'POST /v1/jobs'>,
    | 'action'
    | 'oldClusterStoppedMs'
    | 'includeWaiting'
    | 'rollBackParent'
    | 'allOrNothing'
    | 'now'
    | 'despiteCleanup'
  >,
  input: Values<typeof OPTIONS>,
  session: Session,
): Promise<JobResponse> {
  const { action } = work;
  const { cluster } = session;
  const { all, rate: ratePerSecond, reason, jobId: id = crypto.randomUUID().slice(0, 8) } = input;
  if (input.jobId !== undefined) await requireUnusedJobId(id, session);
  // An irreversible job changes only the transactions that its preview counted.
  const isIrreversible = action !== 'retry';
  const filter = await filterOf(
    isIrreversible ? { ...input, olderThan: input.olderThan ?? 0 } : input,
    session,
  );
  const jobRequest = { ...work, ...filter, all, id, ratePerSecond, reason };
  const preview = await cluster.call(
    'POST /v1/jobs',
    { ...jobRequest, dryRun: true },
    { extraTimeoutMs: COUNT_TIMEOUT_MS },
  );
  if (input.dryRun || preview.count === 0) return preview;
  await session.confirm(preview, showStarted);
  const started = await cluster
    .call(
      'POST /v1/jobs',
      {
        ...jobRequest,
        countMax: isIrreversible ? preview.count : undefined,
        notUndoneMax: preview.notUndoneCount,
        planHash: preview.planHash,
      },
      { effect: 'idempotent', extraTimeoutMs: COUNT_TIMEOUT_MS },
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
  session.note(`Job ${id} started. It continues if you press Ctrl-C.`);
  return { ...started, job: await watch(started.job, session) };
}

function checkSelection(
  action: Action | 'release',
  input: Values<typeof OPTIONS> & { readonly gid: string | undefined },
): void {
  if ([input.gid !== undefined, hasFilter(input), input.all].filter(Boolean).length === 1) return;
  throw usageFailure(
    `give either a gid, or a filter such as ${action === 'release' ? '--name' : '--stuck'}, or --all`,
    `See "assent txn ${action} --help".`,
  );
}

function showEither(result: JobResponse | RepairResponse, view: View): Lines {
  return 'job' in result ? showStarted(result, view) : showRepaired(result, view);
}

function exitOfEither(result: JobResponse | RepairResponse): Exit {
  return 'job' in result && result.job !== null ? exitOfJob(result.job) : 'ok';
}

function repairCommand(action: Action, summary: string, example: string) {
  const endpoint = `POST /v1/transactions/{gid}/${action}` as const;
  const familyOptions = { rollBackParent: ROLL_BACK_PARENT, ...OPTIONS };
  const options = {
    retry: OPTIONS,
    abort: { allOrNothing: ALL_OR_NOTHING, now: NOW, ...familyOptions },
    'force-stop': familyOptions,
  };
  return command({
    name: `txn ${action}`,
    summary,
    details: `With a filter instead of a gid, shows the matches, prompts, and starts a job.${action === 'retry' ? '' : ' Requires --reason.'}`,
    example,
    args: { gid: optional(GID) },
    options: options[action],
    prints: [endpoint, 'POST /v1/jobs'],
    run(input, session) {
      const { gid, reason } = input;
      checkSelection(action, input);
      if (action !== 'retry' && reason === undefined && !input.dryRun)
        throw usageFailure('--reason must be given, because this cannot be undone');
      // Only some actions take these flags.
      const allowed = {
        ...('rollBackParent' in input && input.rollBackParent && { rollBackParent: true }),
        ...('allOrNothing' in input && input.allOrNothing && { allOrNothing: true }),
        ...('now' in input && input.now && { now: true }),
      };
      if (gid === undefined) return runBulkRepair({ action, ...allowed }, input, session);
      if (action === 'retry')
        return retryOne(session, input, (dryRun) =>
          session.cluster.call(endpoint, { gid, reason, dryRun }),
        );
      return withConfirmation(session, input, (binding) =>
        session.cluster.call(endpoint, { gid, reason, ...allowed, ...binding }),
      );
    },
    show: showEither,
    exit: exitOfEither,
  });
}

const restart = command({
  name: 'txn restart',
  summary: 'Run a typed workflow that was rolled back again, under a new gid.',
  details:
    'With a filter instead of a gid, shows the matches, prompts, and starts a job. No step runs until the definition of the workflow is restartable.',
  example: '--name booking --newer-than 6h --failure refused --reason "the fee is fixed"',
  args: { gid: optional(GID) },
  options: {
    despiteCleanup: flag(
      'Restart workflows whose cleanup has run, although its work is not redone.',
    ),
    ...BULK_OPTIONS,
    reason: REASON,
  },
  prints: ['POST /v1/transactions/{gid}/restart', 'POST /v1/jobs'],
  run(input, session) {
    const { gid, reason } = input;
    if ((gid !== undefined) === hasFilter(input))
      throw usageFailure(
        'give either a gid, or a filter such as --name',
        'See "assent txn restart --help".',
      );
    const allowed = input.despiteCleanup && { despiteCleanup: true };
    if (gid === undefined)
      return runBulkRepair({ action: 'restart', ...allowed }, { ...input, all: false }, session);
    return withConfirmation(session, input, (binding) =>
      session.cluster.call('POST /v1/transactions/{gid}/restart', {
        gid,
        reason,
        ...allowed,
        ...binding,
      }),
    );
  },
  show: showEither,
  exit: exitOfEither,
});

const STEP = {
  gid: GID,
  branch: text('branch', 'Branch id, such as 01, from "assent txn show".'),
  op: text('op', 'Operation, such as action, compensate, confirm or cancel.'),
};

const edit = command({
  name: 'txn edit',
  summary: 'Change the URL or payload of a pending step.',
  details: 'Requires the admin role, because a new URL receives the payload.',
  example: 'order-7 01 action --url http://bank:8081/v2/debit --reason "the path has moved"',
  args: STEP,
  options: {
    url: optional(text('url', 'New URL.')),
    ...PAYLOAD_OPTIONS,
    force: flag('Replace the payload even if a call with the old one may have taken effect.'),
    ...CHANGE_OPTIONS,
    reason: REASON,
  },
  prints: ['POST /v1/transactions/{gid}/edit-branch'],
  async run(input, session) {
    const { gid, branch: branchId, op, url, payloadFile: path, reason } = input;
    const payloadBase64 = payloadOf(input);
    if ((url ?? payloadBase64) === undefined)
      throw usageFailure('give --url, --payload or --payload-file');
    if (path !== undefined && payloadBase64 !== undefined)
      await checkReplacement(
        { path, base64: payloadBase64 },
        { gid, branchId, op, reason },
        session,
      );
    const edited = {
      gid,
      branchId,
      op,
      url,
      payloadBase64,
      reason,
      force: input.force,
    };
    return await withConfirmation(session, input, (binding) =>
      session.cluster.call('POST /v1/transactions/{gid}/edit-branch', { ...edited, ...binding }),
    );
  },
  show: showRepaired,
});

/** Parses header lines. Errors never quote a line, because it may hold a secret. */
function headersIn(lines: string): [string, string][] {
  return lines.split('\n').flatMap((line, at): [string, string][] => {
    if (line.trim() === '') return [];
    // Requires a value: otherwise a secret such as `sk_live_1:` would be audited as a header name.
    const [, name, value] = /^([\w!#$%&'*+.^`|~-]+)\s*:\s*(\S.*)$/s.exec(line.trim()) ?? [];
    if (name === undefined || value === undefined)
      throw usageFailure(`header line ${at + 1} must be like "Name: value", in UTF-8`);
    return [[name, value]];
  });
}

const editHeaders = command({
  name: 'txn edit-headers',
  summary: 'Change the headers that are stored with a transaction.',
  details: 'Requires the admin role. Headers that are not named stay as they are.',
  example: 'order-7 --headers-file new-key.txt --reason "the key was rotated"',
  args: { gid: GID },
  options: {
    branch: optional(text('branch', "Change this step's own headers.")),
    op: optional(choice('op', "Only this call of a workflow's step.", ['action', 'compensate'])),
    header: optional(
      text('header', 'One "Name: value". It is visible to other users in the process list.'),
    ),
    headersFile: optional(text('file', 'Read one "Name: value" per line from this file.')),
    remove: optional(list(text('name', 'Headers to remove.'))),
    force: flag('Also if a call with an idempotency key may have taken effect.'),
    ...CHANGE_OPTIONS,
    reason: REASON,
  },
  prints: ['POST /v1/transactions/{gid}/edit-headers'],
  run(input, session) {
    const { gid, branch: branchId, header = '', headersFile, remove = [], reason } = input;
    const changes: [string, string | null][] = [
      ...headersIn(header),
      ...headersIn(headersFile === undefined ? '' : readTextFile(headersFile)),
      ...remove.map((name): [string, null] => [name, null]),
    ];
    if (changes.length === 0)
      throw usageFailure('give --header, --remove, or a --headers-file that is not empty');
    const headers = Object.fromEntries(changes);
    if (Object.keys(headers).length < changes.length) throw usageFailure('a header is named twice');
    const edited = { gid, branchId, op: input.op, headers, force: input.force, reason };
    return withConfirmation(session, input, (binding) =>
      session.cluster.call('POST /v1/transactions/{gid}/edit-headers', { ...edited, ...binding }),
    );
  },
  show: showRepaired,
});

const resolve = command({
  name: 'txn resolve',
  summary: 'Record the outcome of a step without calling it.',
  example: 'order-7 01 action --reason "booked by hand"',
  args: STEP,
  options: {
    response: optional(
      text(
        'json',
        'The response of the step, if other calls or a workflow use it. It can require the admin role.',
      ),
    ),
    outcome: optional(
      choice(
        'outcome',
        'Required for a pivot, and for a step with an idempotency key. Otherwise the default is succeeded.',
        ['succeeded', 'refused', 'not-done'],
      ),
    ),
    rollBackParent: ROLL_BACK_PARENT,
    ...CHANGE_OPTIONS,
    reason: REASON,
  },
  prints: ['POST /v1/transactions/{gid}/resolve-branch'],
  run(input, session) {
    const { gid, branch: branchId, op, response, outcome, reason } = input;
    return withConfirmation(session, input, (binding) =>
      session.cluster.call('POST /v1/transactions/{gid}/resolve-branch', {
        gid,
        branchId,
        op,
        response,
        outcome,
        reason,
        rollBackParent: input.rollBackParent || undefined,
        ...binding,
      }),
    );
  },
  show: showRepaired,
});

const addBranch = command({
  name: 'txn add-branch',
  summary: 'Add a lost branch to a TCC or XA transaction that is on hold after a restore.',
  example:
    'order-7 02 --confirm http://bank:8081/confirm --cancel http://bank:8081/cancel --reason "lost by the restore"',
  args: { gid: GID, branch: text('branch', 'Branch id, as in the barrier table of its service.') },
  options: {
    confirm: optional(text('url', 'Confirm URL, for TCC.')),
    cancel: optional(text('url', 'Cancel URL, for TCC.')),
    url: optional(text('url', 'Branch URL, for XA.')),
    ...PAYLOAD_OPTIONS,
    ...CHANGE_OPTIONS,
    reason: REASON,
  },
  prints: ['POST /v1/transactions/{gid}/add-branch'],
  run(input, session) {
    const { gid, branch: branchId, confirm, cancel, url, reason } = input;
    const lost = { gid, branchId, confirm, cancel, url, payloadBase64: payloadOf(input), reason };
    return withConfirmation(session, input, (binding) =>
      session.cluster.call('POST /v1/transactions/{gid}/add-branch', { ...lost, ...binding }),
    );
  },
  show: showRepaired,
});

const reverse = command({
  name: 'txn reverse',
  summary: 'Reverse a decision that a disaster recovery kept, but Raft may not have committed.',
  example: 'order-7 --reason "the bank has confirmed it"',
  args: { gid: GID },
  options: { ...CHANGE_OPTIONS, reason: REASON },
  prints: ['POST /v1/transactions/{gid}/reverse'],
  run: ({ gid, reason, ...input }, session) =>
    withConfirmation(session, input, (binding) =>
      session.cluster.call('POST /v1/transactions/{gid}/reverse', { gid, reason, ...binding }),
    ),
  show: showRepaired,
});

const release = command({
  name: 'txn release',
  summary: 'Release a transaction that is on hold after a restore, so that it resumes.',
  details:
    'With a filter instead of a gid, shows the matches, prompts, and starts a job. It releases only workflows that were asleep.',
  example: 'order-7',
  args: { gid: optional(GID) },
  options: {
    oldClusterStopped: optional(
      timestamp('With a filter: the old cluster did nothing after this time. Default: now.'),
    ),
    includeWaiting: flag('With a filter: also release workflows that wait for a signal.'),
    ...OPTIONS,
  },
  prints: ['POST /v1/transactions/{gid}/release', 'POST /v1/jobs'],
  run(input, session): Promise<JobResponse | RepairResponse> {
    const { gid, reason, oldClusterStopped: oldClusterStoppedMs, includeWaiting } = input;
    checkSelection('release', input);
    if (gid === undefined)
      return runBulkRepair(
        { action: 'release', oldClusterStoppedMs, includeWaiting },
        input,
        session,
      );
    if (oldClusterStoppedMs !== undefined || includeWaiting)
      throw usageFailure('--old-cluster-stopped and --include-waiting need a filter, or --all');
    return withConfirmation(session, input, (binding) =>
      session.cluster.call('POST /v1/transactions/{gid}/release', { gid, reason, ...binding }),
    );
  },
  show: showEither,
  exit: exitOfEither,
});

export const REPAIR_COMMANDS = [
  repairCommand(
    'retry',
    'Retry a transaction now, even if it is parked, as after its retry limit.',
    '--target http://bank:8081 --job-id after-outage',
  ),
  repairCommand(
    'abort',
    'Roll back a transaction, compensating what may have run.',
    'order-8 --reason "the customer has cancelled"',
  ),
  repairCommand(
    'force-stop',
    'Mark a transaction as failed, without compensating anything.',
    'order-9 --reason "refunded by hand"',
  ),
  restart,
  edit,
  editHeaders,
  resolve,
  addBranch,
  reverse,
  release,
];
