// Finds the members whose wall clocks differ from the others', from one poll of all members. Pure.

import { CLOCK_AGREEMENT_MS } from '../../raft/index.ts';

export interface ClockSample {
  /** The member's wall clock minus that of the polling node, in the middle of the round trip. */
  readonly offsetMs: number;
  /** Half of the round trip. */
  readonly errorMs: number;
}

/** With fewer clocks, nobody can tell which one is wrong. */
const SAMPLES_MIN = 3;

/**
 * For each sample, how far its clock is ahead of the median. Undefined: the clock agrees, or a slow
 * response explains the difference.
 */
export function clockErrorsOf(
  samples: readonly (ClockSample | undefined)[],
): readonly (number | undefined)[] {
  const known = samples.filter((sample) => sample !== undefined);
  const sorted = known.toSorted((one, other) => one.offsetMs - other.offsetMs);
  const median = known.length < SAMPLES_MIN ? undefined : sorted[(known.length - 1) >> 1];
  return samples.map((sample) => {
    if (sample === undefined || median === undefined) return undefined;
    const aheadMs = sample.offsetMs - median.offsetMs;
    const isWrong = Math.abs(aheadMs) > CLOCK_AGREEMENT_MS + sample.errorMs + median.errorMs;
    return isWrong ? Math.round(aheadMs) : undefined;
  });
}
