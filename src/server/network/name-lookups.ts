// Resolves service names for HTTP and gRPC, with one lookup per name at a time and bounded
// concurrency.
//
// Node resolves names on half of libuv's thread pool, and a name whose DNS server is silent (does
// not respond) holds a thread for ten seconds. One service could otherwise take all of them, and
// block lookups for other services and for the cluster's nodes.
//
// So a name that is new, or has just failed slowly, is first probed by a query that needs no
// thread. The probe only shows whether its server responds. The result still comes from the thread,
// which also reads the hosts file.
//
// Invariant: names whose server is silent never take all concurrency slots, and names that were not
// found last time leave a slot for those that were. So unresolvable services do not delay the rest.

import dns from 'node:dns';
import type { LookupFunction } from 'node:net';

type Done = Parameters<LookupFunction>[2];

/** Whether a DNS server responds for a name, whatever its response is. */
export type DnsProbe = (name: string, done: (hasResponded: boolean) => void) => void;

/**
 * `silent`: the name's DNS server does not respond. `answered`: it responds. `found`: the last
 * lookup resolved the name.
 */
type NameStatus = 'silent' | 'answered' | 'found';

/** A name with a pending lookup. */
interface PendingName {
  readonly name: string;
  readonly sinceMs: number;
  readonly callbacks: Done[];
  /** `asked`: the DNS server is being probed. After that, the name waits in the queue. */
  state: 'asked' | 'waiting' | 'lookedUp' | 'givenUp';
}

interface Lookup {
  readonly pending: PendingName;
  readonly status: NameStatus;
  readonly begin: () => void;
}

/** Half of the eight lookup threads that Node has with the recommended `UV_THREADPOOL_SIZE=16`. */
const LOOKUPS_MAX = 4;
/** The concurrency limit for lookups of names that were not found last time. */
const NOT_FOUND_MAX = 3;
const SILENT_MAX = 2;
/** Each probe has a socket. */
const PROBES_MAX = 256;
/** A lookup that fails sooner blocks nothing, so it does not change the name's status. */
const SLOW_MS = 1_000;
/** A queued lookup is dropped after this long, when its callers have timed out anyway. */
const WAIT_MS_MAX = 5_000;
/** The size of the cache of name statuses. */
const NAMES_MAX = 10_000;

export class NameLookups {
  readonly #systemLookup: LookupFunction;
  readonly #probe: DnsProbe;
  readonly #nowMs: () => number;
  /** Pending lookups, in the order of their first request. */
  readonly #pending = new Map<string, PendingName>();
  /** Probes that have not started. */
  readonly #queuedProbes: (() => void)[] = [];
  #probesRunning = 0;
  /** Lookups that have not started. */
  #queue: Lookup[] = [];
  readonly #running: Record<NameStatus, number> = { silent: 0, answered: 0, found: 0 };
  /** The names whose status is known, so they need no probe. Nor does localhost (hosts file). */
  readonly #statuses = new Map<string, NameStatus>();

  constructor(
    systemLookup: LookupFunction = dns.lookup,
    probe: DnsProbe = probeServers,
    nowMs = () => performance.now(),
  ) {
    this.#systemLookup = systemLookup;
    this.#probe = probe;
    this.#nowMs = nowMs;
  }

  /** A lookup function for `connect`, which never passes it an IP address. */
  readonly lookup: LookupFunction = (name, options, done) => {
    const { family = 0, hints = 0, all = false } = options;
    const key = JSON.stringify([name, family, hints, all]);
    this.#expireQueued();
    const others = this.#pending.get(key);
    if (others !== undefined) {
      others.callbacks.push(done);
      return;
    }
    const pending: PendingName = {
      name,
      sinceMs: this.#nowMs(),
      callbacks: [done],
      state: 'asked',
    };
    this.#pending.set(key, pending);
    this.#findStatus(name, (status) => {
      pending.state = 'waiting';
      const begin = () => {
        const startedMs = this.#nowMs();
        pending.state = 'lookedUp';
        this.#running[status] += 1;
        this.#systemLookup(name, options, (...result) => {
          this.#running[status] -= 1;
          this.#pending.delete(key);
          if (result[0] === null) this.#remember(name, 'found');
          else if (this.#nowMs() - startedMs >= SLOW_MS) this.#failedSlowly(name, status);
          this.#expireQueued();
          this.#beginNext();
          for (const one of pending.callbacks) one(...result);
        });
      };
      this.#queue.push({ pending, status, begin });
      this.#beginNext();
    });
  };

  #findStatus(name: string, found: (status: NameStatus) => void): void {
    const known = name === 'localhost' ? 'found' : this.#statuses.get(name);
    if (known !== undefined) {
      found(known);
      return;
    }
    this.#queuedProbes.push(() => {
      this.#probesRunning += 1;
      this.#probe(name, (hasResponded) => {
        this.#probesRunning -= 1;
        this.#expireQueued();
        this.#startNextProbe();
        found(hasResponded ? 'answered' : 'silent');
      });
    });
    this.#startNextProbe();
  }

  #startNextProbe(): void {
    if (this.#probesRunning < PROBES_MAX) this.#queuedProbes.shift()?.();
  }

  #beginNext(): void {
    const at = this.#queue.findIndex(({ status }) => this.#hasSlot(status));
    if (at !== -1) this.#queue.splice(at, 1)[0]?.begin();
  }

  #hasSlot(status: NameStatus): boolean {
    const { silent, answered, found } = this.#running;
    if (silent + answered + found >= LOOKUPS_MAX) return false;
    if (status === 'found') return true;
    return silent + answered < NOT_FOUND_MAX && (status === 'answered' || silent < SILENT_MAX);
  }

  /** Times out the names that are still queued. */
  #expireQueued(): void {
    const untilMs = this.#nowMs() - WAIT_MS_MAX;
    let isAnyGivenUp = false;
    for (const [key, pending] of this.#pending) {
      if (pending.sinceMs > untilMs) break;
      if (pending.state !== 'waiting') continue;
      isAnyGivenUp = true;
      pending.state = 'givenUp';
      this.#pending.delete(key);
      const error = Object.assign(new Error(`getaddrinfo EAI_AGAIN ${pending.name}`), {
        code: 'EAI_AGAIN',
      });
      // Deferred, because a callback may start another lookup.
      process.nextTick(() => {
        for (const one of pending.callbacks) one(error, '');
      });
    }
    if (!isAnyGivenUp) return;
    this.#queue = this.#queue.filter(({ pending }) => pending.state !== 'givenUp');
  }

  #failedSlowly(name: string, status: NameStatus): void {
    // The server's outage may be temporary, so probe it next time.
    if (status === 'found') this.#statuses.delete(name);
    // The probe succeeded but the lookup was slow, so a later probe would mislead too.
    else if (status === 'answered') this.#remember(name, 'silent');
  }

  #remember(name: string, status: NameStatus): void {
    if (this.#statuses.size >= NAMES_MAX) this.#statuses.clear();
    this.#statuses.set(name, status);
  }
}

/** Two tries, so that one lost packet does not mark a name silent. Both take about 2 s. */
const PROBE_OPTIONS = { timeout: 500, tries: 2 };

const probeServers: DnsProbe = (name, done) => {
  // A new resolver each time, because a long-lived one would miss changed name servers.
  const resolver = new dns.Resolver(PROBE_OPTIONS);
  resolver.resolve4(name, (error) => done(error?.code !== dns.TIMEOUT));
};
