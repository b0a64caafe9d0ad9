// assent webhook: webhooks and their dead letters (events that have used up their attempts). A
// response's `index` is the Raft log index of the change, or null after a dry run.

import type { ResponseOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { usageFailure } from '../failure.ts';
import {
  CHANGE_OPTIONS,
  choice,
  duration,
  flag,
  integer,
  list,
  optional,
  orElse,
  text,
} from '../parameters.ts';
import { makeOutputPrivate } from '../private-output.ts';
import type { Session } from '../session.ts';
import { pluralize, timeText } from '../text.ts';
import { STATUSES, TYPES } from './filter.ts';

type IssuedSecret = ResponseOf<'POST /v1/webhooks'>;
type Webhook = IssuedSecret['webhook'];

const args = { name: text('name', 'Webhook name.') };
const ATTEMPTS = integer('Attempts before an event becomes a dead letter.', 1, 20);
const CONCURRENCY = integer('Maximum concurrent requests to the receiver.', 1, 512);
const CAPACITY = integer('Maximum number of pending events, and of dead letters.', 1, 10_000_000);
/** How long a node waits for a receiver. */
const TEST_TIMEOUT_MS = 15_000;

function filterText({ statuses, types, gidPrefix }: Webhook): string {
  return (
    [statuses?.join(), types?.join(), gidPrefix && `${gidPrefix}*`].filter(Boolean).join(' ') ||
    'all'
  );
}

function stateOf({ paused, failing }: Webhook): string {
  if (paused) return 'paused';
  return failing ? 'failing' : 'sending';
}

function problemLines(hook: Webhook) {
  const { name, failing, waiting, deadLetters, lastFailure, lastDroppedMs } = hook;
  return [
    hook.paused?.gone === true && `${name} is paused, because its receiver answered 410 Gone.`,
    (hook.notBeforeMs ?? 0) > Date.now() &&
      `${name} waits until ${timeText(hook.notBeforeMs ?? 0)}, as its receiver asked.`,
    lastFailure !== null &&
      (failing || waiting + deadLetters > 0) &&
      `${name} last failed at ${timeText(lastFailure.atMs)}: ${lastFailure.reason}`,
    lastDroppedMs !== null &&
      `${name} was full, and last dropped an event at ${timeText(lastDroppedMs)}.`,
  ];
}

/** Only the secret goes to stdout, so that it can be captured in a file or a variable. */
function withSecretNotes(issued: IssuedSecret, session: Session): IssuedSecret {
  const { webhook, secret } = issued;
  if (secret === null) return issued;
  makeOutputPrivate(session);
  if (webhook.previousExpiresAtMs !== null)
    session.note(
      `Events are also signed with the previous secret until ${timeText(webhook.previousExpiresAtMs)}.`,
    );
  session.note(`Give this secret to the receiver at ${webhook.url}. It is shown only once.`);
  return issued;
}

function showIssued({ webhook, secret }: IssuedSecret): string {
  return (
    secret ??
    `The webhook ${webhook.name} would send its events (${filterText(webhook)}) to ${webhook.url}, signed with a new secret.`
  );
}

function showRemoved({ webhook, index }: ResponseOf<'DELETE /v1/webhooks/{name}'>): string {
  return `The webhook ${webhook.name} ${index === null ? 'would be' : 'is'} removed, with ${pluralize(webhook.waiting, 'pending event')} and ${pluralize(webhook.deadLetters, 'dead letter')}.`;
}

function deadLetterCommand(action: 'redeliver' | 'discard', summary: string, participle: string) {
  const endpoint = `POST /v1/webhooks/{name}/${action}` as const;
  const show = ({ count, left, index }: ResponseOf<typeof endpoint>): string =>
    `${pluralize(count, 'dead letter')} ${index === null ? 'would be ' : ''}${participle}, ${left} left.`;
  return command({
    name: `webhook ${action}`,
    summary,
    example: 'ledger --numbers 7,8',
    args,
    options: {
      numbers: optional(list(integer('Only these dead letters. Defaults to all.'))),
      ...CHANGE_OPTIONS,
    },
    prints: [endpoint],
    run({ name, numbers, reason }, session) {
      // `through` is the last dead letter that the preview saw. Later ones are left alone, so the
      // loop ends even if the receiver still fails.
      let through: number | undefined;
      return session.previewed(async (dryRun) => {
        let count = 0;
        for (;;) {
          const response = await session.cluster.call(endpoint, {
            name,
            numbers,
            through,
            reason,
            dryRun,
          });
          through = response.through;
          count += response.count;
          if (!response.more) return { ...response, count };
          if (dryRun) return { ...response, count: count + response.left, left: 0, more: false };
        }
      }, show);
    },
    show,
  });
}

/** Returns null for `all`, which removes the filter. */
function filterOf<T extends string>(args: readonly (T | 'all')[] | undefined) {
  return args?.includes('all') ? null : args?.filter((arg): arg is T => arg !== 'all');
}

const edit = command({
  name: 'webhook edit',
  summary: 'Change the URL, the filters or the limits of a webhook.',
  details:
    'It keeps its secret, its pending events and its dead letters. Filters apply to future events.',
  example: 'ledger --url https://ledger.example/v2/events',
  args,
  options: {
    url: optional(text('url', 'URL that receives the events, including the pending ones.')),
    status: optional(
      list(choice('status', 'Only changes to these statuses.', [...STATUSES, 'all'])),
    ),
    type: optional(list(choice('type', 'Only these transaction types.', [...TYPES, 'all']))),
    gidPrefix: optional(text('prefix', 'Only gids with this prefix.')),
    allGids: flag('Remove the gid prefix.'),
    attempts: optional(ATTEMPTS),
    concurrency: optional(CONCURRENCY),
    capacity: optional(CAPACITY),
    ...CHANGE_OPTIONS,
  },
  prints: ['POST /v1/webhooks/{name}'],
  run({ name, url, gidPrefix, allGids, reason, dryRun, ...more }, { cluster }) {
    if (allGids && gidPrefix !== undefined)
      throw usageFailure('--gid-prefix and --all-gids exclude each other');
    const input = {
      name,
      url,
      statuses: filterOf(more.status),
      types: filterOf(more.type),
      gidPrefix: allGids ? null : gidPrefix,
      attemptsMax: more.attempts,
      inflightMax: more.concurrency,
      eventsMax: more.capacity,
      reason,
      dryRun,
    };
    return cluster.call('POST /v1/webhooks/{name}', input, { effect: 'idempotent' });
  },
  show: ({ webhook, hiddenUrlPart, index }) => [
    `The webhook ${webhook.name} ${index === null ? 'would send' : 'now sends'} its events (${filterText(webhook)}) to ${webhook.url}.`,
    hiddenUrlPart !== undefined &&
      `The URL's query or credentials, which are never shown, ${index === null ? 'would be' : 'were'} ${hiddenUrlPart}.`,
    webhook.paused !== null && `It stays paused until "assent webhook resume ${webhook.name}".`,
  ],
});

function toggleCommand(action: 'pause' | 'resume', summary: string) {
  const endpoint = `POST /v1/webhooks/{name}/${action}` as const;
  return command({
    name: `webhook ${action}`,
    summary,
    example: 'ledger',
    args,
    options: CHANGE_OPTIONS,
    prints: [endpoint],
    run: ({ name, reason, dryRun }, { cluster }) =>
      cluster.call(endpoint, { name, reason, dryRun }, { effect: 'idempotent' }),
    show: ({ webhook, index }) =>
      `The webhook ${webhook.name} ${index === null ? 'would be' : 'is'} ${action}d, with ${pluralize(webhook.waiting, 'pending event')}.`,
  });
}

export const WEBHOOK_COMMANDS = [
  command({
    name: 'webhook list',
    summary: 'List webhooks and their backlogs.',
    prints: ['GET /v1/webhooks'],
    run: (_input, { cluster }) => cluster.call('GET /v1/webhooks', {}),
    show: ({ webhooks }, view) => [
      webhooks.length === 0 && 'There are no webhooks.',
      view.table(webhooks, {
        name: ({ name }) => name,
        state: (hook) => view.state(stateOf(hook)),
        waiting: ({ waiting }) => waiting,
        delivered: ({ delivered }) => delivered,
        dead: ({ deadLetters }) => deadLetters,
        dropped: ({ dropped }) => dropped,
        oldest: ({ oldestMs }) => view.when(oldestMs),
        events: filterText,
        url: ({ url }) => url,
      }),
      view.section(webhooks.flatMap(problemLines).filter((line) => line !== false)),
      view.next({
        'Resume sending': webhooks
          .filter(({ paused }) => paused)
          .map(({ name }) => `webhook resume ${name}`)[0],
        'See the dead letters': webhooks
          .filter(({ deadLetters }) => deadLetters > 0)
          .map(({ name }) => `webhook dead-letters ${name}`)[0],
      }),
    ],
  }),
  command({
    name: 'webhook add',
    summary: 'Add a webhook and print its signing secret.',
    example: 'ledger https://ledger.example/events --status succeed,failed',
    args: { ...args, url: text('url', 'URL that receives the events.') },
    options: {
      status: optional(list(choice('status', 'Only changes to these statuses.', STATUSES))),
      type: optional(list(choice('type', 'Only these transaction types.', TYPES))),
      gidPrefix: optional(text('prefix', 'Only gids with this prefix.')),
      attempts: orElse('10', ATTEMPTS),
      concurrency: orElse('64', CONCURRENCY),
      capacity: orElse('1000000', CAPACITY),
      ...CHANGE_OPTIONS,
    },
    prints: ['POST /v1/webhooks'],
    async run({ name, url, gidPrefix, reason, dryRun, ...more }, session) {
      const issued = await session.cluster.call('POST /v1/webhooks', {
        name,
        url,
        statuses: more.status,
        types: more.type,
        gidPrefix,
        attemptsMax: more.attempts,
        inflightMax: more.concurrency,
        eventsMax: more.capacity,
        reason,
        dryRun,
      });
      return withSecretNotes(issued, session);
    },
    show: showIssued,
  }),
  edit,
  toggleCommand('pause', 'Stop sending events. They are kept, up to the capacity of the webhook.'),
  toggleCommand('resume', 'End a pause and any backoff, and send the pending events.'),
  command({
    name: 'webhook test',
    summary: 'Send a signed test event, and report the result.',
    example: 'ledger',
    args,
    prints: ['POST /v1/webhooks/{name}/test'],
    run: ({ name }, { cluster }) =>
      cluster.call('POST /v1/webhooks/{name}/test', { name }, { extraTimeoutMs: TEST_TIMEOUT_MS }),
    show: ({ problem }) =>
      problem === null
        ? 'The receiver accepted the test event.'
        : `The test event was not delivered: ${problem}`,
    exit: ({ delivered }) => (delivered ? 'ok' : 'unhealthy'),
  }),
  command({
    name: 'webhook rotate',
    summary: 'Rotate the signing secret and print the new one.',
    example: 'ledger --grace 2h',
    args,
    options: {
      grace: orElse('1d', duration('How long events are also signed with the current secret.')),
      ...CHANGE_OPTIONS,
    },
    prints: ['POST /v1/webhooks/{name}/rotate'],
    async run({ name, grace: graceMs, reason, dryRun }, session) {
      const input = { name, graceMs, reason, dryRun };
      return withSecretNotes(
        await session.cluster.call('POST /v1/webhooks/{name}/rotate', input),
        session,
      );
    },
    show: showIssued,
  }),
  command({
    name: 'webhook remove',
    summary: 'Remove a webhook, with its pending events and dead letters.',
    example: 'ledger',
    args,
    options: CHANGE_OPTIONS,
    prints: ['DELETE /v1/webhooks/{name}'],
    run: ({ name, reason }, session) =>
      session.previewed(
        (dryRun) => session.cluster.call('DELETE /v1/webhooks/{name}', { name, reason, dryRun }),
        showRemoved,
      ),
    show: showRemoved,
  }),
  command({
    name: 'webhook dead-letters',
    summary: 'List dead letters, oldest first.',
    example: 'ledger',
    args,
    options: {
      from: optional(integer('Start at this number.')),
      limit: orElse('50', integer('Maximum number of results.', 1, 1_000)),
    },
    prints: ['GET /v1/webhooks/{name}/dead-letters'],
    run: ({ name, from, limit }, { cluster }) =>
      cluster.call('GET /v1/webhooks/{name}/dead-letters', { name, from, limit }),
    show: ({ deadLetters, next }, view, { name }) => [
      deadLetters.length === 0 && next === null && 'There are no dead letters.',
      view.table(deadLetters, {
        number: ({ number }) => String(number),
        gid: ({ gid }) => gid,
        status: ({ status }) => view.state(status),
        changed: ({ timeMs }) => timeText(timeMs),
        'last failure': ({ failure }) => failure?.reason,
      }),
      view.next({
        'See more': next === null ? undefined : `webhook dead-letters ${name} --from ${next}`,
        'Redeliver them': deadLetters[0] && `webhook redeliver ${name}`,
      }),
    ],
  }),
  deadLetterCommand(
    'redeliver',
    'Requeue dead letters, with their attempts reset.',
    'queued again',
  ),
  deadLetterCommand('discard', 'Delete dead letters.', 'discarded'),
];
