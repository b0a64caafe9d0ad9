// Computes the times of a schedule's occurrences. The results depend on this node's time zone data,
// so the state machine never calls this module.

import { createRequire } from 'node:module';
import type * as Croner from 'croner';
import { messageOf } from '../../base/errors.ts';
import { OPERATOR_DUE_MS } from '../../engine/state/index.ts';
import { endOfGap, type OffsetAt, offsetsOf } from './clock-gap.ts';
import type { Spec } from './schedule.ts';

/** The time of the next occurrence if there is none. */
const NEVER_MS = OPERATOR_DUE_MS;
/** The cache is small because a parsed expression takes 80 KB. */
const CACHED_MAX = 128;
/** The count of a cron expression's occurrences stops here, because each must be computed. */
const COUNTED_MAX = 100;
/** No zone changes its offset and back within this time. */
const STEADY_MS = 7 * 86_400_000;
const QUARTZ_HINT =
  '. If it is from Quartz or AWS, also write weekdays as names such as FRI: 1 is Sunday there, and Monday here';

/** A parsed expression and its last result, which the schedules that are due together share. */
interface Parsed {
  readonly cron: Croner.Cron;
  /** Whether neither the minute nor the hour of the expression has a wildcard or a step. */
  readonly isFixed: boolean;
  /** Only for a zone other than UTC. */
  readonly offsetAt: OffsetAt | undefined;
  /** The same expression in UTC, for computing local times without offsets. Parsed when needed. */
  wallCron?: Croner.Cron;
  afterMs?: number;
  nextMs?: number;
}

const cache = new Map<string, Parsed>();

/** @throws RangeError for an unknown zone. */
function canonicalZone(timeZone: string): string {
  return new Intl.DateTimeFormat('en-US', { timeZone }).resolvedOptions().timeZone;
}

function parse(expression: string, zone: string): Croner.Cron {
  const { Cron } = createRequire(import.meta.url)('croner') as typeof Croner;
  const place = zone === 'UTC' ? { utcOffset: 0 } : { timezone: zone };
  return new Cron(expression, { ...place, mode: '5-part', fixedTimeRule: 'no-wildcard' });
}

/**
 * Returns the next occurrence. The cron library moves a local time that daylight saving skips to
 * the end of the skipped span, unless that end is on the next date. This covers that case too.
 */
function nextOf(parsed: Parsed, expression: string, timeMs: number): number {
  const { cron, isFixed, offsetAt } = parsed;
  const nextMs = cron.nextRun(new Date(timeMs))?.getTime() ?? NEVER_MS;
  if (!isFixed || offsetAt === undefined || nextMs === NEVER_MS) return nextMs;
  const offsetMs = offsetAt(timeMs);
  if (nextMs - timeMs < STEADY_MS && offsetAt(nextMs) === offsetMs) return nextMs;
  parsed.wallCron ??= parse(expression, 'UTC');
  const wall = parsed.wallCron.nextRun(new Date(timeMs + offsetMs));
  return (wall === null ? undefined : endOfGap(offsetAt, wall.getTime())) ?? nextMs;
}

function parsedOf(expression: string, timeZone: string): Parsed {
  const key = `${timeZone} ${expression}`;
  const known = cache.get(key);
  if (known !== undefined) return known;
  const zone = canonicalZone(timeZone);
  const isFixed = !/^@hourly|^\s*(\S+\s+)?\S*[*?/]/.test(expression);
  const offsetAt = zone === 'UTC' ? undefined : offsetsOf(zone);
  const parsed = { cron: parse(expression, zone), isFixed, offsetAt };
  if (cache.size >= CACHED_MAX) cache.clear();
  cache.set(key, parsed);
  return parsed;
}

/** The first occurrence after `timeMs`. @throws if this node cannot read the spec. */
export function occurrenceAfter(spec: Spec, timeMs: number): number {
  if ('everyMs' in spec) {
    const { everyMs, offsetMs } = spec;
    return (Math.floor((timeMs - offsetMs) / everyMs) + 1) * everyMs + offsetMs;
  }
  const parsed = parsedOf(spec.cron, spec.timeZone);
  if (parsed.afterMs !== timeMs || parsed.nextMs === undefined) {
    parsed.nextMs = nextOf(parsed, spec.cron, timeMs);
    parsed.afterMs = timeMs;
  }
  return parsed.nextMs;
}

/**
 * Returns the offsets of the spec's zone. Returns undefined for an interval and for UTC, which have
 * no rules that could change.
 */
export function offsetsOfSpec(spec: Spec): OffsetAt | undefined {
  return 'cron' in spec ? parsedOf(spec.cron, spec.timeZone).offsetAt : undefined;
}

/** What the clocks of the spec's zone show, as if that were a time in UTC. */
export function wallMsAt(spec: Spec, timeMs: number): number {
  return timeMs + (offsetsOfSpec(spec)?.(timeMs) ?? 0);
}

export function isOccurrence(spec: Spec, timeMs: number): boolean {
  return occurrenceAfter(spec, timeMs - 1) === timeMs;
}

/**
 * Returns up to `countMax` occurrences from `firstMs` through `throughMs`, followed by the next
 * occurrence. `firstMs` must be an occurrence.
 */
export function occurrencesFrom(
  spec: Spec,
  firstMs: number,
  throughMs: number,
  countMax: number,
): readonly number[] {
  const times = [firstMs];
  let timeMs = firstMs;
  while (timeMs <= throughMs && times.length <= countMax) {
    timeMs = occurrenceAfter(spec, timeMs);
    times.push(timeMs);
  }
  return times;
}

/**
 * Counts the occurrences from `firstMs` through `throughMs`. For a cron expression, the count stops
 * at 100.
 */
export function countOccurrences(spec: Spec, firstMs: number, throughMs: number): number {
  if ('everyMs' in spec) return Math.floor((throughMs - firstMs) / spec.everyMs) + 1;
  return firstMs === throughMs
    ? 1
    : occurrencesFrom(spec, firstMs, throughMs, COUNTED_MAX).length - 1;
}

/** What is wrong with a cron expression or its zone, or undefined. */
export function cronProblem(cron: string, timeZone: string, nowMs: number): string | undefined {
  try {
    canonicalZone(timeZone);
  } catch {
    return `timeZone must be an IANA time zone such as Europe/Berlin or UTC, got ${JSON.stringify(timeZone)}`;
  }
  const got = `got ${JSON.stringify(cron)}`;
  const { length } = cron.trim().split(/\s+/);
  // The library would take a text with a colon for a single date.
  if (cron.includes(':') || (length !== 5 && !/^@(year|annual|month|week|dai|hour)ly$/.test(cron)))
    return `cron must have five fields (minute, hour, day of the month, month, day of the week), such as "30 2 * * *", ${got}${length > 5 ? QUARTZ_HINT : ''}`;
  try {
    const isNever = occurrenceAfter({ cron, timeZone }, nowMs) === NEVER_MS;
    return isNever ? `cron must match some date, ${got}` : undefined;
  } catch (error) {
    return `cron is invalid: ${messageOf(error)
      .replace(/^\w+: /, '')
      .replace(/\.$/, '')}; ${got}`;
  }
}
