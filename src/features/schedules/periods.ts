// Whether two times of a schedule belong to one period, such as a day or a month. Pure.

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const MONTH_DAYS = 30.44;
/** 1970 began on a Thursday. */
const [SINCE_MONDAY_MS, SINCE_SUNDAY_MS] = [3 * DAY_MS, 4 * DAY_MS];

/** `unclear`: the later time may be the next period's run, or a delayed run of the last period. */
export type Relation = 'same' | 'unclear' | 'next';

export function isSameDate(oneMs: number, otherMs: number): boolean {
  return Math.floor(oneMs / DAY_MS) === Math.floor(otherMs / DAY_MS);
}

function monthOf(wallMs: number): number {
  const date = new Date(wallMs);
  return 12 * date.getUTCFullYear() + date.getUTCMonth();
}

/**
 * `lastMs` and `nextMs` are local times. The periods of an interval count from 1970, and the
 * periods of a cron expression follow the calendar.
 */
export function relationOf(
  lastMs: number,
  nextMs: number,
  periodMs: number,
  isInterval: boolean,
): Relation {
  const share = (unitMs: number, shiftMs = 0): boolean =>
    Math.floor((lastMs + shiftMs) / unitMs) === Math.floor((nextMs + shiftMs) / unitMs);
  const nextIfOver = (fraction: number): Relation =>
    nextMs - lastMs > fraction * periodMs ? 'next' : 'unclear';
  // Daylight saving makes a period an hour longer or shorter.
  const lasts = (days: number): boolean => Math.abs(periodMs - days * DAY_MS) <= HOUR_MS;
  if (isInterval || DAY_MS % periodMs === 0) return share(periodMs) ? 'same' : nextIfOver(1 / 2);
  if (lasts(1)) return share(DAY_MS) ? 'same' : nextIfOver(1 / 2);
  if (lasts(7))
    return share(7 * DAY_MS, SINCE_MONDAY_MS) && share(7 * DAY_MS, SINCE_SUNDAY_MS)
      ? 'same'
      : nextIfOver(1 / 2);
  if (periodMs < 27 * DAY_MS) return nextIfOver(3 / 4);
  const months = Math.round(periodMs / DAY_MS / MONTH_DAYS);
  const isSame = Math.floor(monthOf(lastMs) / months) === Math.floor(monthOf(nextMs) / months);
  return isSame ? 'same' : nextIfOver(1 / 4);
}
