// The HTTP/1.1 keep-alive pool for one address of a target service, with one connection per call.
// undici's own pool cannot watch connections for duplicate responses (reuse-policy.ts), shorten its
// idle time, or share a bound with other pools (connection-budget.ts).
//
// Invariant: undici has the event loop poll a used connection before another request is written to it. So we
// notice if the service has closed it, or has sent unsolicited bytes. If the service closes it
// later, the request is not sent again, because it may have taken effect.

import { type Dispatcher, errors } from 'undici';
import type { HttpProxy } from '../../../base/addresses.ts';
import type { Cancel, Clock } from '../../../base/ports.ts';
import { DEFAULT_PARTICIPANTS_CONFIG, type ParticipantsConfig } from '../config.ts';
import type { FairScheduler } from '../fair-scheduler.ts';
import type { ConnectionBudget, IdleConnectionHolder } from './connection-budget.ts';
import { type DialDeps, dialerOf } from './dial.ts';
import { type ConnectionDeps, Http1Connection, NOT_REUSABLE } from './http1-connection.ts';
import type { DispatchedCall, HttpConnections } from './ports.ts';
import type { ReusePolicy } from './reuse-policy.ts';

/** Below the 60 s after which common load balancers close an idle connection. */
const EXTENDED_KEEP_ALIVE_MS_MAX = 50_000;
/**
 * Throttles the scans for expired connections: they are at least `idle count / SCANNED_PER_MS` ms
 * apart. Expiry is also checked on reuse.
 */
const SCANNED_PER_MS = 50;

interface PoolDeps extends DialDeps {
  readonly scheduler: FairScheduler;
  /** Shared by all addresses of the target. */
  readonly reuse: ReusePolicy;
  /** Shared by all targets. */
  readonly budget?: ConnectionBudget;
}

/** The keep-alive pool for one address, with or without TLS. */
export class Http1Pool implements HttpConnections, IdleConnectionHolder {
  readonly #clock: Clock;
  readonly #keepAliveMs: number;
  readonly #keepAliveMsPerConnection: number;
  readonly #reuse: ReusePolicy;
  readonly #budget: ConnectionBudget | undefined;
  /**
   * Connections that are not reused, but watched for a duplicate response and then closed
   * (reuse-policy.ts).
   */
  readonly #watched = new Map<Http1Connection, Cancel>();
  readonly #connectionDeps: ConnectionDeps;
  readonly #all = new Set<Http1Connection>();
  /** Idle connections, the most recently used at the end. */
  #idle: Http1Connection[] = [];
  #waiting: DispatchedCall[] = [];
  #isDispatchScheduled = false;
  /** Connections have closed since `#dispatchQueued` last ran. */
  #needsPruning = false;
  #cancelIdleTimer: Cancel | undefined;
  #isClosed = false;

  constructor(origin: string, deps: PoolDeps, config: ParticipantsConfig) {
    const isSecure = origin.startsWith('https:');
    this.#reuse = deps.reuse;
    this.#budget = deps.budget;
    this.#clock = deps.clock;
    this.#keepAliveMs = config.keepAliveMs;
    // Any value but the default may stand for a firewall's idle timeout, so it is a strict limit.
    const mayExtend = isSecure && config.keepAliveMs === DEFAULT_PARTICIPANTS_CONFIG.keepAliveMs;
    this.#keepAliveMsPerConnection = mayExtend ? config.keepAliveMsPerTlsConnection : 0;
    this.#connectionDeps = {
      scheduler: deps.scheduler,
      origin,
      dial: dialerOf(origin, deps, config.connectTimeoutMs),
      requestOf: requestMaker(new URL(origin), isSecure ? undefined : deps.proxy),
      freed: (connection) => this.#keep(connection),
      returned: (call) => this.dispatch(call),
      onDuplicateResponse: (gid) => this.#onDuplicateResponse(gid),
      closedByService: (connection) => this.#closedByService(connection),
      closed: (connection) => this.#forget(connection),
    };
  }

  get idleCount(): number {
    return this.#idle.length;
  }

  dispatch(call: DispatchedCall): void {
    this.#waiting.push(call);
    this.#scheduleDispatch();
  }

  closeOldestIdle(): boolean {
    let oldest = this.#idle.shift();
    while (oldest?.isClosed === true) oldest = this.#idle.shift();
    oldest?.close(NOT_REUSABLE);
    return oldest !== undefined;
  }

  async close(why?: string): Promise<void> {
    this.#isClosed = true;
    this.#cancelIdleTimer?.();
    const error = destroyed(why);
    for (const call of this.#waiting.splice(0)) call.onResponseError(undefined, error);
    for (const connection of this.#all) connection.close(error);
  }

  /** Deferred, so that a call that begins when another ends finds that call's connection idle. */
  #scheduleDispatch(): void {
    if (this.#isDispatchScheduled) return;
    this.#isDispatchScheduled = true;
    this.#clock.defer(() => this.#dispatchQueued());
  }

  #dispatchQueued(): void {
    this.#isDispatchScheduled = false;
    const nowMs = this.#clock.monotonicMs();
    if (this.#needsPruning) this.#prune(nowMs);
    for (const call of this.#waiting.splice(0)) {
      if (this.#isClosed) call.onResponseError(undefined, destroyed());
      else (this.#takeIdle(nowMs) ?? this.#open()).send(call);
    }
  }

  #open(): Http1Connection {
    this.#budget?.opening();
    const connection = new Http1Connection(this.#connectionDeps);
    this.#all.add(connection);
    return connection;
  }

  #takeIdle(nowMs: number): Http1Connection | undefined {
    for (;;) {
      const connection = this.#idle.pop();
      if (connection === undefined) return undefined;
      if (connection.isClosed) continue;
      if (connection.idleUntilMs > nowMs && !this.#reuse.isReuseDisabled(nowMs)) return connection;
      connection.close(NOT_REUSABLE);
    }
  }

  #onDuplicateResponse(gid: string | undefined): void {
    this.#reuse.onDuplicateResponse(gid, this.#clock.monotonicMs());
    const error = new errors.SocketError('the service has responded twice to one request');
    for (const connection of [...this.#all]) if (connection.isReused) connection.close(error);
  }

  #closedByService({ idleSinceMs }: Http1Connection): void {
    const nowMs = this.#clock.monotonicMs();
    const idleMs = nowMs - idleSinceMs;
    // A close after `keepAliveMs` only limits the extension of that time.
    const floorMs = idleMs > this.#keepAliveMs ? this.#keepAliveMs : 0;
    this.#reuse.limitIdleTime(Math.max(floorMs, idleMs / 2), nowMs);
    this.#pruneLater();
  }

  /**
   * Prunes once per event loop iteration, because thousands of connections close together when a
   * service restarts.
   */
  #pruneLater(): void {
    if (this.#idle.length === 0 || this.#isClosed) return;
    this.#needsPruning = true;
    this.#scheduleDispatch();
  }

  #prune(nowMs: number): void {
    this.#needsPruning = false;
    this.#idle = this.#idle.filter((one) => !one.isClosed);
    const idleMsMax = this.#reuse.idleMsMax(nowMs);
    const outliving = this.#idle.filter((one) => one.idleUntilMs > one.idleSinceMs + idleMsMax);
    if (outliving.length === 0) return;
    for (const one of outliving) one.idleUntilMs = one.idleSinceMs + idleMsMax;
    this.#cancelIdleTimer?.();
    this.#cancelIdleTimer = undefined;
    if (!this.#isClosed) this.#scheduleIdleExpiry(nowMs);
  }

  #keep(connection: Http1Connection): void {
    const nowMs = this.#clock.monotonicMs();
    const reopenMs = this.#all.size * this.#keepAliveMsPerConnection;
    const idleMs = Math.min(
      Math.max(this.#keepAliveMs, Math.min(reopenMs, EXTENDED_KEEP_ALIVE_MS_MAX)),
      this.#reuse.idleMsMax(nowMs),
    );
    if (idleMs <= 0 || this.#reuse.isReuseDisabled(nowMs)) connection.close(NOT_REUSABLE);
    if (connection.isClosed) return;
    connection.idleSinceMs = nowMs;
    const { lastPath, status } = connection;
    const watchMs = lastPath === undefined ? 0 : this.#reuse.watchMsAfter(lastPath, status, nowMs);
    if (watchMs > 0) {
      const cancel = this.#clock.after(watchMs, () => connection.close(NOT_REUSABLE));
      this.#watched.set(connection, cancel);
    } else {
      // Never extends the deadline: if no request was written after all, the service's idle timer
      // still runs from the previous one.
      connection.idleUntilMs = Math.min(connection.idleUntilMs, nowMs + idleMs);
      if (this.#idle.push(connection) === 1) this.#budget?.hasIdle(this);
      this.#scheduleIdleExpiry(nowMs);
    }
  }

  /** One timer serves all idle connections. It fires when the first may have expired. */
  #scheduleIdleExpiry(nowMs: number): void {
    if (this.#cancelIdleTimer !== undefined || this.#idle.length === 0) return;
    const firstMs = this.#idle.reduce((first, one) => Math.min(first, one.idleUntilMs), Infinity);
    const delayMs = Math.max(firstMs - nowMs, Math.floor(this.#idle.length / SCANNED_PER_MS));
    this.#cancelIdleTimer = this.#clock.after(delayMs, () => {
      this.#cancelIdleTimer = undefined;
      const endMs = this.#clock.monotonicMs();
      const kept = this.#idle.filter((one) => !one.isClosed && one.idleUntilMs > endMs);
      for (const one of this.#idle) {
        if (one.idleUntilMs <= endMs) one.close(NOT_REUSABLE);
      }
      this.#idle = kept;
      this.#scheduleIdleExpiry(endMs);
    });
  }

  #forget(connection: Http1Connection): void {
    if (this.#all.delete(connection)) this.#budget?.closed();
    this.#watched.get(connection)?.();
    this.#watched.delete(connection);
    this.#pruneLater();
    if (this.#all.size === 0) this.#budget?.forget(this);
  }
}

function destroyed(why = 'The client is destroyed'): Error {
  return new errors.ClientDestroyedError(why);
}

/** With a `proxy`, requests are sent to it in plaintext, in absolute form. */
function requestMaker(
  { hostname, origin }: URL,
  proxy: HttpProxy | undefined,
): (call: DispatchedCall) => Dispatcher.DispatchOptions {
  const authorization = proxy?.authorization;
  const forProxy = authorization === undefined ? [] : ['Proxy-Authorization', authorization];
  return ({ method, path, headers, body }) => ({
    method,
    path: proxy === undefined ? path : origin + path,
    headers: forProxy.length === 0 ? headers : forProxy.concat(headers),
    // Pass one buffer. undici would write a list of chunks only some time after `onRequestStart`,
    // which is the last check that the request may be sent.
    body: body === null || body instanceof Uint8Array ? body : Buffer.concat(body),
    // Without these, a Host header or a DELETE with a body would cost the connection.
    servername: hostname,
    reset: false,
  });
}
