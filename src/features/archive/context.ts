// The context of one run of the archive or of backups. A run lasts while this node leads and the
// settings stay the same.

import type { Clock, Logger } from '../../base/ports.ts';
import { TimeSlice } from '../../base/time-slice.ts';
import type { AdminCommand } from '../../engine/admin/index.ts';
import type { BackupKey, Recovery } from '../../engine/backup/index.ts';
import { CLUSTER_ACTOR } from '../../engine/commands/index.ts';
import type { LocalReplica } from '../../engine/replica/index.ts';
import { type ExportRecord, type ExportUse, exportRecordOf, recordExport } from './commands.ts';
import { type Destination, folderOfCluster, type StoredFile } from './destination.ts';
import type { ExportConfig } from './status.ts';

const PACE = { workMs: 4, restMs: 2 };

export interface ExportIo {
  /** @throws DestinationError if this node lacks the settings for it. */
  destination(root: string, subpath: string, signal: AbortSignal): Destination;
  /** One gzip member. */
  compress(text: string, chunkSize?: number): Promise<Uint8Array>;
  /** Keeps two leaders from choosing the same file name. */
  randomName(): string;
}

export interface ExportDeps {
  readonly use: ExportUse;
  readonly term: number;
  readonly config: ExportConfig;
  readonly signal: AbortSignal;
  readonly replica: LocalReplica;
  readonly clock: Clock;
  readonly backup: Recovery['backup'];
  readonly io: ExportIo;
  readonly logger: Logger;
}

export class ExportContext {
  readonly deps: ExportDeps;
  /** The parts of the last incremental backup, in the order in which they were verified. */
  readonly verifiedParts = new Set<string>();
  /**
   * The keys of the encrypted files that this run may still verify, by file name. No node has the
   * secret key of a recipient.
   */
  readonly fileKeys = new Map<string, BackupKey>();
  /**
   * The id of this run's series of encrypted parts. No other run could verify them, so none shares
   * them.
   */
  series: string | undefined;
  #destination: Destination | undefined;
  readonly #timeSlice: TimeSlice;

  constructor(deps: ExportDeps) {
    this.deps = deps;
    this.#timeSlice = new TimeSlice(deps.clock, PACE);
  }

  /** @throws DestinationError if this node lacks the settings for it. */
  get destination(): Destination {
    const { use, config, replica, io, signal } = this.deps;
    this.#destination ??= io.destination(
      config[use].destination,
      `${folderOfCluster(replica.identity)}/${use}`,
      signal,
    );
    return this.#destination;
  }

  get recorded(): ExportRecord {
    return exportRecordOf(this.deps.replica.admin.state, this.deps.use);
  }

  async propose<Input, Result>(
    command: AdminCommand<Input, Result>,
    input: Input,
  ): Promise<Result> {
    this.deps.signal.throwIfAborted();
    const outcome = await this.deps.replica.admin.propose(command, input, { actor: CLUSTER_ACTOR });
    if (outcome.kind === 'failed') throw new Error(outcome.message);
    return outcome.result;
  }

  async record(change: Partial<ExportRecord>): Promise<void> {
    const { term, use } = this.deps;
    await this.propose(recordExport, { term, use, change });
  }

  /** The name is committed first, so that the next leader knows what to clean up. */
  async write(name: string, content: AsyncIterable<Uint8Array>): Promise<StoredFile> {
    const { destination, recorded } = this;
    if (recorded.begun !== null) await destination.cleanUp(recorded.begun);
    await this.record({ begun: name });
    return { name, bytes: await destination.put(name, content) };
  }

  async succeeded({ name, bytes }: StoredFile, timeMs: number): Promise<void> {
    const { replica, logger, use } = this.deps;
    const file = this.destination.location + name;
    const last = { file, timeMs, bytes, nodeId: replica.identity.nodeId };
    await this.record({ last, begun: null });
    logger.info({ file, bytes }, `a file of the ${use} is written`);
  }

  /** Ends early when the run is over. */
  sleep(delayMs: number): Promise<void> {
    const { clock, signal } = this.deps;
    if (signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        cancel();
        signal.removeEventListener('abort', wake);
        resolve();
      };
      const cancel = clock.after(delayMs, wake);
      signal.addEventListener('abort', wake);
    });
  }

  /** To be awaited between short pieces of work. It throws when the run is over. */
  async yieldIfOver(): Promise<void> {
    await this.#timeSlice.yieldIfOver();
    this.deps.signal.throwIfAborted();
  }
}
