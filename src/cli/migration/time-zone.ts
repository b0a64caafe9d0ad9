// Converts MySQL's DATETIME to epoch milliseconds. dtm writes it in the local time of its process,
// without a zone.

import { usageFailure } from '../failure.ts';

const MINUTE_MS = 60_000;
/**
 * UTC offsets are cached per interval of this length: zones change them only at such boundaries.
 */
const STEP_MS = 15 * MINUTE_MS;
const CACHED_OFFSETS_MAX = 10_000;

/** `zone`: hours as in dtm's TimeZoneOffset, `+05:30`, or an IANA name. @throws Failure */
export function localTimeParser(zone: string): (text: string) => number | null {
  const offsetAt = offsetsOf(zone);
  return (text) => {
    const wallMs = Date.parse(`${text.replace(' ', 'T')}Z`);
    return wallMs > 0 ? Math.max(0, wallMs - offsetAt(wallMs - offsetAt(wallMs))) : null;
  };
}

function fixedOffsetOf(text: string): number | undefined {
  const [, sign, hours, minutes = '0'] = /^([+-]?)(\d\d?)(?::?(\d\d))?$/.exec(text) ?? [];
  if (hours === undefined || Number(hours) > 14) return undefined;
  return (sign === '-' ? -1 : 1) * (60 * Number(hours) + Number(minutes)) * MINUTE_MS;
}

function offsetsOf(timeZone: string): (timeMs: number) => number {
  const fixed = fixedOffsetOf(timeZone);
  if (fixed !== undefined) return () => fixed;
  let format: Intl.DateTimeFormat;
  try {
    format = new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' });
  } catch {
    throw usageFailure(`the time zone must be such as UTC, +8 or Asia/Shanghai, not "${timeZone}"`);
  }
  const offsetCache = new Map<number, number>();
  return (timeMs) => {
    const step = Math.floor(timeMs / STEP_MS);
    const offset =
      offsetCache.get(step) ?? fixedOffsetOf(format.format(timeMs).split('GMT')[1] ?? '') ?? 0;
    if (offsetCache.size >= CACHED_OFFSETS_MAX) offsetCache.clear();
    offsetCache.set(step, offset);
    return offset;
  };
}
