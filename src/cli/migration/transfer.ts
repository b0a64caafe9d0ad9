// Sends records from dtm's store to the cluster.
//
// Invariant: an unfinished transaction is imported only while it is fenced: its status in dtm's
// store is changed to one that dtm ignores (store.ts). Otherwise dtm and Assent could decide it in
// different ways.

import type { Cluster } from '../cluster.ts';
import { Failure, usageFailure } from '../failure.ts';
import type { DtmConfig } from './dtm-config.ts';
import { type DtmRecord, type DtmStore, stageOf, unfenced } from './store.ts';

export interface Problem {
  readonly gid: string;
  readonly problem: string;
}

const BATCH_BYTES = 256 * 1_024;
/** The tolerance for future timestamps: more than clock skew, and less than a time zone error. */
const AHEAD_MS_MAX = 10 * 60_000;

export const NOT_FENCED = 'dtm has changed it after the fence, so dtm is still running';

/** Sends transactions and topics from dtm's database to the cluster. */
export class Transfer {
  readonly #cluster: Cluster;
  readonly #store: DtmStore;
  readonly #settings: DtmConfig['settings'];

  constructor(cluster: Cluster, store: DtmStore, settings: DtmConfig['settings']) {
    this.#cluster = cluster;
    this.#store = store;
    this.#settings = settings;
  }

  /**
   * Imports up to a page of gids, or only checks them, and returns those that failed. A transaction
   * that the cluster has imported before is compared with its record.
   */
  async send(gids: readonly string[], dryRun: boolean): Promise<readonly Problem[]> {
    const problems: Problem[] = [];
    let batch: DtmRecord[] = [];
    let bytes = 0;
    for (const { record, problem } of gids.length === 0 ? [] : await this.#store.read(gids)) {
      const { gid, status, createMs } = record;
      const stage = stageOf(status);
      if (createMs > Date.now() + AHEAD_MS_MAX) throw futureTimestampFailure(record);
      const blocker = problem ?? (stage === 'open' && !dryRun ? NOT_FENCED : undefined);
      if (blocker !== undefined) {
        problems.push({ gid, problem: blocker });
        continue;
      }
      const size = JSON.stringify(record).length;
      if (bytes + size > BATCH_BYTES) {
        problems.push(...(await this.#post(batch, dryRun)));
        [batch, bytes] = [[], 0];
      }
      batch.push({ ...record, status: unfenced(status) });
      bytes += size;
    }
    return [...problems, ...(await this.#post(batch, dryRun))];
  }

  async #post(records: DtmRecord[], dryRun: boolean): Promise<readonly Problem[]> {
    const [first] = records;
    if (first === undefined) return [];
    const input = { records, settings: this.#settings, dryRun };
    try {
      return (
        await this.#cluster.call('POST /v1/migration/transactions', input, { effect: 'idempotent' })
      ).problems;
    } catch (error) {
      // If a batch of one record is refused, that record is larger than api.bodyBytesMax.
      if (!(error instanceof Failure) || error.exit !== 'usage' || records.length > 1) throw error;
      return [{ gid: first.gid, problem: error.message }];
    }
  }

  /** Returns how many topics dtm has. `keepOthers` keeps the subscribers that only Assent has. */
  async sendTopics(how: {
    readonly keepOthers: boolean;
    readonly dryRun: boolean;
  }): Promise<number> {
    const topics = await this.#store.topics();
    for (const topic of topics) {
      try {
        await this.#cluster.call(
          'POST /v1/migration/topics',
          { ...topic, ...how },
          { effect: 'idempotent' },
        );
      } catch (error) {
        if (!(error instanceof Failure) || error.exit !== 'usage') throw error;
        const message = `the topic ${topic.name} cannot be imported: ${error.message}`;
        throw new Failure(
          'notPossible',
          'NOT_POSSIBLE',
          message,
          'Change it in dtm, or change the egress policy.',
        );
      }
    }
    return topics.length;
  }
}

function futureTimestampFailure({ gid, createMs }: DtmRecord): Failure {
  return usageFailure(
    `${gid} would have been created at ${new Date(createMs).toISOString()}, which is in the future`,
    'Check the clock of this machine, and for MySQL the time zone of the dtm process (--time-zone).',
  );
}
