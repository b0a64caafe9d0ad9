// Records which past occurrences of a schedule have not run, as spans of time called gaps. Only the
// gaps are stored, so the record stays small, and outlives the retention of the runs. Pure.
//
// Invariant: a time at which a run has started is in no gap, or in a gap that is in doubt or
// forgotten.

/** The times from `fromMs` to just before `untilMs`. */
export interface Gap {
  readonly fromMs: number;
  readonly untilMs: number;
  readonly state: Exclude<OccurrenceState, 'ran'>;
}

/**
 * `in_doubt`: the occurrence may have run, or another occurrence may have run for its period.
 * `forgotten`: the occurrence is older than the gaps that are kept, so a record that it has run may
 * have been lost.
 */
export type OccurrenceState = 'ran' | 'not_run' | 'in_doubt' | 'forgotten';

const GAPS_MAX = 64;

/**
 * Returns the state of the occurrence at `timeMs`. Up to `doubtMs`, such as the end of a restore,
 * `not_run` is reported as `in_doubt`, because the occurrence may have run without a record.
 */
export function stateAt(gaps: readonly Gap[], timeMs: number, doubtMs: number): OccurrenceState {
  const gap = gaps.find(({ fromMs, untilMs }) => fromMs <= timeMs && timeMs < untilMs);
  if (gap === undefined) return 'ran';
  return gap.state === 'not_run' && timeMs <= doubtMs ? 'in_doubt' : gap.state;
}

/**
 * Sets the state of a span of time. Beyond `GAPS_MAX` gaps, the oldest merge into one forgotten
 * gap.
 */
export function withSpan(
  gaps: readonly Gap[],
  fromMs: number,
  untilMs: number,
  state: OccurrenceState,
): readonly Gap[] {
  if (fromMs >= untilMs) return gaps;
  const before = gaps
    .filter((gap) => gap.fromMs < fromMs)
    .map((gap) => ({ ...gap, untilMs: Math.min(gap.untilMs, fromMs) }));
  const added = state === 'ran' ? [] : [{ fromMs, untilMs, state }];
  const after = gaps
    .filter((gap) => gap.untilMs > untilMs)
    .map((gap) => ({ ...gap, fromMs: Math.max(gap.fromMs, untilMs) }));
  const merged: Gap[] = [];
  for (const gap of [...before, ...added, ...after]) {
    const last = merged.at(-1);
    if (last?.untilMs === gap.fromMs && last.state === gap.state)
      merged[merged.length - 1] = { ...last, untilMs: gap.untilMs };
    else merged.push(gap);
  }
  const newestFolded = merged.length > GAPS_MAX ? merged.at(-GAPS_MAX) : undefined;
  if (newestFolded === undefined) return merged;
  const folded: Gap = { fromMs: 0, untilMs: newestFolded.untilMs, state: 'forgotten' };
  return [folded, ...merged.slice(1 - GAPS_MAX)];
}
