// Converts the values of dtm's keys. A duration or count that dtm accepts and our setting does not
// is clamped, with a warning, so that it cannot prevent a start.

import type { DtmKey } from './dtm-keys.ts';
import { SETTINGS } from './schema.ts';
import { valueExcerpt } from './values.ts';

export type Conversion =
  | { readonly value: unknown; readonly warning?: string }
  | { readonly problem: string };

/** The levels of dtm's logger that ours lacks. */
const LOG_LEVELS: ReadonlyMap<string, string> = new Map([
  ['warning', 'warn'],
  ['dpanic', 'error'],
  ['panic', 'error'],
  ['fatal', 'error'],
]);

export function convertDtmValue(rawValue: unknown, key: DtmKey & { kind: 'sets' }): Conversion {
  const { form, path } = key;
  if (form === 'same') return { value: rawValue };
  if (form === 'logLevel') {
    const level = typeof rawValue === 'string' ? rawValue.trim().toLowerCase() : undefined;
    return { value: level === undefined ? rawValue : (LOG_LEVELS.get(level) ?? level) };
  }
  const number =
    typeof rawValue === 'string' && /^\s*[+-]?\d+\s*$/.test(rawValue) ? +rawValue : rawValue;
  // Go reads "+08" as 8.
  if (form === 'hours')
    return {
      value: typeof rawValue === 'string' ? rawValue.replace(/^([+-]?)0+(?=\d)/, '$1') : rawValue,
    };
  if (typeof number !== 'number' || !Number.isInteger(number)) {
    const unit = form === 'count' || form === 'switch' ? '' : ' (seconds)';
    return { problem: `must be an integer${unit}, not ${valueExcerpt(rawValue)}` };
  }
  if (form === 'switch') return { value: number !== 0 };
  if (form === 'secondsFromTen' && number < 10) {
    // dtm's own message, which its users search for.
    const least = key.key === 'RetryInterval' ? '10' : 'RetryInterval';
    return { problem: `is ${number}: ${key.key} should not be less than ${least}` };
  }
  return clamped(number, form, path);
}

function clamped(rawValue: number, form: string, path: string): Conversion {
  const [factor, unit] = form === 'count' ? [1, ''] : [1_000, ' s'];
  const wanted = form === 'secondsOrNever' && rawValue <= 0 ? Infinity : rawValue * factor;
  const setting = SETTINGS.get(path);
  if (setting?.kind !== 'integer') return { value: wanted };
  const value = Math.min(Math.max(wanted, setting.min), setting.max);
  if (value === wanted) return { value };
  const change = value > wanted ? 'is raised to the minimum' : 'is limited to the maximum';
  return { value, warning: `(${rawValue}${unit}) ${change} of ${path}, ${value / factor}${unit}` };
}
