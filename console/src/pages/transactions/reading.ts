// Loads the list: the first page, more pages at either end, and updates of the visible rows.

import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useEffect, useId, useState } from 'react';
import { ApiError, call } from '../../data/index.ts';
import { isRefusal } from '../../data/reads.ts';
import { type Filter, inputOf, isUnfinished, UNFINISHED } from './filter.ts';
import {
  firstPageOf,
  type ListWindow,
  type Read,
  ROWS_MAX,
  type Summary,
  withEarlier,
  withLater,
} from './list-window.ts';

export const ONCE = { staleTime: Number.POSITIVE_INFINITY } as const;
export const LIVE = {
  meta: { live: true },
  refetchInterval: ({ state }: { state: { error: Error | null } }) =>
    !isRefusal(state.error) && 5_000,
};
const DEBOUNCE_MS = 120;
/** No transaction has this many rows, so only its summary is returned. */
const NO_ROWS = 2 ** 30;

function reader(signal: AbortSignal): Read {
  return (filter, cursor) => call('GET /v1/transactions', { ...inputOf(filter), cursor }, signal);
}

export function useDebounced(text: string): string {
  const [settled, setSettled] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), DEBOUNCE_MS);
    return () => clearTimeout(timer);
  }, [text]);
  return settled;
}

export function useFirstPage(filter: Filter, round: number) {
  return useQuery({
    ...ONCE,
    queryKey: ['list', filter, round],
    queryFn: ({ signal }) => firstPageOf(filter, reader(signal)),
    placeholderData: keepPreviousData,
  });
}

/** Like the rows, the total is as of the time at which the list began. One page needs no count. */
export function useTotal({ filter, beganMs, next }: ListWindow) {
  return useQuery({
    ...ONCE,
    queryKey: ['total', filter, beganMs],
    queryFn: ({ signal }) => call('GET /v1/count', inputOf(filter), signal),
    enabled: next !== null,
  }).data;
}

export function useListWindow(firstPage: ListWindow) {
  const id = useId();
  const [{ listWindow, turn }, setHeld] = useState({ listWindow: firstPage, turn: 0 });
  const [end, extend] = useState<'earlier' | 'later'>();
  const { data, error } = useQuery({
    ...LIVE,
    queryKey: ['more', id, turn, end],
    queryFn: ({ signal }) =>
      (end === 'earlier' ? withEarlier : withLater)(listWindow, reader(signal)),
    enabled: end !== undefined,
  });
  if (data !== undefined) {
    setHeld({ listWindow: data, turn: turn + 1 });
    extend(undefined);
  }
  return { listWindow, extend, isReading: end !== undefined, error };
}

/** The latest summaries by gid. Null means that the transaction was deleted. */
type Fresh = ReadonlyMap<string, Summary | null>;

async function readOne(gid: string, signal: AbortSignal): Promise<Summary | null> {
  if (gid === '.' || gid === '..') {
    // A browser cannot have these in a path. Of all gids that begin so, this one is listed first.
    const found = await call('GET /v1/transactions', { gidPrefix: gid, limit: 1 }, signal);
    return found.transactions.find((one) => one.gid === gid) ?? null;
  }
  try {
    return await call('GET /v1/transactions/{gid}', { gid, fromRow: NO_ROWS }, signal);
  } catch (error) {
    if (error instanceof ApiError && error.code === 'NO_SUCH_THING') return null;
    throw error;
  }
}

async function readAgain(rows: readonly Summary[], filter: Filter, signal: AbortSignal) {
  const times = rows.map(({ createdMs }) => Math.floor(createdMs));
  const span = { createdFromMs: Math.min(...times), createdToMs: Math.max(...times) };
  const { transactions } = await reader(signal)({ ...filter, ...span, statuses: UNFINISHED }, '');
  const fresh = new Map<string, Summary | null>();
  for (const { gid } of rows)
    fresh.set(gid, transactions.find((one) => one.gid === gid) ?? (await readOne(gid, signal)));
  return fresh;
}

/** Keeps the rows in view current, also those that no longer match. One that has finished cannot change. */
export function useFresh(inView: readonly Summary[], filter: Filter) {
  const [fresh, setFresh] = useState<Fresh>(new Map());
  const open = inView.filter(
    (row) => fresh.get(row.gid) !== null && isUnfinished((fresh.get(row.gid) ?? row).status),
  );
  const key = JSON.stringify(open.map(({ gid }) => gid));
  const { data, error } = useQuery({
    ...LIVE,
    queryKey: ['in view', key],
    queryFn: ({ signal }) => readAgain(open, filter, signal),
    enabled: useDebounced(key) === key && open.length > 0,
  });
  useEffect(() => {
    if (data === undefined) return;
    setFresh((before) => {
      const others = [...before].filter(([gid]) => !data.has(gid));
      return new Map([...others.slice(-ROWS_MAX), ...data]);
    });
  }, [data]);
  return { fresh, error };
}
