// Reading from /v1, and reading again when something has changed.

import {
  keepPreviousData,
  QueryClient,
  type UseQueryResult,
  useQuery,
} from '@tanstack/react-query';
import type { AnswerOf, EndpointName, InputOf } from '../../../src/contract/index.ts';
import { ApiError, call, identity, lostSinceMs } from './call.ts';

const RETRIES = 4;
const POLL_MS = 5_000;

/** Whether asking again can help, as it does during an election. */
export function isPassing(error: unknown): boolean {
  return error instanceof ApiError && [0, 429, 503, 504].includes(error.status);
}

export const queryClient = new QueryClient({
  defaultOptions: {
    queries: {
      retry: (failures, error) => failures < RETRIES && isPassing(error),
      retryDelay: (failures) => 250 * 2 ** failures,
      // A page that is opened again must not begin with what was true when it was left.
      gcTime: 0,
      // A browser without the internet calls itself offline, and may still reach the node.
      networkMode: 'always',
      refetchOnWindowFocus: (query) => query.meta?.['live'] === true,
    },
    mutations: { networkMode: 'always', retry: false, gcTime: 0 },
  },
});

interface ReadOptions {
  readonly enabled?: boolean;
  /** False reads it once. That is for reads which go into the audit log. */
  readonly live?: boolean;
  /** How often it is read although no event tells of a change. */
  readonly everyMs?: number;
  /** Shows the answer to the input before until the new one has come. */
  readonly keepPrevious?: boolean;
}

export function useRead<N extends Extract<EndpointName, `GET ${string}`>>(
  name: N,
  input: InputOf<N>,
  { enabled = true, live = true, everyMs = POLL_MS, keepPrevious = false }: ReadOptions = {},
): UseQueryResult<AnswerOf<N>> {
  const read: UseQueryResult = useQuery({
    queryKey: [name, input],
    queryFn: ({ signal }): Promise<unknown> => call(name, input, signal),
    enabled,
    meta: { live },
    staleTime: live ? 0 : Number.POSITIVE_INFINITY,
    refetchInterval: ({ state }) => live && !isRefusal(state.error) && everyMs,
    placeholderData: keepPrevious ? keepPreviousData : undefined,
  });
  return read as UseQueryResult<AnswerOf<N>>;
}

/** Asking again would get the same answer, and a denial would fill the audit log. */
export function isRefusal(error: unknown): boolean {
  return error instanceof ApiError && [400, 401, 403].includes(error.status);
}

/** Reads all that is shown again, now. */
export function refresh(): void {
  void queryClient.invalidateQueries({
    predicate: (query) => query.meta?.['live'] === true && !isRefusal(query.state.error),
  });
}

lostSinceMs.subscribe(() => {
  if (lostSinceMs.get() === null) refresh();
});

// When another tab logs in, the new pages replace the old ones at once, and would inherit what these have read.
let readFor = identity.get()?.csrf;
identity.subscribe(() => {
  const before = readFor;
  readFor = identity.get()?.csrf;
  if (before !== undefined && before !== readFor)
    queryClient.removeQueries({ predicate: ({ queryKey }) => queryKey[0] !== 'identity' });
});
