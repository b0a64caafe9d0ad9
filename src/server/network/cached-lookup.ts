// Caches the DNS lookups of peers for a second. Each of the connections to an unreachable peer is
// dialled about ten times a second, and a name that is not found goes through the resolver's whole
// search list.

import type { LookupFunction } from 'node:net';

type Result = Parameters<Parameters<LookupFunction>[2]>;

const TTL_MS = 1_000;

export function cachedLookup(
  lookup: LookupFunction,
  nowMs: () => number = () => performance.now(),
): LookupFunction {
  /** The oldest first. Expired results are dropped at each lookup, which bounds it. */
  const cache = new Map<string, { readonly untilMs: number; readonly result: Result }>();
  return (name, options, done) => {
    for (const [key, { untilMs }] of cache) {
      if (untilMs > nowMs()) break;
      cache.delete(key);
    }
    const key = JSON.stringify([name, options.family, options.hints, options.all]);
    const cached = cache.get(key);
    if (cached !== undefined) {
      process.nextTick(done, ...cached.result);
      return;
    }
    lookup(name, options, (...result) => {
      cache.delete(key);
      cache.set(key, { untilMs: nowMs() + TTL_MS, result });
      done(...result);
    });
  };
}
