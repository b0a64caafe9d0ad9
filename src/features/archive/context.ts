// The context of one run of an exporter, which writes either the archive of finished transactions
// or the scheduled backups. A run lasts while this node leads and the settings stay the same.

import type { Clock, Logger } from '../../base/ports.ts';
import { TimeSlice } from '../../base/time-slice.ts';
import type { AdminCommand } from '../../engine/admin/index.ts';
import type { BackupKey, Recovery } from '../../engine/backup/index.ts';
import { CLUSTER_ACTOR } from '../../engine/commands/index.ts';
import type { LocalReplica } from '../../engine/replica/index.ts';
import { type ExportKind, type ExportRecord, exportRecordOf, recordExport } from './commands.ts';
import { type Destination, folderOfCluster, type StoredFile } from './destination.ts';
import type { ExportConfig } from './status.ts';

const PACE = { workMs: 4, pauseMs: 2 };

export interface ExportIo {
  /** @throws DestinationError if this node lacks the settings for it. */
  destination(root: string, subpath: string, signal: AbortSignal): Destination;
  /** Compresses `text` into one gzip member. Members can be concatenated. */
  compress(text: string, chunkSize?: number): Promise<Uint8Array>;
  /** Keeps two leaders from choosing the same file name. */
  randomName(): string;
}

export interface ExportDeps {
  /** Which exporter this is: `archive` or `backup`. */
  readonly use: ExportKind;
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
  /** The names of the last incremental backup's part files, least recently verified first. */
  readonly verifiedParts = new Set<string>();
  /**
   * The keys of the encrypted files that this run may still verify, by file name. They are kept
   * because files are encrypted to public keys, whose private keys no node has.
   */
  readonly fileKeys = new Map<string, BackupKey>();
  /**
   * The id of this run's series of encrypted part files. Only this run has their keys and can
   * verify them, so backups of other runs do not reuse them.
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

  /**
   * Commits the file's name through Raft first, so that the next leader can clean up a partly
   * written file.
   */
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

  /**
   * Await this between short pieces of work: it yields once the time slice is used up. It throws if
   * the run has ended.
   */
  async yieldIfOver(): Promise<void> {
    await this.#timeSlice.yieldIfOver();
    this.deps.signal.throwIfAborted();
  }
}
