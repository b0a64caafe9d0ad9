// assent schedule: schedules and their occurrences. A response's `index` is the Raft log index of
// the change, or null after a dry run.

import { randomUUID } from 'node:crypto';
import type { ResponseOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { usageFailure } from '../failure.ts';
import { readJsonObject } from '../input-files.ts';
import {
  CHANGE_OPTIONS,
  choice,
  duration,
  flag,
  integer,
  optional,
  orElse,
  text,
  timestamp,
  type Values,
} from '../parameters.ts';
import type { Session } from '../session.ts';
import { durationText, pluralize, shellQuote, timeText } from '../text.ts';
import type { Lines, View } from '../view.ts';

type Page = ResponseOf<'GET /v1/schedules'>;
type Summary = Page['schedules'][number];
type Schedule = ResponseOf<'GET /v1/schedules/{id}'>;
type Backfill = ResponseOf<'POST /v1/schedules/{id}/backfill'>;

const args = { id: text('id', 'Schedule id.') };
const OVERLAPS = ['skip', 'buffer_one', 'buffer_all', 'cancel_other', 'allow_all'] as const;
const STATES = ['active', 'waiting', 'stalled', 'paused', 'blocked', 'revoked'] as const;
const FILTER = {
  prefix: optional(text('prefix', 'Only ids with this prefix.')),
  state: optional(choice('state', 'Only schedules in this state.', STATES)),
};
const PAGE_SIZE_MAX = 1_000;

function timesText({ cron, timeZone, everyMs, offsetMs }: Summary): string {
  if (cron !== null) return `${cron} in ${timeZone ?? ''}`;
  return `every ${durationText(everyMs ?? 0)}${offsetMs ? ` + ${durationText(offsetMs)}` : ''}`;
}

function showSchedule(schedule: Schedule, view: View): Lines {
  const { id, paused, counts, gaps } = schedule;
  const gap = gaps.at(-1);
  const period = gap && `--from ${timeText(gap.fromMs)} --to ${timeText(gap.untilMs - 1)}`;
  return [
    view.facts({
      id,
      state: view.state(schedule.state),
      problem: schedule.problem,
      paused: paused && `by ${paused.by} at ${timeText(paused.sinceMs)} ${paused.reason}`.trim(),
      times: timesText(schedule),
      'times changed': schedule.timesChangedMs !== null && timeText(schedule.timesChangedMs),
      version: schedule.version > 0 && schedule.version,
      next: schedule.upcoming.map(timeText).join(' '),
      starts: [schedule.type, schedule.name, ...schedule.urls].filter(Boolean).join(' '),
      owner: schedule.owner,
      overlap: schedule.overlap,
      'catch-up window': durationText(schedule.catchupWindowMs),
      running: schedule.runningGid,
      queued: schedule.queued > 0 && schedule.queued,
      'so far': `${counts.started} started, of which ${counts.failed} failed; ${counts.skipped} skipped, ${counts.paused} paused, ${counts.missed} missed, ${counts.inDoubt} in doubt`,
    }),
    view.section(
      view.table(schedule.events, {
        scheduled: ({ scheduledMs }) => timeText(scheduledMs),
        outcome: ({ outcome, status }) => view.state(status ?? outcome),
        count: ({ count }) => count,
        'run or reason': ({ gid, reason }) => gid ?? reason,
      }),
    ),
    view.section(
      view.table(gaps, {
        'no run from': ({ fromMs }) => timeText(fromMs),
        before: ({ untilMs }) => timeText(untilMs),
        note: ({ inDoubt }) => (inDoubt ? 'may have run' : ''),
      }),
    ),
    view.section(
      view.table(schedule.dropped, {
        'dropped run': ({ gid }) => gid,
        scheduled: ({ scheduledMs }) => timeText(scheduledMs),
      }),
    ),
    view.next({
      'Resume it': paused !== null && `schedule resume ${shellQuote(id)}`,
      'Acknowledge what has not run':
        schedule.losses.length > 0 && `schedule acknowledge ${shellQuote(id)}`,
      'Fill the last gap': period && `schedule backfill ${shellQuote(id)} ${period}`,
      'See its runs': counts.started > 0 && `txn list --label ${shellQuote(`schedule=${id}`)}`,
    }),
  ];
}

function showBackfill({ occurrences, index }: Backfill, view: View): Lines {
  const countOf = (wanted: string): number =>
    occurrences.filter(({ state }) => state === wanted).length;
  return [
    view.table(occurrences, {
      scheduled: ({ scheduledMs }) => timeText(scheduledMs),
      // Hide a pending occurrence's gid. A query would not find it yet, which suggests that it will
      // never run.
      gid: ({ gid, state }) => (state === 'pending' ? null : gid),
      state: ({ state }) => state,
    }),
    `${pluralize(countOf('queued'), 'run')} ${index === null ? 'would be ' : ''}queued. Left out: ${countOf('ran')} that ran, ${countOf('in_doubt')} in doubt, ${countOf('pending')} not due yet.`,
    countOf('forgotten') > 0 &&
      `${countOf('forgotten')} more are left out, because the schedule no longer records whether they ran.`,
    countOf('in_doubt') > 0 &&
      'Those in doubt may have run. Check with the services, and then add --include-in-doubt.',
  ];
}

function showDeleted({ schedule, index }: ResponseOf<'POST /v1/schedules/{id}/delete'>): string {
  return `The schedule ${schedule.id} (${timesText(schedule)}) ${index === null ? 'would be' : 'is'} deleted, with the record of its occurrences.`;
}

/** Reads pages until it has `limit` schedules, because a filtered page can be short. */
async function listed(
  { cluster }: Session,
  filter: Values<typeof FILTER>,
  limit: number,
  after?: string,
): Promise<Page> {
  const schedules: Summary[] = [];
  for (let cursor = after; ; ) {
    const size = Math.min(limit - schedules.length, PAGE_SIZE_MAX);
    const page = await cluster.call('GET /v1/schedules', { ...filter, cursor, limit: size });
    schedules.push(...page.schedules);
    if (page.next === null || schedules.length >= limit) return { schedules, next: page.next };
    cursor = page.next;
  }
}

function showList(schedules: readonly Summary[], view: View): Lines {
  return view.table(schedules, {
    id: ({ id }) => id,
    state: ({ state }) => view.state(state),
    next: ({ state, nextMs }) => (state === 'paused' ? null : view.when(nextMs)),
    started: ({ counts }) => counts.started,
    failed: ({ counts }) => counts.failed,
    skipped: ({ counts }) => counts.skipped,
    missed: ({ counts }) => counts.missed + counts.inDoubt,
    times: timesText,
    note: ({ paused, problem }) =>
      paused === null ? problem : `by ${paused.by} ${paused.reason}`.trim(),
  });
}

function bulkCommand(action: 'pause' | 'resume' | 'acknowledge', summary: string) {
  const endpoint = `POST /v1/schedules/{id}/${action}` as const;
  return command({
    name: `schedule ${action}`,
    summary,
    details:
      'With --prefix or --state instead of an id, it lists the matching schedules, and asks first.',
    example: 'payouts',
    args: { id: optional(args.id) },
    options: { ...FILTER, ...CHANGE_OPTIONS },
    prints: [endpoint],
    async *run({ id: named, prefix, state, reason, dryRun }, session) {
      const send = (id: string) =>
        session.cluster.call(endpoint, { id, reason, dryRun }, { effect: 'idempotent' });
      if ((named === undefined) === ((prefix ?? state) === undefined))
        throw usageFailure('give either the id of a schedule, or --prefix or --state');
      if (named !== undefined) {
        yield await send(named);
        return;
      }
      const { schedules } = await listed(session, { prefix, state }, Number.POSITIVE_INFINITY);
      if (schedules.length === 0) throw usageFailure('no schedule matches, so nothing was changed');
      const question = `${pluralize(schedules.length, 'schedule')} will be ${action}d.`;
      if (!dryRun) await session.confirm(schedules, (all, view) => [showList(all, view), question]);
      for (const { id } of schedules) yield await send(id);
    },
    show: ({ schedule, index }) =>
      `The schedule ${schedule.id} ${index === null ? 'would be' : 'is'} ${action}d.`,
  });
}

function showDeclared({
  schedule,
  change,
  warnings = [],
  index,
}: ResponseOf<'POST /v1/schedules/{id}'>): Lines {
  return [
    `The schedule ${schedule.id} ${index === null ? 'would be' : 'is'} ${change}. Its next occurrences: ${schedule.upcoming.map(timeText).join(', ')}.`,
    ...warnings.map((warning) => `Warning: ${warning}`),
  ];
}

const set = command({
  name: 'schedule set',
  summary: 'Create or update a schedule.',
  details:
    'The runs of a new one start in your name. Options that you leave out get their defaults. In a terminal, it asks before new times start a run at once or leave one out.',
  example: 'sync --cron "30 2 * * *" --time-zone Europe/Berlin --transaction-file sync.json',
  args,
  options: {
    cron: optional(text('expression', 'Five fields, such as "30 2 * * *".')),
    timeZone: optional(text('zone', 'IANA time zone of --cron. Defaults to UTC.')),
    every: optional(duration('An interval, instead of --cron.')),
    offset: optional(duration('Shifts the occurrences of --every.')),
    overlap: orElse('skip', choice('policy', 'What happens while the last run goes on.', OVERLAPS)),
    catchupWindow: orElse('1d', duration('An occurrence that cannot start within this is missed.')),
    scheduleVersion: orElse(
      '0',
      integer('Must not be below the stored one.', 0, Number.MAX_SAFE_INTEGER),
    ),
    transactionFile: text('file', 'The JSON body of a submit, without a gid.'),
    ...CHANGE_OPTIONS,
  },
  prints: ['POST /v1/schedules/{id}'],
  async run({ id, cron, timeZone, overlap, transactionFile, reason, dryRun, ...more }, session) {
    const { cluster } = session;
    const transaction = await readJsonObject(transactionFile);
    const { every: everyMs, offset: offsetMs, catchupWindow: catchupWindowMs } = more;
    const times = { cron, timeZone, everyMs, offsetMs, version: more.scheduleVersion };
    const input = { id, ...times, overlap, catchupWindowMs, transaction, reason, dryRun };
    if (!dryRun && session.canAsk) {
      const preview = await cluster.call(
        'POST /v1/schedules/{id}',
        { ...input, dryRun: true },
        { effect: 'idempotent' },
      );
      if (preview.affected?.length) await session.confirm(preview, showDeclared);
    }
    const response = await cluster.call('POST /v1/schedules/{id}', input, { effect: 'idempotent' });
    if (response.change !== 'outdated') return response;
    throw usageFailure(
      `nothing was changed: --schedule-version must be at least ${response.schedule.version}`,
    );
  },
  show: showDeclared,
});

export const SCHEDULE_COMMANDS = [
  command({
    name: 'schedule list',
    summary: 'List schedules by id.',
    options: {
      ...FILTER,
      cursor: optional(text('id', 'Start after this id.')),
      limit: orElse('50', integer('Maximum number of results.', 1, PAGE_SIZE_MAX)),
    },
    prints: ['GET /v1/schedules'],
    run: ({ prefix, state, cursor, limit }, session) =>
      listed(session, { prefix, state }, limit, cursor),
    show: ({ schedules, next }, view, { prefix, state, cursor }) => [
      schedules.length === 0 &&
        ((prefix ?? state ?? cursor) === undefined
          ? 'There are no schedules.'
          : 'No schedule matches.'),
      showList(schedules, view),
      view.next({
        'See more':
          next !== null &&
          `schedule list --cursor ${next}${prefix === undefined ? '' : ` --prefix ${shellQuote(prefix)}`}${state === undefined ? '' : ` --state ${state}`}`,
      }),
    ],
  }),
  command({
    name: 'schedule show',
    summary: 'Show a schedule, its last occurrences, and those that have no run.',
    example: 'payouts',
    args,
    prints: ['GET /v1/schedules/{id}'],
    run: ({ id }, { cluster }) => cluster.call('GET /v1/schedules/{id}', { id }),
    show: showSchedule,
  }),
  set,
  bulkCommand('pause', 'Start no more occurrences, and drop the queued runs.'),
  bulkCommand('resume', 'End a pause. Its occurrences are not caught up.'),
  bulkCommand(
    'acknowledge',
    'Take the missed, dropped and failed runs so far off the list of problems.',
  ),
  command({
    name: 'schedule trigger',
    summary: 'Start one extra run, once the last one has ended.',
    example: 'payouts',
    args,
    options: CHANGE_OPTIONS,
    prints: ['POST /v1/schedules/{id}/trigger'],
    plan: ({ id }) => `The schedule ${id} gets one extra run, in addition to its occurrences.`,
    needsConfirmation: true,
    run({ id, reason }, { cluster }) {
      const input = { id, requestId: `assent-random:${randomUUID()}`, reason };
      return cluster.call('POST /v1/schedules/{id}/trigger', input, { effect: 'idempotent' });
    },
    show: ({ gid }) => `The run ${gid} is queued.`,
  }),
  command({
    name: 'schedule backfill',
    summary: 'Start the past occurrences of a period that have not run.',
    example: 'payouts --from 2027-03-01T00:00:00Z --to 2027-03-04T00:00:00Z',
    args,
    options: {
      from: timestamp('Start of the period.'),
      to: timestamp('End of the period, which is included.'),
      includeInDoubt: flag('Also start those that may have run, such as before a restore.'),
      includeRolledBack: flag('Also repeat those whose runs were rolled back whole.'),
      ...CHANGE_OPTIONS,
    },
    prints: ['POST /v1/schedules/{id}/backfill'],
    run: ({ id, from: fromMs, to: toMs, includeInDoubt, includeRolledBack, reason }, session) =>
      session.previewed((dryRun) => {
        const input = {
          id,
          fromMs,
          toMs,
          includeInDoubt,
          includeRolledBack,
          reason,
          dryRun,
        };
        return session.cluster.call('POST /v1/schedules/{id}/backfill', input, {
          effect: 'idempotent',
        });
      }, showBackfill),
    show: showBackfill,
  }),
  command({
    name: 'schedule delete',
    summary: 'Delete a schedule. Its running transactions go on.',
    example: 'payouts',
    args,
    options: CHANGE_OPTIONS,
    prints: ['POST /v1/schedules/{id}/delete'],
    run: ({ id, reason }, session) =>
      session.previewed(
        (dryRun) => session.cluster.call('POST /v1/schedules/{id}/delete', { id, reason, dryRun }),
        showDeleted,
      ),
    show: showDeleted,
  }),
];
