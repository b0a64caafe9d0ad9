// The term of every log entry, so that the core never reads the disk for one. Memory grows with
// elections, not with entries: it stores runs of consecutive entries with the same term. The base
// is the last entry that was compacted away.
//
// Invariants: there is no gap between base.index + 1 and lastIndex. Terms never decrease. An
// unknown term is `undefined` and never 0, because two unknown terms must not look equal.
//
// Sources: paper §5.3 (consistency check and its accelerated backoff), thesis §10.1.

import { assertThat } from '../assert.ts';
import type { LogIndex, Term, TermRun } from '../types.ts';

export class TermIndex {
  #baseIndex: LogIndex;
  #baseTerm: Term;
  #lastIndex: LogIndex;
  /** Parallel arrays: the entries `[#firsts[i], #firsts[i + 1])` all have the term `#terms[i]`. */
  #firsts: LogIndex[] = [];
  #terms: Term[] = [];

  constructor(base: { readonly index: LogIndex; readonly term: Term }) {
    this.#baseIndex = base.index;
    this.#baseTerm = base.term;
    this.#lastIndex = base.index;
  }

  static recovered(
    base: { readonly index: LogIndex; readonly term: Term },
    runs: readonly TermRun[],
    lastIndex: LogIndex,
  ): TermIndex {
    const termIndex = new TermIndex(base);
    for (const [position, run] of runs.entries()) {
      const next = runs[position + 1]?.first ?? lastIndex + 1;
      assertThat(run.first === termIndex.#lastIndex + 1, `term run at ${run.first} leaves a hole`);
      assertThat(next > run.first, `term run at ${run.first} is empty`);
      termIndex.append(run.first, run.term);
      termIndex.#lastIndex = next - 1;
    }
    assertThat(termIndex.#lastIndex === lastIndex, `term runs end before ${lastIndex}`);
    return termIndex;
  }

  get baseIndex(): LogIndex {
    return this.#baseIndex;
  }

  get baseTerm(): Term {
    return this.#baseTerm;
  }

  get lastIndex(): LogIndex {
    return this.#lastIndex;
  }

  get lastTerm(): Term {
    return this.#terms.at(-1) ?? this.#baseTerm;
  }

  get runs(): readonly TermRun[] {
    return this.#firsts.map((first, position) => ({ first, term: this.#terms[position] ?? 0 }));
  }

  /** The term at `index`; undefined below the base and above the last entry. */
  termAt(index: LogIndex): Term | undefined {
    if (index > this.#lastIndex || index < this.#baseIndex) return undefined;
    if (index === this.#baseIndex) return this.#baseTerm;
    return this.#terms[this.#runOf(index)];
  }

  append(index: LogIndex, term: Term): void {
    assertThat(
      index === this.#lastIndex + 1,
      () => `entry ${index} does not follow ${this.#lastIndex}`,
    );
    const lastTerm = this.lastTerm;
    assertThat(
      term >= lastTerm,
      () => `entry ${index} of term ${term} follows one of term ${lastTerm}`,
    );
    if (this.#terms.length === 0 || term !== lastTerm) {
      this.#firsts.push(index);
      this.#terms.push(term);
    }
    this.#lastIndex = index;
  }

  /** Removes entries at and above `index`, which must be above the base. */
  truncateFrom(index: LogIndex): void {
    assertThat(index > this.#baseIndex, `truncation from ${index} reaches into the snapshot`);
    if (index > this.#lastIndex) return;
    while ((this.#firsts.at(-1) ?? 0) >= index) {
      this.#firsts.pop();
      this.#terms.pop();
    }
    this.#lastIndex = index - 1;
  }

  /** Moves the base up to an entry of this log. */
  compactTo(index: LogIndex): void {
    if (index <= this.#baseIndex) return;
    const term = this.termAt(index);
    assertThat(term !== undefined, `compaction to ${index} beyond the log`);
    if (index === this.#lastIndex) {
      this.#firsts = [];
      this.#terms = [];
    } else {
      const run = this.#runOf(index + 1);
      this.#firsts = this.#firsts.slice(run);
      this.#terms = this.#terms.slice(run);
      this.#firsts[0] = Math.max(this.#firsts[0] ?? 0, index + 1);
    }
    this.#baseIndex = index;
    this.#baseTerm = term;
  }

  /** Discards all entries, and sets a new base. */
  resetTo(index: LogIndex, term: Term): void {
    this.#baseIndex = index;
    this.#baseTerm = term;
    this.#lastIndex = index;
    this.#firsts = [];
    this.#terms = [];
  }

  /** The last index up to `index` with a term of at most `term`. Undefined if compacted. */
  lastWithTermAtMost(index: LogIndex, term: Term): LogIndex | undefined {
    let candidate = Math.min(index, this.#lastIndex);
    if (candidate < this.#baseIndex) return undefined;
    while (candidate > this.#baseIndex) {
      const run = this.#runOf(candidate);
      if ((this.#terms[run] ?? 0) <= term) return candidate;
      candidate = (this.#firsts[run] ?? 0) - 1;
    }
    return this.#baseTerm <= term ? this.#baseIndex : undefined;
  }

  /** The position in the arrays for `index`, which must be in the log. */
  #runOf(index: LogIndex): number {
    let low = 0;
    let high = this.#firsts.length - 1;
    if ((this.#firsts[high] ?? 0) <= index) return high;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if ((this.#firsts[middle] ?? 0) <= index) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}
