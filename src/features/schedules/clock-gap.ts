// The wall-clock times that a time zone skips when daylight saving begins.

const DAY_MS = 86_400_000;

/** Gives the zone's offset from UTC at an instant. */
export type OffsetAt = (timeMs: number) => number;

export function offsetsOf(timeZone: string): OffsetAt {
  const format = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' });
  return (timeMs) => {
    const [, sign, hours = 0, minutes = 0] =
      /GMT([+-])(\d+):(\d+)/.exec(format.format(timeMs)) ?? [];
    return (sign === '-' ? -60_000 : 60_000) * (60 * Number(hours) + Number(minutes));
  };
}

/**
 * If the zone skips the wall-clock time `wallMs`, returns the instant at which the skipped span
 * ends. Returns undefined if that wall-clock time exists.
 */
export function endOfGap(offsetAt: OffsetAt, wallMs: number): number | undefined {
  const [before, after] = [offsetAt(wallMs - DAY_MS), offsetAt(wallMs + DAY_MS)];
  let [earlyMs, lateMs] = [wallMs - after, wallMs - before];
  if (after <= before || offsetAt(earlyMs) === after || offsetAt(lateMs) === before)
    return undefined;
  while (lateMs - earlyMs > 1) {
    const middleMs = Math.floor((earlyMs + lateMs) / 2);
    if (offsetAt(middleMs) === before) earlyMs = middleMs;
    else lateMs = middleMs;
  }
  return lateMs;
}
