// Silence is a time in which no node confirms a write to any client.

/** One fault, and the longest silence in each of its two parts. */
export interface Round {
  readonly fault: string;
  readonly duringMs: number;
  readonly healingMs: number;
}

/** `confirmedMs` is in ascending order. */
export function longestSilence(
  confirmedMs: readonly number[],
  fromMs: number,
  toMs: number,
): number {
  const within = confirmedMs.filter((atMs) => atMs > fromMs && atMs < toMs);
  return [...within, toMs].reduce(
    (longest, atMs, i) => Math.max(longest, atMs - (within[i - 1] ?? fromMs)),
    0,
  );
}

/** A table in Markdown, with a row for each of `faults` that has happened. */
export function silenceTable(faults: readonly string[], rounds: readonly Round[]): string {
  const rows = faults.flatMap((fault) => {
    const own = rounds.filter((round) => round.fault === fault);
    if (own.length === 0) return [];
    const sorted = own.map(({ duringMs }) => duringMs).sort((a, b) => a - b);
    const median = (sorted[(own.length - 1) >> 1]! + sorted[own.length >> 1]!) / 2;
    const healing = Math.max(...own.map(({ healingMs }) => healingMs));
    const figures = [own.length, median, sorted.at(-1)!, healing].map(Math.round);
    return [`| \`${fault}\` | ${figures.join(' | ')} |`];
  });
  return [
    '| fault | count | median silence, ms | longest silence, ms | longest while healing, ms |',
    '|---|---|---|---|---|',
    ...rows,
  ].join('\n');
}
