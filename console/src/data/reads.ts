// Queries to /v1, refetched when their data changes.

import {
  keepPreviousData,
  QueryClient,
  type UseQueryResult,
  useQuery,
} from '@tanstack/react-query';
import type { EndpointName, InputOf, ResponseOf } from '../../../src/contract/index.ts';
import { ApiError, call, identity, lostSinceMs } from './call.ts';

const RETRIES = 4;
const POLL_MS = 5_000;

/** Whether a retry can help, as during an election. */
export function isTransient(error: unknown): boolean {
  return error instanceof ApiError && [0, 429, 503, 504].includes(error.status);
}

export const queryClient = new QueryClient({
  defaultOptions: {
    queries: {
      retry: (failures, error) => failures < RETRIES && isTransient(error),
      retryDelay: (failures) => 250 * 2 ** failures,
      // A page that is reopened must not start with stale data.
      gcTime: 0,
      // A browser without internet access reports offline, but may still reach the node.
      networkMode: 'always',
      refetchOnWindowFocus: (query) => query.meta?.['live'] === true,
    },
    mutations: { networkMode: 'always', retry: false, gcTime: 0 },
  },
});

interface ReadOptions {
  readonly enabled?: boolean;
  /** False fetches it only once, for reads that are audited. */
  readonly live?: boolean;
  /** The polling interval, in the absence of events. */
  readonly everyMs?: number;
  /** Keeps the previous input's data until the new response arrives. */
  readonly keepPrevious?: boolean;
}

export function useRead<N extends Extract<EndpointName, `GET ${string}`>>(
  name: N,
  input: InputOf<N>,
  { enabled = true, live = true, everyMs = POLL_MS, keepPrevious = false }: ReadOptions = {},
): UseQueryResult<ResponseOf<N>> {
  const read: UseQueryResult = useQuery({
    queryKey: [name, input],
    queryFn: ({ signal }): Promise<unknown> => call(name, input, signal),
    enabled,
    meta: { live },
    staleTime: live ? 0 : Number.POSITIVE_INFINITY,
    refetchInterval: ({ state }) => live && !isRefusal(state.error) && everyMs,
    placeholderData: keepPrevious ? keepPreviousData : undefined,
  });
  return read as UseQueryResult<ResponseOf<N>>;
}

/** A retry would get the same response, and denials would fill the audit log. */
export function isRefusal(error: unknown): boolean {
  return error instanceof ApiError && [400, 401, 403].includes(error.status);
}

/** Refetches everything that is shown. */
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
