// The window of the infinite list that the browser holds.
//
// Invariants
//   1. It has about ROWS_MAX rows at most. Of a page that was dropped at the top, only the cursor is kept.
//   2. A row that it holds never changes its place among the others, and nothing that was created after the first page joins it.

import type { AnswerOf } from '../../../../src/contract/index.ts';
import { createdUntil, type Filter, isByGid } from './filter.ts';

type Answer = AnswerOf<'GET /v1/transactions'>;
export type Summary = Answer['transactions'][number];
export type Read = (filter: Filter, cursor: string) => Promise<Answer>;

interface Page {
  readonly cursor: string;
  readonly rows: readonly Summary[];
}

export interface Stretch {
  readonly filter: Filter;
  readonly beganMs: number;
  readonly pages: readonly Page[];
  readonly earlier: readonly { readonly cursor: string; readonly count: number }[];
  readonly next: string | null;
  /** How many requests in a row have found nothing. */
  readonly emptyCount: number;
}

export const ROWS_MAX = 2_000;

export function rowsOf({ pages }: Pick<Stretch, 'pages'>): Summary[] {
  return pages.flatMap(({ rows }) => rows);
}

export async function begun(filter: Filter, read: Read): Promise<Stretch> {
  const { transactions: rows, next, nowMs } = await read(filter, '');
  const pages = rows.length === 0 ? [] : [{ cursor: '', rows }];
  return { filter, beganMs: nowMs, pages, earlier: [], next, emptyCount: 0 };
}

export async function withLater(stretch: Stretch, read: Read): Promise<Stretch> {
  const { filter, beganMs, next: cursor, emptyCount } = stretch;
  if (cursor === null) return stretch;
  const { transactions, next } = await read(createdUntil(filter, beganMs), cursor);
  const rows = notIn(stretch, transactions);
  if (rows.length === 0) return { ...stretch, next, emptyCount: emptyCount + 1 };
  const pages = [...stretch.pages, { cursor, rows }];
  const earlier = [...stretch.earlier];
  while (rowsOf({ pages }).length > ROWS_MAX) {
    for (const page of pages.splice(0, 1))
      earlier.push({ cursor: page.cursor, count: page.rows.length });
  }
  return { ...stretch, pages, earlier, next, emptyCount: 0 };
}

/** Cursors lead only forwards, and more may match than before. So this reads on until it meets what is held. */
export async function withEarlier(stretch: Stretch, read: Read): Promise<Stretch> {
  const { filter, beganMs } = stretch;
  const [first] = rowsOf(stretch);
  const earlier = [...stretch.earlier];
  let found: Page | undefined;
  let cursor = earlier.pop()?.cursor ?? null;
  while (first !== undefined && cursor !== null && cursor !== stretch.pages[0]?.cursor) {
    const { transactions, next } = await read(createdUntil(filter, beganMs), cursor);
    const rows = notIn(stretch, transactions).filter((row) => comesBefore(row, first, filter));
    if (rows.length > 0) {
      if (found !== undefined) earlier.push({ cursor: found.cursor, count: found.rows.length });
      found = { cursor, rows };
    }
    cursor = rows.length < transactions.length ? null : next;
  }
  const pages = [...(found === undefined ? [] : [found]), ...stretch.pages];
  let { next } = stretch;
  while (rowsOf({ pages }).length > ROWS_MAX) next = pages.pop()?.cursor ?? next;
  return { ...stretch, pages, earlier, next, emptyCount: 0 };
}

/** How many of the first page as it is now were missing when the list began. Those that moved up from below are not new. */
export function newCount(beginning: Stretch, head: readonly Summary[]): number {
  const { filter, beganMs, next } = beginning;
  const last = rowsOf(beginning).at(-1);
  return notIn(beginning, head).filter(
    (row) =>
      next === null ||
      row.createdMs > beganMs ||
      (last !== undefined && comesBefore(row, last, filter)),
  ).length;
}

function notIn(stretch: Stretch, rows: readonly Summary[]): Summary[] {
  const held = new Set(rowsOf(stretch).map(({ gid }) => gid));
  return rows.filter(({ gid }) => !held.has(gid));
}

function comesBefore(one: Summary, other: Summary, filter: Filter): boolean {
  const newerMs = isByGid(filter) ? 0 : Math.floor(one.createdMs) - Math.floor(other.createdMs);
  return newerMs === 0 ? one.gid < other.gid : newerMs > 0;
}
