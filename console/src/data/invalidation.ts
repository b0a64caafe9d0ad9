// Which queries an event invalidates, and when they are refetched.

import type { QueryKey } from '@tanstack/react-query';
import type { ResponseOf } from '../../../src/contract/index.ts';
import { isRefusal, queryClient } from './reads.ts';
import { RefetchThrottle } from './refetch-throttle.ts';

export type ClusterEvent = ResponseOf<'GET /v1/events'>;

const APART_FROM_TRANSACTIONS =
  /^GET \/v1\/(node|members|settings|tokens|audit|topics|alerts|jobs|certificates|egress|backup|history|problems)/;

const cache = queryClient.getQueryCache();
const throttles = new WeakMap<object, RefetchThrottle>();

cache.subscribe((event) => {
  if (event.type === 'added') throttles.set(event.query, new RefetchThrottle());
  if (event.type !== 'updated') return;
  const { type } = event.action;
  const throttle = throttles.get(event.query);
  // Time spent waiting for a leader is not part of the cost of a read.
  if (type === 'fetch' || type === 'failed') throttle?.started(performance.now());
  if (type === 'success' || type === 'error') throttle?.ended(performance.now());
});

function liveQueries() {
  return cache.findAll({
    type: 'active',
    predicate: (query) => query.meta?.['live'] === true && !isRefusal(query.state.error),
  });
}

function concerns(event: ClusterEvent, [name, input]: QueryKey): boolean {
  if (event.kind === 'heartbeat') return false;
  if (event.kind !== 'change' || event.collections.length > 0) return true;
  if (APART_FROM_TRANSACTIONS.test(String(name))) return false;
  const gid = (input as { gid?: string } | undefined)?.gid;
  return gid === undefined || event.transactions.some((one) => one.gid === gid);
}

export function markReads(event: ClusterEvent): void {
  for (const query of liveQueries()) {
    if (concerns(event, query.queryKey)) throttles.get(query)?.mark();
  }
}

export function repeatDueReads(): void {
  for (const query of liveQueries()) {
    if (query.state.fetchStatus === 'idle' && throttles.get(query)?.isDue(performance.now())) {
      void queryClient.refetchQueries({ queryKey: query.queryKey, exact: true });
    }
  }
}
