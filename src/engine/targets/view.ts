// Describes the status of a target service (a scheme, host and port), and resolves the names that
// operators type for it. Pure.

import type { Alert } from '../admin/index.ts';
import { isInForce, type PathRules, type TargetRecord } from '../execution/index.ts';
import { INVALID_TARGET, queueAddressOf, targetNameOf } from '../transaction/index.ts';
import { Health } from './health.ts';
import type { LiveTarget } from './live.ts';
import type { WaitLimit } from './route-queue.ts';

/** The health states, those that need attention first. */
export const HEALTH_STATES = [
  'paused',
  'no_worker',
  'down',
  'failing',
  'degraded',
  'throttled',
  'releasing',
  'healthy',
  'idle',
  'unknown',
] as const;

/** Thresholds for the fraction of the last minute's calls that got no usable response. */
const FAILING_ERROR_RATE = 0.5;
const DEGRADED_ERROR_RATE = 0.01;

/** The concurrency limits that no operator has set. A wait below `THROTTLED_MS` is not reported. */
const AUTOMATIC_LIMITS: readonly WaitLimit[] = ['adaptive', 'connections', 'node'];
const THROTTLED_MS = 100;

const LIMIT_TEXTS: Readonly<Record<WaitLimit, string>> = {
  pause: 'a pause',
  circuit: 'the open circuit',
  concurrency: "an operator's concurrency limit",
  rate: "an operator's rate limit",
  release: 'the release rate of the backlog',
  adaptive: 'the adaptive concurrency limit',
  connections: "the node's limit of concurrent calls",
  node: "the node's capacity for running transactions",
};

export function limitText(limit: WaitLimit): string {
  return LIMIT_TEXTS[limit];
}

const NEVER_CALLED: LiveTarget = {
  circuit: 'closed',
  inflight: 0,
  waiting: 0,
  isReleasing: false,
  ...new Health().stats(0),
};

export interface TargetView
  extends Pick<TargetRecord, 'target' | 'pause' | 'limits' | 'downSinceMs'> {
  readonly health: (typeof HEALTH_STATES)[number];
  readonly summary: string;
  readonly paths: readonly Omit<PathRules, 'backMs'>[];
  readonly live: LiveTarget | null;
}

/** `stats` is undefined if the leader did not respond. `alerts` has the open alerts. */
export function viewOfTarget(
  record: TargetRecord,
  stats: ReadonlyMap<string, LiveTarget> | undefined,
  alerts: readonly Alert[],
): TargetView {
  const { target, pause, limits, downSinceMs } = record;
  const live = stats === undefined ? null : (stats.get(target) ?? NEVER_CALLED);
  const alert = alerts.find((one) => one.target === target && one.count > 0);
  const [health, statusText] = healthOf(record, live, alert);
  const paths = (record.paths ?? [])
    .filter(isInForce)
    .map((one) => ({ path: one.path, pause: one.pause, limits: one.limits }));
  const paused = paths.filter((one) => one.pause !== null).map(({ path }) => path);
  const clauses = [
    `${target} ${statusText}`,
    paused.length > 0 && `${paused.join(', ')} ${paused.length === 1 ? 'is' : 'are'} paused`,
    live !== null && waitText(live, health),
  ];
  const summary = `${clauses.filter(Boolean).join('; ')}.`;
  return { target, health, summary, pause, limits, paths, downSinceMs, live };
}

function waitText({ waiting, waits = [] }: LiveTarget, health: TargetView['health']): string {
  const count = Math.max(
    waiting,
    waits.reduce((sum, wait) => sum + wait.count, 0),
  );
  if (count === 0) return '';
  const held = `${count === 1 ? '1 transaction is' : `${count} transactions are`} held back`;
  const [longest] = waits;
  if (longest === undefined || health === 'paused' || health === 'down') return held;
  return `${held}, the longest for ${(longest.longestMs / 1_000).toFixed(1)} s by ${limitText(longest.limit)}`;
}

type Verdict = readonly [TargetView['health'], string];

function healthOf(
  { pause, downSinceMs }: TargetRecord,
  live: LiveTarget | null,
  alert: Alert | undefined,
): Verdict {
  if (pause !== null) {
    const until = pause.untilMs === null ? '' : ` until ${new Date(pause.untilMs).toISOString()}`;
    const why = pause.reason === '' ? '' : ` (${pause.reason})`;
    return ['paused', `is paused by ${pause.by}${until}${why}`];
  }
  const isDown = live === null ? downSinceMs !== null : live.circuit !== 'closed';
  if (isDown) return ['down', 'cannot be reached, and is tried now and then'];
  if (alert !== undefined && (live?.calls ?? 0) === 0) {
    return ['failing', `was failing with ${alert.errorKind} when it was last called`];
  }
  return live === null
    ? ['unknown', 'has no statistics, because the leader does not respond']
    : healthOfCalls(live);
}

function healthOfCalls(live: LiveTarget): Verdict {
  const { calls, errors, errorsByKind, lastAnswerMs, lastErrorMs } = live;
  if (errors > 0 && errors >= DEGRADED_ERROR_RATE * calls) {
    const [kind = ''] = Object.keys(errorsByKind);
    const isFailing =
      errors >= FAILING_ERROR_RATE * calls && (lastErrorMs ?? 0) >= (lastAnswerMs ?? 0);
    const statusText = `failed in ${errors} of ${calls} calls of the last minute, mostly with ${kind}`;
    return [isFailing ? 'failing' : 'degraded', statusText];
  }
  const isThrottled = live.waits?.some(
    ({ limit, longestMs }) => AUTOMATIC_LIMITS.includes(limit) && longestMs >= THROTTLED_MS,
  );
  if (isThrottled === true) return ['throttled', 'gets fewer calls than are due'];
  if (live.isReleasing) return ['releasing', 'is back, and its backlog is being released'];
  if (calls === 0) return ['idle', 'has answered no call in the last minute'];
  return ['healthy', `answered ${calls - errors} of ${calls} calls in the last minute`];
}

/**
 * Finds the known targets that match an operator's text, which may omit the scheme or the port.
 * `name` is the text taken literally, or undefined if it is not a complete name.
 */
export function findTarget(
  text: string,
  known: readonly string[],
): { readonly name: string | undefined; readonly found: readonly string[] } {
  const name = targetNameOf(text.trim());
  if (name === INVALID_TARGET || name === '')
    return { name: undefined, found: known.filter((one) => one === text) };
  const hasScheme = name.includes('://');
  if (queueAddressOf(name) !== undefined)
    return { name, found: known.filter((one) => one === name) };
  const isComplete = hasScheme || /^[^/]*:\d+(?:\/|$)/.test(text.trim());
  if (isComplete && known.includes(name)) return { name, found: [name] };
  if (hasScheme) return { name, found: [] };
  const stripped = (one: string): string =>
    one.replace(isComplete ? /^\w+:\/\// : /^\w+:\/\/|:\d+$/g, '');
  return {
    name: isComplete ? name : undefined,
    found: known.filter((one) => stripped(one) === stripped(name)),
  };
}
