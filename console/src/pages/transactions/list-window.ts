// The window of the infinite list that the browser holds.
//
// Invariants
//   1. The window has about ROWS_MAX rows at most. A page that is dropped at the top keeps only its
//      cursor.
//   2. A row that it holds never changes its place among the others, and nothing that was created after the first page joins it.

import type { ResponseOf } from '../../../../src/contract/index.ts';
import { createdUntil, type Filter, isByGid } from './filter.ts';

type Result = ResponseOf<'GET /v1/transactions'>;
export type Summary = Result['transactions'][number];
export type Read = (filter: Filter, cursor: string) => Promise<Result>;

interface Page {
  readonly cursor: string;
  readonly rows: readonly Summary[];
}

export interface ListWindow {
  readonly filter: Filter;
  readonly beganMs: number;
  readonly pages: readonly Page[];
  readonly earlier: readonly { readonly cursor: string; readonly count: number }[];
  readonly next: string | null;
  /** How many requests in a row have found nothing. */
  readonly emptyCount: number;
}

export const ROWS_MAX = 2_000;

export function rowsOf({ pages }: Pick<ListWindow, 'pages'>): Summary[] {
  return pages.flatMap(({ rows }) => rows);
}

export async function firstPageOf(filter: Filter, read: Read): Promise<ListWindow> {
  const { transactions: rows, next, nowMs } = await read(filter, '');
  const pages = rows.length === 0 ? [] : [{ cursor: '', rows }];
  return { filter, beganMs: nowMs, pages, earlier: [], next, emptyCount: 0 };
}

export async function withLater(listWindow: ListWindow, read: Read): Promise<ListWindow> {
  const { filter, beganMs, next: cursor, emptyCount } = listWindow;
  if (cursor === null) return listWindow;
  const { transactions, next } = await read(createdUntil(filter, beganMs), cursor);
  const rows = notIn(listWindow, transactions);
  if (rows.length === 0) return { ...listWindow, next, emptyCount: emptyCount + 1 };
  const pages = [...listWindow.pages, { cursor, rows }];
  const earlier = [...listWindow.earlier];
  while (rowsOf({ pages }).length > ROWS_MAX) {
    for (const page of pages.splice(0, 1))
      earlier.push({ cursor: page.cursor, count: page.rows.length });
  }
  return { ...listWindow, pages, earlier, next, emptyCount: 0 };
}

/** Cursors only go forwards, and more rows may match now, so this reads until it reaches the loaded rows. */
export async function withEarlier(listWindow: ListWindow, read: Read): Promise<ListWindow> {
  const { filter, beganMs } = listWindow;
  const [first] = rowsOf(listWindow);
  const earlier = [...listWindow.earlier];
  let found: Page | undefined;
  let cursor = earlier.pop()?.cursor ?? null;
  while (first !== undefined && cursor !== null && cursor !== listWindow.pages[0]?.cursor) {
    const { transactions, next } = await read(createdUntil(filter, beganMs), cursor);
    const rows = notIn(listWindow, transactions).filter((row) => comesBefore(row, first, filter));
    if (rows.length > 0) {
      if (found !== undefined) earlier.push({ cursor: found.cursor, count: found.rows.length });
      found = { cursor, rows };
    }
    cursor = rows.length < transactions.length ? null : next;
  }
  const pages = [...(found === undefined ? [] : [found]), ...listWindow.pages];
  let { next } = listWindow;
  while (rowsOf({ pages }).length > ROWS_MAX) next = pages.pop()?.cursor ?? next;
  return { ...listWindow, pages, earlier, next, emptyCount: 0 };
}

/**
 * Counts the rows of the current first page that were missing when the list began. Those that moved
 * up from below are not new.
 */
export function newCount(firstPage: ListWindow, head: readonly Summary[]): number {
  const { filter, beganMs, next } = firstPage;
  const last = rowsOf(firstPage).at(-1);
  return notIn(firstPage, head).filter(
    (row) =>
      next === null ||
      row.createdMs > beganMs ||
      (last !== undefined && comesBefore(row, last, filter)),
  ).length;
}

function notIn(listWindow: ListWindow, rows: readonly Summary[]): Summary[] {
  const held = new Set(rowsOf(listWindow).map(({ gid }) => gid));
  return rows.filter(({ gid }) => !held.has(gid));
}

function comesBefore(one: Summary, other: Summary, filter: Filter): boolean {
  const newerMs = isByGid(filter) ? 0 : Math.floor(one.createdMs) - Math.floor(other.createdMs);
  return newerMs === 0 ? one.gid < other.gid : newerMs > 0;
}
