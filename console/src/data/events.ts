// The event stream. It only lowers latency: without it, pages poll every few seconds.

import { createStore, useStore } from '../store.ts';
import { href, pathPrefix } from './address.ts';
import { heldToken, lostSinceMs } from './call.ts';
import { type ClusterEvent, markReads, repeatDueReads } from './invalidation.ts';

const TICK_MS = 200;
/** Two heartbeats were missed. */
const SILENCE_MAX_MS = 25_000;
const PAUSE_MAX_MS = 8_000;
const KINDS: readonly ClusterEvent['kind'][] = ['change', 'cluster', 'resync', 'heartbeat'];

const streamState = createStore<'live' | 'connecting' | 'polling'>('connecting');

class EventStream {
  #source: EventSource | undefined;
  #index: number | undefined;
  #failures = 0;
  /** When an open stream is given up, or a closed one is opened. */
  #dueMs = 0;

  tick(): void {
    if (document.hidden) {
      // A browser has six connections per node for all its tabs. Later, refetching is cheaper than
      // catching up.
      this.close();
      this.#index = undefined;
      return;
    }
    repeatDueReads();
    if (performance.now() < this.#dueMs) return;
    if (this.#source === undefined) this.#open();
    else this.#fail();
  }

  /** The node is responding again, so skip the backoff. */
  skipBackoff(): void {
    if (this.#source === undefined) this.#dueMs = 0;
  }

  close(): void {
    this.#source?.close();
    this.#source = undefined;
    this.#dueMs = 0;
    streamState.set(this.#failures > 1 ? 'polling' : 'connecting');
  }

  #open(): void {
    this.#source = new EventSource(href(`${pathPrefix()}/v1/events`, { after: this.#index }));
    this.#dueMs = performance.now() + SILENCE_MAX_MS;
    this.#source.addEventListener('error', () => this.#fail());
    for (const kind of KINDS) {
      this.#source.addEventListener(kind, ({ data }: MessageEvent<string>) =>
        this.#receive(JSON.parse(data) as ClusterEvent),
      );
    }
  }

  #receive(event: ClusterEvent): void {
    this.#index = event.index;
    this.#failures = 0;
    this.#dueMs = performance.now() + SILENCE_MAX_MS;
    streamState.set('live');
    // A stream starts with a `cluster` event, which invalidates every query, so a gap loses
    // nothing.
    markReads(event);
  }

  #fail(): void {
    this.#failures += 1;
    this.close();
    this.#dueMs = performance.now() + Math.min(PAUSE_MAX_MS, 250 * 2 ** this.#failures);
    // The queries detect whether the node is down or the login has expired.
    markReads({ kind: 'resync', index: this.#index ?? 0 });
  }
}

/** Follows the events until the returned function is called. */
export function followEvents(): () => void {
  if (heldToken.get() !== undefined) {
    // An EventSource cannot send a token.
    streamState.set('polling');
    return () => streamState.set('connecting');
  }
  const stream = new EventStream();
  const timer = setInterval(() => stream.tick(), TICK_MS);
  const unsubscribe = lostSinceMs.subscribe(() => stream.skipBackoff());
  stream.tick();
  return () => {
    clearInterval(timer);
    unsubscribe();
    stream.close();
  };
}

export function useConnection() {
  const sinceMs = useStore(lostSinceMs);
  const state = useStore(streamState);
  return { state: sinceMs === null ? state : ('lost' as const), lostSinceMs: sinceMs };
}
