// Durations as messages show them.

import { UNITS_MS } from '../shared/durations.ts';

/** Formats a duration in its largest unit, with at most one decimal. */
export function durationText(ms: number): string {
  const [unit, unitMs] = [...UNITS_MS].findLast(([, size]) => ms >= size) ?? ['ms', 1];
  return `${Number((ms / unitMs).toFixed(1))}${unit}`;
}
