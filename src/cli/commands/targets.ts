// assent target and assent alert. Terms: docs/reference/glossary.md. A call is "held" while its target is
// paused, down, or at a rate or concurrency limit.

import type { ResponseOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { usageFailure } from '../failure.ts';
import {
  CHANGE_OPTIONS,
  duration,
  flag,
  integer,
  optional,
  orElse,
  parsed,
  text,
} from '../parameters.ts';
import {
  durationText,
  numberText,
  operand,
  pathOption,
  pluralize,
  shellQuote,
  timeText,
} from '../text.ts';
import { columnIfUsed, type Lines, type View } from '../view.ts';

type Target = ResponseOf<'GET /v1/targets'>['targets'][number];

const args = {
  target: text('name', 'Target name from "assent target list", or any of its URLs.'),
};
const path = optional(text('prefix', 'Only calls under this path prefix or gRPC service.'));
const force = flag('Accept a target that has never been called.');
const limit = orElse('100', integer('Maximum number of results.', 1, 1_000));

function limitsText({
  limits: { callsPerSecond, concurrency, releasePerSecond },
}: Pick<Target, 'limits'>): string {
  return [
    callsPerSecond && `${numberText(callsPerSecond)}/s`,
    concurrency && `${numberText(concurrency)} concurrent`,
    releasePerSecond && `release ${numberText(releasePerSecond)}/s`,
  ]
    .filter(Boolean)
    .join(', ');
}

type Waits = NonNullable<NonNullable<Target['live']>['waits']>;

function longestWait([longest]: Waits = []): string | undefined {
  return longest && `${durationText(longest.longestMs)} (${longest.limit})`;
}

function pathTable({ paths = [] }: Target, view: View): string[] {
  return view.table(paths, {
    path: (one) => one.path,
    'paused by': ({ pause }) => pause?.by,
    until: ({ pause }) => view.when(pause?.untilMs),
    limits: limitsText,
  });
}

function routeTable({ live }: Target, view: View): string[] {
  return view.table(live?.routes ?? [], {
    route: ({ route, isOfRetries }) => (isOfRetries ? `${route} (retries)` : route),
    'in flight': ({ inflight }) => inflight,
    'adaptive limit': ({ adaptiveLimit }) => adaptiveLimit,
    held: ({ waits }) => waits.reduce((sum, { count }) => sum + count, 0),
    'longest wait': ({ waits }) => longestWait(waits),
  });
}

export function targetTable(targets: readonly Target[], view: View): string[] {
  return view.table(targets, {
    target: ({ target }) => target,
    health: ({ health }) => view.state(health),
    'calls/min': ({ live }) => live?.calls,
    errors: ({ live }) => live?.errors,
    'p99 ms': ({ live }) => live?.latencyMs && Math.round(live.latencyMs.p99),
    held: ({ live }) => live?.waiting,
    ...columnIfUsed(targets, 'longest wait', ({ live }) => longestWait(live?.waits)),
    limits: limitsText,
    ...columnIfUsed(targets, 'paths', ({ paths = [] }) =>
      paths.map((one) => `${one.path} ${one.pause === null ? 'limited' : 'paused'}`).join(', '),
    ),
  });
}

function alertTable(alerts: ResponseOf<'GET /v1/alerts'>['alerts'], view: View): string[] {
  return view.table(alerts, {
    alert: ({ state }) => view.state(state),
    target: ({ target }) => target,
    error: ({ errorKind }) => errorKind,
    stuck: ({ count }) => count,
    most: ({ countMax }) => countMax,
    since: ({ openedMs, endedMs }) => view.when(endedMs ?? openedMs),
    webhook: ({ delivery }) => (delivery === 'noWebHook' ? null : view.state(delivery)),
  });
}

const list = command({
  name: 'target list',
  summary: 'List targets, unhealthy ones first.',
  options: { limit },
  prints: ['GET /v1/targets'],
  run: (input, { cluster }) => cluster.call('GET /v1/targets', input),
  show: ({ targets, total }, view) => [
    total === 0 && 'No service was called recently.',
    targetTable(targets, view),
    total > targets.length && `and ${numberText(total - targets.length)} more`,
    view.next({ 'Show one': targets[0] && `target show ${operand(targets[0].target)}` }),
  ],
});

const show = command({
  name: 'target show',
  summary: 'Show the health and history of a target.',
  example: 'http://bank:8081',
  args,
  prints: ['GET /v1/targets/{target}'],
  run: (input, { cluster }) => cluster.call('GET /v1/targets/{target}', input),
  show(details, view) {
    const { target, health, summary, live, steps, alerts, history } = details;
    const latencies = Object.entries(live?.latencyMs ?? {}).map(
      ([name, ms]) => `${name} ${numberText(Math.round(ms))} ms`,
    );
    return [
      view.facts({
        target: view.colors.bold(target),
        health: view.state(health),
        now: summary,
        limits: limitsText(details) || 'none',
        circuit: live?.circuit,
        calls: live && `${numberText(live.inflight)} in flight, ${numberText(live.waiting)} held`,
        'workflow steps':
          steps !== undefined &&
          steps.running + steps.waiting > 0 &&
          `${numberText(steps.running)} in flight, ${pluralize(steps.waiting, 'workflow')} queued`,
        'last minute':
          live &&
          [
            pluralize(live.calls, 'call'),
            ...Object.entries(live.errorsByKind).map(
              ([kind, count]) => `${numberText(count)} × ${kind}`,
            ),
          ].join(', '),
        latency: latencies.join(', '),
        'last response': view.when(live?.lastAnswerMs),
        'look-up': details.lookupError,
      }),
      view.section(pathTable(details, view)),
      view.section(routeTable(details, view)),
      view.section(
        view.table(details.addresses ?? [], {
          address: ({ address }) => address,
          health: (one) => view.state(one.health),
          weight: ({ weight }) => Number(weight.toFixed(2)),
          priority: ({ priority }) => priority,
        }),
      ),
      view.section(alertTable(alerts, view)),
      view.section(
        view.table(history, {
          time: ({ timeMs }) => timeText(timeMs),
          event: ({ event }) => view.state(event),
          by: ({ by }) => by,
          detail: ({ detail }) => detail,
        }),
      ),
      view.next({ 'See what is stuck': `txn list --stuck --target ${shellQuote(target)}` }),
    ];
  },
});

/** Shows a target after a change, without its health, which still reflects the minute before. */
function showChanged(
  { target, changed, warnings }: ResponseOf<'POST /v1/targets/{target}/pause'>,
  view: View,
): Lines {
  const limitsSummary = limitsText(target);
  const paused = (target.paths ?? []).filter(({ pause }) => pause !== null).map(({ path }) => path);
  const unpaused =
    paused.length === 0
      ? `${target.target} is not paused.`
      : `${target.target} is paused at ${paused.join(', ')}.`;
  return [
    view.wrapped(target.pause === null ? unpaused : target.summary),
    limitsSummary === ''
      ? target.pause === null && 'It has no limits of its own.'
      : `Its limits: ${limitsSummary}.`,
    !changed && 'Nothing changed.',
    warnings.map((warning) => view.wrapped(warning, view.colors.yellow('Warning: '))),
    view.section(pathTable(target, view)),
  ];
}

function resumeHint({ target, pause: targetPause, paths = [] }: Target): Record<string, string> {
  const paused =
    targetPause === null ? paths.findLast((one) => one.pause !== null)?.path : undefined;
  const what = paused === undefined ? 'Resume the target' : 'Resume the path';
  return { [what]: `target resume ${operand(target)}${pathOption(paused)}` };
}

const pause = command({
  name: 'target pause',
  summary: 'Pause calls to a target.',
  details: 'New transactions are still accepted, and timeouts keep running.',
  example: 'http://bank:8081 --for 30m --reason "its database is being restored"',
  args,
  options: {
    path,
    for: optional(duration('Resume automatically after this time.')),
    force,
    ...CHANGE_OPTIONS,
  },
  prints: ['POST /v1/targets/{target}/pause'],
  run: ({ target, reason, dryRun, ...more }, { cluster }) =>
    cluster.call('POST /v1/targets/{target}/pause', {
      target,
      reason,
      dryRun,
      path: more.path,
      forMs: more.for,
      force: more.force,
    }),
  show: (changed, view) => [showChanged(changed, view), view.next(resumeHint(changed.target))],
});

const resume = command({
  name: 'target resume',
  summary: 'Resume calls to a target. Its backlog drains at a limited rate.',
  example: 'http://bank:8081',
  args,
  options: { path, ...CHANGE_OPTIONS },
  prints: ['POST /v1/targets/{target}/resume'],
  run: ({ target, reason, dryRun, ...more }, { cluster }) =>
    cluster.call('POST /v1/targets/{target}/resume', { target, path: more.path, reason, dryRun }),
  show: (changed, view) => [
    showChanged(changed, view),
    view.next({
      'Retry now': `txn retry --target ${shellQuote(changed.target.target)}`,
    }),
  ],
});

function limitOption(help: string) {
  return optional(
    parsed('n', help, 'a positive decimal number, or "none"', (arg) => {
      if (arg === 'none') return null;
      return /^\d{1,9}(\.\d+)?$/.test(arg) ? Number(arg) : undefined;
    }),
  );
}

const limits = command({
  name: 'target limit',
  summary: 'Set rate and concurrency limits for a target.',
  details: 'The value "none" removes a limit. Omitted limits are unchanged.',
  example: 'http://bank:8081 --rate 200 --concurrency none',
  args,
  options: {
    path,
    rate: limitOption('Maximum calls per second.'),
    concurrency: limitOption('Maximum concurrent calls.'),
    releaseRate: limitOption('Calls per second at which its backlog drains.'),
    force,
    ...CHANGE_OPTIONS,
  },
  prints: ['POST /v1/targets/{target}/limits'],
  run({ target, rate, concurrency, releaseRate, reason, dryRun, ...more }, { cluster }) {
    const newLimits = { callsPerSecond: rate, concurrency, releasePerSecond: releaseRate };
    if (Object.values(newLimits).every((value) => value === undefined))
      throw usageFailure('give --rate, --concurrency or --release-rate');
    return cluster.call('POST /v1/targets/{target}/limits', {
      target,
      path: more.path,
      ...newLimits,
      reason,
      dryRun,
      force: more.force,
    });
  },
  show: showChanged,
});

const alerts = command({
  name: 'alert list',
  summary: 'List open alerts, then resolved ones.',
  options: { open: flag('Only open alerts.'), limit },
  prints: ['GET /v1/alerts'],
  run: (input, { cluster }) =>
    cluster.call('GET /v1/alerts', { limit: input.limit, state: input.open ? 'open' : undefined }),
  show: (response, view) => [
    response.alerts.length === 0 && 'There are no alerts.',
    alertTable(response.alerts, view),
    view.next({ 'See what is stuck': response.alerts[0]?.state === 'open' && 'stuck' }),
  ],
});

export const TARGET_COMMANDS = [list, show, pause, resume, limits, alerts];
