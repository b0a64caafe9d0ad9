// Formats the events of one run of a fault-injection test as the lines of a timeline. No I/O.

import { durationText } from '../durations.ts';
import { pluralize } from './words.ts';

/** A shorter pause is not worth mentioning. */
const PAUSE_MS_MIN = 60_000;

export interface Line {
  readonly atMs: number;
  text: string;
}

/** Merges consecutive equal lines into one, with their count. */
export function timelineOf(lines: readonly Line[], startMs: number): readonly string[] {
  const groups: { readonly first: Line; last: Line; count: number }[] = [];
  for (const line of lines) {
    const group = groups.at(-1);
    if (group?.first.text === line.text) {
      group.last = line;
      group.count += 1;
    } else groups.push({ first: line, last: line, count: 1 });
  }
  return groups.map(({ first, last, count }, at) => {
    const pauseMs = first.atMs - (groups[at - 1]?.last.atMs ?? startMs);
    const pause = pauseMs < PAUSE_MS_MIN ? '' : `${durationText(pauseMs)} later: `;
    const repeats = ` (${pluralize(count, 'time')} in ${durationText(last.atMs - first.atMs)})`;
    return pause + first.text + (count === 1 ? '' : repeats);
  });
}
