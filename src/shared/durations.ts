// The units in which people write durations, such as "30s". A day has 24 hours.

/** The milliseconds of each unit, the smallest first. */
export const UNITS_MS: ReadonlyMap<string, number> = new Map([
  ['ms', 1],
  ['s', 1_000],
  ['m', 60_000],
  ['h', 3_600_000],
  ['d', 86_400_000],
]);
