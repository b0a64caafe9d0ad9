// Durations as people write them. Pure.

import { UNITS_MS } from '../../shared/durations.ts';
import { invalidOption } from './arguments.ts';

/** Milliseconds, or a number with a unit, such as '30s' or '3d'. A day has 24 hours. */
export type Duration = number | `${number}${'ms' | 's' | 'm' | 'h' | 'd'}`;

const DURATION_MS_MAX = 3_650 * 86_400_000;

/** Rounded up to whole milliseconds. @throws UsageError */
export function durationMs(duration: Duration, option: string): number {
  const [, count, unit = ''] = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(String(duration)) ?? [];
  const ms =
    typeof duration === 'number' ? duration : Number(count) * (UNITS_MS.get(unit) ?? Number.NaN);
  if (ms >= 0 && ms <= DURATION_MS_MAX) return Math.ceil(ms);
  throw invalidOption(
    option,
    "milliseconds or a text like '30s', '5m', '2h' or '3d', from 0 to 10 years",
    duration,
  );
}
