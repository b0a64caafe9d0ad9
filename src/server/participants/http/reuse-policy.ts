// Whether the connections to one HTTP service (a target) may be reused. Pure: time is passed in.
//
// HTTP/1.1 does not say which request a response belongs to. So if a service responds to a call
// twice, the second response is taken for that of the next call on the connection. That is a bug in
// a handler, and shows when the handler is called. So the first connections for each path and
// status are watched instead of reused: left idle for a while, to see whether a second response
// arrives. If one does, reuse is disabled: the target gets a new connection for each call.
//
// A call that races with the service's closing of an idle connection has an unknown outcome. So
// once a target has closed one earlier than expected, its idle connections are kept for only half
// as long as that one was idle.

import { withoutIds } from '../../../engine/transaction/index.ts';

/**
 * The bounds on how many connections are watched for each route (path and status). Within them, all
 * are watched until the route's first watch ends.
 */
const WATCHED_PER_ROUTE_MIN = 3;
const WATCHED_PER_ROUTE_MAX = 16;
/** Bounds the extra connections, because an id that looks like a word makes a new route. */
const CONCURRENT_WATCHES_MAX = 32;
const ROUTES_MAX = 256;
const ROUTE_LENGTH_MAX = 200;
/** How long reuse stays disabled, or the idle time stays shortened. */
const RESTRICTION_MS = 3_600_000;
/**
 * A floor for the idle time, because a service's restart also closes connections, and must not end
 * their reuse under load.
 */
const IDLE_MS_MIN = 250;

export class ReusePolicy {
  readonly #watchMs: number;
  readonly #onDuplicate: (gid: string | undefined) => void;
  /** For each path and status: how many connections were watched, and when the first watch ends. */
  readonly #routes = new Map<string, { count: number; readonly untilMs: number }>();
  /** When each of the present watches ends, in order. */
  readonly #watchEndsMs: number[] = [];
  #disabledUntilMs = -Infinity;
  #idleMsMax = Infinity;
  #shortenedUntilMs = -Infinity;

  constructor(watchMs: number, onDuplicate: (gid: string | undefined) => void) {
    this.#watchMs = watchMs;
    this.#onDuplicate = onDuplicate;
  }

  isReuseDisabled(nowMs: number): boolean {
    return nowMs < this.#disabledUntilMs;
  }

  idleMsMax(nowMs: number): number {
    return nowMs < this.#shortenedUntilMs ? this.#idleMsMax : Infinity;
  }

  limitIdleTime(wantedMs: number, nowMs: number): void {
    const idleMs = Math.max(IDLE_MS_MIN, wantedMs);
    if (idleMs >= this.idleMsMax(nowMs)) return;
    this.#idleMsMax = idleMs;
    this.#shortenedUntilMs = nowMs + RESTRICTION_MS;
  }

  /** How long to watch the connection after this response before closing it. 0: reusable. */
  watchMsAfter(path: string, status: number, nowMs: number): number {
    if (this.#watchMs === 0) return 0;
    const queryAt = path.indexOf('?');
    const bare = path.slice(0, Math.min(queryAt === -1 ? path.length : queryAt, ROUTE_LENGTH_MAX));
    const route = status === 200 ? withoutIds(bare) : `${status}${withoutIds(bare)}`;
    const watched = this.#routes.get(route) ?? { count: 0, untilMs: nowMs + this.#watchMs };
    const countMax = nowMs < watched.untilMs ? WATCHED_PER_ROUTE_MAX : WATCHED_PER_ROUTE_MIN;
    if (watched.count >= countMax) return 0;
    const ends = this.#watchEndsMs;
    while ((ends[0] ?? Infinity) <= nowMs) ends.shift();
    if (ends.length >= CONCURRENT_WATCHES_MAX) return 0;
    ends.push(nowMs + this.#watchMs);
    if (this.#routes.size >= ROUTES_MAX) this.#routes.clear();
    watched.count += 1;
    this.#routes.set(route, watched);
    return this.#watchMs;
  }

  /** `gid` identifies the last call on the connection. */
  onDuplicateResponse(gid: string | undefined, nowMs: number): void {
    this.#disabledUntilMs = nowMs + RESTRICTION_MS;
    this.#routes.clear();
    this.#onDuplicate(gid);
  }
}
