// The HTTP/1.1 keep-alive pool for one address of a target service, with one connection per call.
// Its owner limits the concurrency. It replaces undici, which takes more CPU (docs/internals/benchmarks.md),
// and rejects responses that dtm accepts.
//
// Invariant: the event loop polls a used connection before another request is written to it. So we
// notice if the service has closed it, or has sent unsolicited bytes. If the service closes it
// later, the request is not sent again, because it may have taken effect.

import { errors } from 'undici';
import type { HttpProxy } from '../../../base/addresses.ts';
import type { Cancel, Clock } from '../../../base/ports.ts';
import { DEFAULT_PARTICIPANTS_CONFIG, type ParticipantsConfig } from '../config.ts';
import type { ConnectionBudget, IdleConnectionHolder } from './connection-budget.ts';
import { lengthOf } from './form.ts';
import {
  type ConnectionDeps,
  Http1Connection,
  RequestHeads,
  type WrittenRequest,
} from './http1-connection.ts';
import type { DispatchedCall, HttpConnections } from './ports.ts';
import type { ReusePolicy } from './reuse-policy.ts';
import type { ThreadConnections } from './thread-connections.ts';

/**
 * An idle connection is closed this long before the service's keep-alive timeout, so that no
 * request races with that.
 */
const BEFORE_CLOSE_MS = 2000;
/** Below the 60 s after which common load balancers close an idle connection. */
const EXTENDED_KEEP_ALIVE_MS_MAX = 50_000;
/**
 * Throttles the scans for expired connections: they are at least `idle count / SCANNED_PER_MS` ms
 * apart. Expiry is also checked on reuse.
 */
const SCANNED_PER_MS = 50;

interface PoolDeps extends Pick<ConnectionDeps, 'clock' | 'scheduler' | 'lookup' | 'tls'> {
  /** Shared by all addresses of the target. */
  readonly reuse: ReusePolicy;
  /** Shared by all targets. */
  readonly budget?: ConnectionBudget;
  /** Required for an https target. */
  readonly threads?: ThreadConnections;
  /** With a proxy, `lookup` resolves the proxy's name. */
  readonly proxy?: HttpProxy | undefined;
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
  readonly #heads: RequestHeads;
  readonly #connectionDeps: ConnectionDeps;
  readonly #all = new Set<Http1Connection>();
  /** Idle connections, the most recently used at the end. */
  #idle: Http1Connection[] = [];
  /** Connections whose responses ended since `#dispatchQueued` last ran. */
  #justFreed: Http1Connection[] = [];
  #waiting: DispatchedCall[] = [];
  /** Calls that wait for a just-freed connection. Each waits once, so that it cannot starve. */
  #postponed: DispatchedCall[] = [];
  #isDispatchScheduled = false;
  /** Connections have closed since `#dispatchQueued` last ran. */
  #needsPruning = false;
  #cancelIdleTimer: Cancel | undefined;
  #isClosed = false;
  #allClosed: (() => void) | undefined;

  constructor(origin: string, deps: PoolDeps, config: ParticipantsConfig) {
    const { host, hostname, port, protocol } = new URL(origin);
    const isSecure = protocol === 'https:';
    if (isSecure && deps.threads === undefined) throw new Error(`${origin} needs TLS`);
    const usualPort = isSecure ? 443 : 80;
    this.#reuse = deps.reuse;
    this.#budget = deps.budget;
    this.#clock = deps.clock;
    this.#keepAliveMs = config.keepAliveMs;
    // Any value but the default may stand for a firewall's idle timeout, so it is a strict limit.
    const mayExtend = isSecure && config.keepAliveMs === DEFAULT_PARTICIPANTS_CONFIG.keepAliveMs;
    this.#keepAliveMsPerConnection = mayExtend ? config.keepAliveMsPerTlsConnection : 0;
    const forwarder = isSecure ? undefined : deps.proxy;
    this.#heads = new RequestHeads(host, forwarder);
    this.#connectionDeps = {
      ...deps,
      threads:
        isSecure || deps.threads?.ioThreadsOf(origin) !== undefined ? deps.threads : undefined,
      target: origin,
      tunnel: isSecure ? deps.proxy : undefined,
      hostname: forwarder?.host ?? hostname.replace(/^\[(.*)\]$/, '$1'),
      port: forwarder?.port ?? (port === '' ? usualPort : Number(port)),
      connectTimeoutMs: config.connectTimeoutMs,
      lastHead: { known: undefined },
      freed: (connection) => this.#freed(connection),
      onDuplicateResponse: (gid) => this.#onDuplicateResponse(gid),
      closedByService: (connection) => this.#closedByService(connection),
      closed: (connection) => this.#forget(connection),
    };
  }

  get idleCount(): number {
    return this.#idle.length + this.#justFreed.length;
  }

  dispatch(call: DispatchedCall): void {
    this.#waiting.push(call);
    this.#scheduleDispatch();
  }

  closeOldestIdle(): boolean {
    let oldest = this.#idle.shift();
    while (oldest?.isClosed === true) oldest = this.#idle.shift();
    oldest?.close(idleTooLong());
    return oldest !== undefined;
  }

  async close(why?: string): Promise<void> {
    this.#isClosed = true;
    this.#cancelIdleTimer?.();
    for (const call of [...this.#postponed.splice(0), ...this.#waiting.splice(0)])
      call.onResponseError(undefined, destroyed(why));
    const done = new Promise<void>((resolve) => {
      this.#allClosed = resolve;
    });
    for (const connection of this.#all) connection.close(destroyed(why));
    if (this.#all.size > 0) await done;
  }

  #scheduleDispatch(): void {
    if (this.#isDispatchScheduled) return;
    this.#isDispatchScheduled = true;
    this.#clock.defer(() => this.#dispatchQueued());
  }

  #dispatchQueued(): void {
    this.#isDispatchScheduled = false;
    const nowMs = this.#clock.monotonicMs();
    if (this.#needsPruning) this.#prune(nowMs);
    const calls = this.#waiting;
    const justFreed = this.#justFreed;
    this.#waiting = [];
    this.#justFreed = [];
    const postponed = this.#postponed;
    this.#postponed = [];
    for (const call of postponed) this.#send(call, this.#takeIdle(nowMs));
    let soonIdleCount = justFreed.length;
    for (const call of calls) {
      const connection = this.#takeIdle(nowMs);
      if (connection === undefined && soonIdleCount > 0) {
        soonIdleCount -= 1;
        this.#postponed.push(call);
        this.#scheduleDispatch();
      } else {
        this.#send(call, connection);
      }
    }
    for (const connection of justFreed) this.#keep(connection, nowMs);
  }

  #send(call: DispatchedCall, idle: Http1Connection | undefined): void {
    const request = this.#isClosed ? destroyed() : this.#requestOf(call);
    if (request instanceof Error) {
      if (idle !== undefined) this.#addIdle(idle);
      call.onResponseError(undefined, request);
    } else if (idle === undefined) {
      this.#budget?.opening();
      this.#all.add(new Http1Connection(this.#connectionDeps, request));
    } else {
      idle.send(request);
    }
  }

  #requestOf(call: DispatchedCall): WrittenRequest | Error {
    const { method, path, headers, body } = call;
    const bodyBytes = lengthOf(body);
    const head = this.#heads.make(method, path, headers, bodyBytes);
    return head instanceof Error
      ? head
      : { handler: call, path, gid: call.gid, head, body, bodyBytes };
  }

  #takeIdle(nowMs: number): Http1Connection | undefined {
    for (;;) {
      const connection = this.#idle.pop();
      if (connection === undefined) return undefined;
      if (connection.isClosed) continue;
      if (connection.idleUntilMs > nowMs && !this.#reuse.isReuseDisabled(nowMs)) return connection;
      connection.close(idleTooLong());
    }
  }

  #freed(connection: Http1Connection): void {
    this.#justFreed.push(connection);
    this.#scheduleDispatch();
  }

  #onDuplicateResponse(gid: string | undefined): void {
    this.#reuse.onDuplicateResponse(gid, this.#clock.monotonicMs());
    const error = new errors.SocketError('the service has answered another call twice');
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

  #keep(connection: Http1Connection, nowMs: number): void {
    const reopenMs = this.#all.size * this.#keepAliveMsPerConnection;
    const idleMs = Math.min(
      Math.max(this.#keepAliveMs, Math.min(reopenMs, EXTENDED_KEEP_ALIVE_MS_MAX)),
      connection.keepAliveMs - BEFORE_CLOSE_MS,
      this.#reuse.idleMsMax(nowMs),
    );
    if (idleMs <= 0 || this.#reuse.isReuseDisabled(nowMs)) connection.close(idleTooLong());
    if (connection.isClosed) return;
    connection.idleSinceMs = nowMs;
    const { lastPath, status } = connection;
    const watchMs = lastPath === undefined ? 0 : this.#reuse.watchMsAfter(lastPath, status, nowMs);
    if (watchMs > 0) {
      const cancel = this.#clock.after(watchMs, () => connection.close(idleTooLong()));
      this.#watched.set(connection, cancel);
    } else {
      // Never extends the deadline: if no request was written after all, the service's idle timer
      // still runs from the previous one.
      connection.idleUntilMs = Math.min(connection.idleUntilMs, nowMs + idleMs);
      this.#addIdle(connection);
      this.#scheduleIdleExpiry(nowMs);
    }
  }

  #addIdle(connection: Http1Connection): void {
    if (this.#idle.push(connection) === 1) this.#budget?.hasIdle(this);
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
        if (one.idleUntilMs <= endMs) one.close(idleTooLong());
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
    if (this.#all.size > 0) return;
    this.#budget?.forget(this);
    this.#allClosed?.();
  }
}

function destroyed(why = 'The client is destroyed'): Error {
  return new errors.ClientDestroyedError(why);
}

function idleTooLong(): Error {
  return new errors.InformationalError('idle for too long');
}
