// `assent import dtm`: copies the transactions of dtm's database (the store) into the cluster.
//
// It pairs the store with the cluster by a shared id (pairing.ts), fences dtm off by giving its
// unfinished transactions the status `moving`, imports and verifies them, and seals the store by
// making them `moved` (store.ts). The router is the proxy at dtm's address (router.ts).
//
// The importer keeps no checkpoint. It imports what the cluster lacks, so an interrupted run can be
// repeated.

import type { OutputOf } from '../../contract/command.ts';
import type { ResponseOf } from '../../contract/index.ts';
import type { Cluster } from '../cluster.ts';
import { Failure } from '../failure.ts';
import type { Progress } from '../progress.ts';
import { numberText } from '../text.ts';
import type { DtmConfig } from './dtm-config.ts';
import { storeName } from './open-store.ts';
import { pair, pairingOf, requirePairable } from './pairing.ts';
import { type Migration, reachedPhase, setPhase } from './phases.ts';
import { type DtmStore, stageOf, type TransactionSummary } from './store.ts';
import { NOT_FENCED, type Problem, Transfer } from './transfer.ts';

export type ImportReport = OutputOf<'import'>;
type Counts = { -readonly [K in keyof ImportReport['unfinished']]: number };

export interface ImportOptions {
  readonly skipInvalid: boolean;
  /** Takes the store over from another cluster, including what that cluster has imported. */
  readonly adopts?: boolean;
  /** Finished transactions that ended earlier are left out. */
  readonly finishedSinceMs: number;
  readonly reason: string | undefined;
}

const PROBLEMS_SHOWN_MAX = 1_000;
const PROBLEMS_MAX = 100_000;
/** Pages in flight, so that the store, this process and the leader work at the same time. */
const PAGES_IN_FLIGHT_MAX = 3;

const MOVED_BUT_ABSENT =
  'an earlier import has moved it, and this cluster does not have it: it is lost, was abandoned, or has expired';
const IMPORTED_BUT_UNFENCED =
  'Assent has imported this gid from another store, or from a copy of this one';

type Verb = 'checked' | 'imported' | 'verified';
type Found = ResponseOf<'POST /v1/migration/lookup'>['found'][number];

function noCounts(): Counts {
  return { inStore: 0, inAssent: 0, invalid: 0, leftOut: 0 };
}

/** Fences dtm's store, copies its transactions and topics into the cluster, and verifies them. */
export class Importer {
  readonly #cluster: Cluster;
  readonly #store: DtmStore;
  readonly #config: DtmConfig;
  readonly #options: ImportOptions;
  readonly #transfer: Transfer;
  readonly #problems = new Map<string, string>();
  readonly #startedMs = performance.now();
  #counts = { unfinished: noCounts(), finished: noCounts() };
  #importedCount = 0;
  #topicCount = 0;
  /**
   * Whether to import transactions that an earlier import marked `moved`. Normally not: one that
   * this cluster lacks may have finished here and expired, and would run again.
   */
  #importsMoved = false;

  constructor(cluster: Cluster, store: DtmStore, config: DtmConfig, options: ImportOptions) {
    this.#cluster = cluster;
    this.#store = store;
    this.#config = config;
    this.#options = options;
    this.#transfer = new Transfer(cluster, store, config.settings);
  }

  /** Changes nothing, and works while dtm runs. */
  async check(which: 'unfinished' | 'all', progress: Progress): Promise<ImportReport> {
    const migration = await this.#cluster.call('GET /v1/migration', {});
    const { adopts = false } = this.#options;
    const isAdopting =
      adopts && (await pairingOf(this.#cluster, this.#store, migration)) === 'otherCluster';
    if (!isAdopting) await requirePairable(this.#cluster, this.#store, migration);
    this.#importsMoved =
      isAdopting || (adopts && (await this.#store.readMarker())?.isAdopted === true);
    this.#topicCount = await this.#transfer.sendTopics({ keepOthers: true, dryRun: true });
    await this.#pass(which, 'checked', progress);
    return this.#report(false);
  }

  async run(progress: Progress): Promise<ImportReport> {
    const { skipInvalid, adopts = false, reason } = this.#options;
    const migration = await this.#cluster.call('GET /v1/migration', {});
    requireNoTraffic(migration);
    await this.#requireContent(migration);
    const { isAdopted } = await pair(this.#cluster, this.#store, adopts);
    this.#importsMoved = adopts && isAdopted;
    const reached = reachedPhase(migration);
    // Copy topics only while dtm gets the new transactions. In other phases Assent's are newer.
    if (reached === 'dtm' || reached === 'back') {
      await this.#transfer.sendTopics({ keepOthers: reached === 'dtm', dryRun: false });
    }
    await this.#store.fence();
    await setPhase(this.#cluster, { phase: 'import', reason }, 0);
    // Forget the problems from `check`, except IMPORTED_BUT_UNFENCED, which cannot be detected
    // again after the fence.
    for (const [gid, problem] of this.#problems)
      if (problem !== IMPORTED_BUT_UNFENCED) this.#problems.delete(gid);
    await this.#pass('unfinished', 'imported', progress);
    await this.#pass('all', 'imported', progress);
    const importedCount = this.#importedCount;
    await this.#pass('all', 'verified', progress);
    if (this.#importedCount > importedCount || [...this.#problems.values()].includes(NOT_FENCED)) {
      const hint = 'Stop every dtm that uses this store, and run the import again.';
      throw new Failure(
        'notPossible',
        'NOT_POSSIBLE',
        "dtm's store has changed during the import",
        hint,
      );
    }
    if (this.#problems.size > 0 && !skipInvalid) return this.#report(false);
    await setPhase(this.#cluster, { phase: 'assent', reason });
    await this.#store.seal();
    await setPhase(this.#cluster, { phase: 'assent', isSealed: true }, 0);
    return this.#report(true);
  }

  /**
   * Rejects an empty store, which is probably the wrong one. Importing it would complete the
   * migration without dtm's transactions.
   */
  async #requireContent({ router }: Migration): Promise<void> {
    if (router?.isLive === true && router.unfinishedInDtm === 0) return;
    for await (const summaries of this.#store.summaries('all')) if (summaries.length > 0) return;
    if ((await this.#store.topics()).length > 0) return;
    throw new Failure(
      'notPossible',
      'NOT_POSSIBLE',
      `${storeName(this.#config.store)} has no transactions and no topics`,
      "Give the import dtm's configuration file, environment variables and bolt file.",
    );
  }

  async #pass(which: 'unfinished' | 'all', verb: Verb, progress: Progress): Promise<void> {
    this.#counts = { unfinished: noCounts(), finished: noCounts() };
    const running: Promise<void>[] = [];
    try {
      for await (const summaries of this.#store.summaries(which)) {
        const page = this.#page(summaries, verb);
        // The page is awaited later, and must not count as an unhandled rejection until then.
        page.catch(() => undefined);
        if (running.push(page) >= PAGES_IN_FLIGHT_MAX) await running.shift();
        const { unfinished, finished } = this.#counts;
        progress.update(`${numberText(unfinished.inStore + finished.inStore)} ${verb}`);
      }
      await Promise.all(running);
    } finally {
      await Promise.allSettled(running);
    }
  }

  async #page(all: readonly TransactionSummary[], verb: Verb): Promise<void> {
    const countsOf = ({ status }: TransactionSummary): Counts =>
      this.#counts[stageOf(status) === 'finished' ? 'finished' : 'unfinished'];
    const summaries = all.filter((summary) => {
      const isOld =
        stageOf(summary.status) === 'finished' && summary.updateMs < this.#options.finishedSinceMs;
      countsOf(summary).inStore += 1;
      countsOf(summary).leftOut += Number(isOld);
      return !isOld;
    });
    if (summaries.length === 0) return;
    const gids = summaries.map(({ gid }) => gid);
    const { found } = await this.#cluster.call(
      'POST /v1/migration/lookup',
      { gids },
      { effect: 'none', keepAlive: true },
    );
    this.#addProblems(
      summaries.flatMap((summary, at) => this.#problemOf(summary, found[at], verb) ?? []),
    );
    const gidsByImported = (areImported: boolean): readonly string[] =>
      gids.filter(
        (gid, at) => (found[at] === 'imported') === areImported && !this.#problems.has(gid),
      );
    const missing = gidsByImported(false);
    this.#addProblems(await this.#transfer.send(missing, verb === 'checked'));
    if (verb !== 'checked')
      this.#importedCount += missing.filter((gid) => !this.#problems.has(gid)).length;
    if (verb !== 'imported')
      this.#addProblems(await this.#transfer.send(gidsByImported(true), true));
    for (const [at, summary] of summaries.entries()) {
      if (this.#problems.has(summary.gid)) countsOf(summary).invalid += 1;
      else if (found[at] === 'imported') countsOf(summary).inAssent += 1;
    }
  }

  #problemOf(
    { gid, status }: TransactionSummary,
    found: Found | undefined,
    verb: Verb,
  ): Problem | undefined {
    const stage = stageOf(status);
    if (stage === 'moved' && found === 'absent' && !this.#importsMoved)
      return { gid, problem: MOVED_BUT_ABSENT };
    if (stage !== 'open' || found !== 'imported') return undefined;
    return { gid, problem: verb === 'checked' ? IMPORTED_BUT_UNFENCED : NOT_FENCED };
  }

  #addProblems(problems: readonly Problem[]): void {
    for (const { gid, problem } of problems) this.#problems.set(gid, problem);
    if (this.#problems.size <= PROBLEMS_MAX) return;
    const message = `more than ${numberText(PROBLEMS_MAX)} transactions cannot be imported, such as ${problems[0]?.gid ?? ''}: ${problems[0]?.problem ?? ''}`;
    throw new Failure('notPossible', 'NOT_POSSIBLE', message);
  }

  #report(isComplete: boolean): ImportReport {
    const problems = [...this.#problems].slice(0, PROBLEMS_SHOWN_MAX);
    return {
      store: storeName(this.#config.store),
      isComplete,
      ...this.#counts,
      imported: this.#importedCount,
      topics: this.#topicCount,
      durationMs: Math.round(performance.now() - this.#startedMs),
      problems: problems.map(([gid, problem]) => ({ gid, problem })),
    };
  }
}

/**
 * Rejects an import while the router still sends requests to dtm. The leader checks this too, but
 * only after the store has been fenced.
 */
function requireNoTraffic({ phase, router }: Migration): void {
  const isHeld = ['hold', 'assent'].includes(phase) && router?.phase === phase;
  if (router?.isLive !== true || isHeld || phase === 'import') return;
  const message = 'the router still sends requests to dtm';
  throw new Failure(
    'notPossible',
    'NOT_POSSIBLE',
    message,
    'Run "assent cutover hold", and stop dtm.',
  );
}
