// The summaries of the unfinished transactions, in pages. Each page keeps its summaries merged, so
// a count of a large backlog goes through only the pages that have changed since the last count.
//
// Pages are filled in the order of the changes, so transactions that change often share few pages.

import { mergeAlike, type Summary } from './tally.ts';

const PAGE_LENGTH = 256;
/**
 * The most pages that one count merges. Merging a page costs more than counting it once, and the
 * page's next change undoes the merge.
 */
const MERGES_MAX = 16;

interface Page {
  readonly summaries: Map<string, Summary>;
  /** Undefined after a change. */
  merged: readonly Summary[] | undefined;
}

export class Summaries {
  readonly #pageLength: number;
  readonly #pages = new Set<Page>();
  readonly #pageOf = new Map<string, Page>();
  #newest: Page;

  constructor(pageLength = PAGE_LENGTH) {
    this.#pageLength = pageLength;
    this.#newest = this.#addPage();
  }

  has(gid: string): boolean {
    return this.#pageOf.has(gid);
  }

  /** The gid must have no summary. */
  add(summary: Summary): void {
    if (this.#newest.summaries.size >= this.#pageLength) {
      this.#newest.merged ??= mergeAlike(this.#newest.summaries.values());
      this.#newest = this.#addPage();
    }
    this.#newest.summaries.set(summary.gid, summary);
    this.#newest.merged = undefined;
    this.#pageOf.set(summary.gid, this.#newest);
  }

  /** Returns the summary that it has removed. */
  remove(gid: string): Summary | undefined {
    const page = this.#pageOf.get(gid);
    if (page === undefined) return undefined;
    const summary = page.summaries.get(gid);
    this.#pageOf.delete(gid);
    page.summaries.delete(gid);
    page.merged = undefined;
    // Sparse pages would take memory and time, so their summaries move to the newest page.
    if (page !== this.#newest && page.summaries.size < this.#pageLength / 4) {
      this.#pages.delete(page);
      for (const other of page.summaries.values()) this.add(other);
    }
    return summary;
  }

  expiredAt(nowMs: number): readonly Summary[] {
    const isExpired = ({ validUntilMs }: Summary): boolean => validUntilMs <= nowMs;
    return [...this.#pages]
      .filter(({ merged }) => merged?.some(isExpired) !== false)
      .flatMap(({ summaries }) => [...summaries.values()].filter(isExpired));
  }

  /** Covers every transaction once, mostly by merged summaries. */
  *merged(): Generator<Summary, void> {
    let mergeCount = 0;
    for (const page of this.#pages) {
      if (page.merged === undefined && mergeCount < MERGES_MAX) {
        page.merged = mergeAlike(page.summaries.values());
        mergeCount += 1;
      }
      yield* page.merged ?? page.summaries.values();
    }
  }

  #addPage(): Page {
    const page = { summaries: new Map<string, Summary>(), merged: undefined };
    this.#pages.add(page);
    return page;
  }
}
