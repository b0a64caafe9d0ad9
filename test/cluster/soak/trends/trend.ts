// Decides whether a series of measurements rises. Pure.
//
// Garbage, backlogs and a busy host only ever add to a measurement, while a leak lifts the lowest ones too. So the
// period is cut into quarters, and their floors are compared. What has stopped growing by the second quarter is warm-up.

export interface Point {
  readonly atMs: number;
  readonly value: number;
}

export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

/** The larger of the two applies. */
export interface Tolerance {
  readonly absolute: number;
  /** Of the first quarter's floor. */
  readonly share: number;
}

export type Trend =
  | { readonly kind: 'tooFewSamples'; readonly counts: readonly number[] }
  | {
      readonly kind: 'steady' | 'rising';
      /** Of each quarter. */
      readonly floors: readonly number[];
      readonly growthMax: number;
    };

export const QUARTER_SAMPLES_MIN = 3;
/** Not the minimum, so that one low outlier in a long run does not decide. */
const FLOOR_QUANTILE = 0.1;

export function quantile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.floor(share * values.length)] ?? Number.NaN;
}

export function trendOf(points: readonly Point[], period: Period, tolerance: Tolerance): Trend {
  const quarterOf = (atMs: number): number =>
    Math.floor((4 * (atMs - period.fromMs)) / (period.toMs - period.fromMs));
  const quarters = [0, 1, 2, 3].map((quarter) =>
    points
      .filter(({ atMs, value }) => quarterOf(atMs) === quarter && Number.isFinite(value))
      .map(({ value }) => value),
  );
  const counts = quarters.map(({ length }) => length);
  if (period.toMs <= period.fromMs || Math.min(...counts) < QUARTER_SAMPLES_MIN)
    return { kind: 'tooFewSamples', counts };
  const floors = quarters.map((values) => quantile(values, FLOOR_QUANTILE));
  const [first = 0, second = 0, , last = 0] = floors;
  const growthMax = Math.max(tolerance.absolute, tolerance.share * first);
  const isRising = last - first > growthMax && last - second > growthMax / 2;
  return { kind: isRising ? 'rising' : 'steady', floors, growthMax };
}
