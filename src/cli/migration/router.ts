// `assent cutover serve`: the router, a proxy at dtm's address that sends each request to dtm or to
// Assent during a migration. It follows the migration phase that the cluster stores
// (contract/migration.ts lists the phases). The "store" is dtm's database.
//
// Invariant: the router reports a phase to the cluster before it acts on it, so it never restarts
// in an earlier one. The exception is `hold` (nothing new goes to dtm), which it reports when the
// last request to dtm has ended.

import type { BlockList } from 'node:net';
import { hostname } from 'node:os';
import type { Cluster } from '../cluster.ts';
import { Failure, messageOf } from '../failure.ts';
import type { DtmConfig } from './dtm-config.ts';
import { type Forward, Listeners } from './listeners.ts';
import { openStore } from './open-store.ts';
import { firstPhaseOf, pair, requirePairable } from './pairing.ts';
import { type Migration, type Phase, reachedPhase } from './phases.ts';
import { backendOfNewGids, Routing } from './routing.ts';
import { requireFenced, requireSameStore } from './same-store.ts';
import type { DtmStore } from './store.ts';
import { copyTopicsBack } from './topics-back.ts';
import { Transfer } from './transfer.ts';
import { Upstream } from './upstream.ts';

type ByProtocol<T> = Readonly<Record<'http' | 'grpc', T>>;

export interface RouterOptions {
  readonly host: string | undefined;
  /** The networks that it serves besides this machine. */
  readonly trusted: BlockList;
  readonly ports: ByProtocol<number>;
  readonly dtm: ByProtocol<string>;
  readonly assent: ByProtocol<readonly string[]>;
  readonly ca: Buffer | undefined;
  /** The token that is added to requests without credentials. */
  readonly serviceToken: string | undefined;
}

const POLL_MS = 50;
const REPORT_MS = 1_000;
const COUNT_MS = 5_000;
const COUNTED_MAX = 10_000;

/** The proxy at dtm's address that sends each request to dtm or to Assent during a migration. */
export class Router {
  readonly #cluster: Cluster;
  readonly #config: DtmConfig;
  readonly #options: RouterOptions;
  readonly #routing: Routing;
  readonly #upstreams: Readonly<Record<'dtm' | 'assent', ByProtocol<Upstream>>>;
  readonly #listeners: Listeners;
  readonly #atStart: Migration;
  #store: DtmStore;
  #reported: Phase;
  #reportedMs = Number.NEGATIVE_INFINITY;
  #countedMs = Number.NEGATIVE_INFINITY;
  #problem: string | null = null;
  #unfinishedInDtm: number | null = null;

  constructor(
    cluster: Cluster,
    store: DtmStore,
    config: DtmConfig,
    options: RouterOptions,
    migration: Migration,
  ) {
    this.#cluster = cluster;
    this.#store = store;
    this.#config = config;
    this.#options = options;
    this.#listeners = new Listeners((...request) => this.#forward(...request), options.trusted);
    this.#atStart = migration;
    this.#reported = reachedPhase(migration);
    const { dtm, assent, ca } = options;
    this.#upstreams = {
      dtm: { http: new Upstream([dtm.http]), grpc: new Upstream([dtm.grpc]) },
      assent: { http: new Upstream(assent.http, ca), grpc: new Upstream(assent.grpc, ca) },
    };
    const ports = {
      statusInDtm: (gid: string) => this.#store.statusOf(gid),
      isInAssent: (gid: string) => this.#isInAssent(gid),
      importOne: (gid: string) => this.#importOne(gid),
      nowMs: () => performance.now(),
    };
    this.#routing = new Routing(ports, this.#reported);
  }

  /** Yields its state at the start, and whenever its phase or its problem changes. */
  async *run(): AsyncGenerator<Migration> {
    try {
      // Fails now if the store cannot be read.
      await this.#store.statusOf('-');
      const phase = await firstPhaseOf(this.#cluster, this.#store, this.#atStart);
      // In this phase the router no longer reads the store. So it first checks that all unfinished
      // transactions there are fenced: changed so that dtm leaves them alone.
      if (phase === 'assent') await requireFenced(this.#store);
      if (phase !== 'dtm') await pair(this.#cluster, this.#store);
      this.#routing.enter(phase);
      let migration = await this.#report(phase);
      await this.#listen();
      let lastState = '';
      do {
        const state = JSON.stringify([migration.router?.phase, migration.router?.problem]);
        if (state !== lastState) yield migration;
        lastState = state;
        migration = await this.#follow(migration);
      } while (await this.#cluster.pause(POLL_MS));
    } finally {
      await this.#listeners.close();
      for (const backend of Object.values(this.#upstreams))
        for (const one of Object.values(backend)) one.close();
      await this.#store.close();
    }
  }

  async #listen(): Promise<void> {
    try {
      await this.#listeners.listen(this.#options.host, this.#options.ports);
    } catch (error) {
      const hint = "dtm needs other ports than the router, or the router other ones than dtm's.";
      throw new Failure('failed', 'LISTEN', `the router cannot listen: ${messageOf(error)}`, hint);
    }
  }

  /** While the cluster does not respond, the router stays in its phase. */
  async #follow(last: Migration): Promise<Migration> {
    try {
      const migration = await this.#cluster.call('GET /v1/migration', {}, { keepAlive: true });
      const { phase } = migration;
      if (phase === this.#reported && phase === this.#routing.phase) this.#problem = null;
      else if (await this.#tryToEnter(migration)) return await this.#report(phase);
      if (performance.now() - this.#reportedMs < REPORT_MS) return migration;
      this.#countUnfinished();
      return await this.#report(this.#reported);
    } catch (error) {
      // NOT_POSSIBLE means that another router has taken over.
      if (!(error instanceof Failure) || error.code === 'NOT_POSSIBLE') throw error;
      return last;
    }
  }

  async #tryToEnter(migration: Migration): Promise<boolean> {
    const { phase } = migration;
    const routing = this.#routing;
    const backend = backendOfNewGids(phase);
    try {
      if (phase === 'import' || phase === 'back' || routing.phase === 'back')
        await this.#reopenStore();
      if (phase !== routing.phase) await this.#checkStore(migration);
      if (phase !== 'import' && phase !== 'assent' && backend !== backendOfNewGids(routing.phase)) {
        if (backend === 'assent') await requireSameStore(this.#store, this.#upstreams.dtm.http);
        await pair(this.#cluster, this.#store);
        routing.holdTopics(true);
        if (routing.inFlight.topics > 0) return false;
        await this.#copyTopics(phase);
        if (phase === 'hold') await this.#report('split');
      }
      if (phase !== 'hold') await this.#report(phase);
      if (phase !== routing.phase) routing.enter(phase);
      this.#problem = null;
      return phase !== 'hold' || routing.inFlight.dtm === 0;
    } catch (error) {
      routing.holdTopics(false);
      this.#problem = messageOf(error).slice(0, 1_000).toWellFormed();
      await this.#cluster.pause(REPORT_MS);
      return false;
    }
  }

  /** @throws unless the cluster's migration belongs to this store */
  async #checkStore(migration: Migration): Promise<void> {
    if (migration.phase === 'assent') await this.#reopenStore();
    await requirePairable(this.#cluster, this.#store, migration);
    if (migration.phase === 'assent') await requireFenced(this.#store);
  }

  /** Reopens a BoltDB store: the import renames its file, and a restarted dtm creates a new one. */
  async #reopenStore(): Promise<void> {
    if (this.#config.store.driver !== 'boltdb') return;
    const [old, fresh] = [this.#store, await openStore(this.#config.store)];
    this.#store = fresh;
    await old.close();
  }

  async #copyTopics(phase: Phase): Promise<void> {
    if (phase !== 'back') {
      await this.#transfer().sendTopics({
        keepOthers: this.#routing.phase === 'dtm',
        dryRun: false,
      });
    } else if (await copyTopicsBack(this.#cluster, this.#store, this.#upstreams.dtm.http)) {
      await this.#report(this.#reported);
      await this.#cluster.pause(this.#config.topicDelayMs + 500);
    }
  }

  async #report(phase: Phase): Promise<Migration> {
    const report = {
      name: `${hostname()}:${this.#options.ports.http}`,
      phase,
      problem: this.#problem,
      unfinishedInDtm: this.#unfinishedInDtm,
      ...this.#routing.stats,
    };
    const migration = await this.#cluster.call('POST /v1/migration/router', report, {
      effect: 'idempotent',
    });
    this.#reported = phase;
    this.#reportedMs = performance.now();
    return migration;
  }

  /** Counts dtm's unfinished transactions in the background. */
  #countUnfinished(): void {
    if (performance.now() - this.#countedMs < COUNT_MS) return;
    this.#countedMs = Number.POSITIVE_INFINITY;
    const count = async (): Promise<number | null> => {
      if (this.#routing.phase === 'assent') return null;
      let sum = 0;
      for await (const { length } of this.#store.summaries('unfinished')) {
        sum += length;
        if (sum >= COUNTED_MAX) break;
      }
      return Math.min(sum, COUNTED_MAX);
    };
    void count()
      .catch(() => null)
      .then((sum) => {
        this.#unfinishedInDtm = sum;
        this.#countedMs = performance.now();
      });
  }

  #transfer(): Transfer {
    return new Transfer(this.#cluster, this.#store, this.#config.settings);
  }

  async #isInAssent(gid: string): Promise<boolean> {
    const { found } = await this.#cluster.call(
      'POST /v1/migration/lookup',
      { gids: [gid] },
      { effect: 'none', keepAlive: true },
    );
    return found[0] !== 'absent';
  }

  async #importOne(gid: string): Promise<void> {
    const [failed] = await this.#transfer().send([gid], false);
    if (failed !== undefined) throw new Error(`it cannot be imported from dtm: ${failed.problem}`);
  }

  readonly #forward: Forward = (request, subject, protocol) =>
    this.#routing.route(subject, (backend) => {
      const upstream = this.#upstreams[backend][protocol];
      if (backend === 'dtm') return upstream.once(request, protocol);
      const { serviceToken } = this.#options;
      const credentials =
        serviceToken === undefined ? {} : { authorization: `Bearer ${serviceToken}` };
      const headers = { ...credentials, ...request.headers };
      return upstream.retrying({ ...request, headers }, protocol, subject !== 'topics');
    });
}
