// Log and state of one node on a disk in memory, without consensus.

import type { LogConfig } from '../../../../src/engine/log/index.ts';
import { openStorage, type Storage } from '../../../../src/engine/replica/open-storage.ts';
import { DEFAULT_STORE_CONFIG } from '../../../../src/engine/store/index.ts';
import type { Entry } from '../../../../src/raft/index.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { DiskError, type MemoryFiles } from '../../../support/memory-files.ts';
import { MemoryKvDisk } from '../../../support/memory-kv.ts';
import { SeededRandom, SILENT } from '../../../support/raft-memory.ts';
import { CONFIG, DIRECTORY } from '../log/fixture.ts';

export class StorageFixture {
  readonly clock = new ManualClock();
  readonly files: MemoryFiles;
  readonly config;
  readonly #kv = new MemoryKvDisk({ random: new SeededRandom(1) });

  constructor(files: MemoryFiles, log: Partial<LogConfig> = {}) {
    this.files = files;
    // The only directories are those of the state.
    files.removeDirectory = (path) => this.#kv.removeDirectory(path);
    const list = files.list.bind(files);
    files.list = async (path) => [...(await list(path)), ...(await this.#kv.list(path))].sort();
    const store = { ...DEFAULT_STORE_CONFIG, writeBufferBytes: 1_024 };
    this.config = { directory: DIRECTORY, log: { ...CONFIG, ...log }, store };
  }

  open(): Promise<Storage> {
    const { files, clock } = this;
    // Like LevelDB, which writes when it is opened.
    const open = async (path: string) => {
      if ((await files.freeBytes()) <= 0) throw new DiskError('ENOSPC', path);
      return this.#kv.opener.open(path);
    };
    const fatal = (error: Error): void => {
      throw error;
    };
    const ports = { files, clock, kvOpener: { open }, fatal, logger: SILENT };
    const owner = { durableIndex: () => Number.POSITIVE_INFINITY, flushed: () => undefined };
    return this.of(openStorage(ports, this.config, owner));
  }

  async close({ store, log }: Storage): Promise<void> {
    await this.of(store.close());
    await this.of(log.close());
  }

  /** Lets time pass until `promise` is settled. */
  async of<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settled = () => (isSettled = true);
    promise.then(settled, settled);
    await this.clock.until(() => isSettled);
    return promise;
  }
}

export function apply({ store }: Storage, entries: readonly Entry[]): void {
  for (const { index, term, timeMs } of entries) store.apply.commitBatch({ index, term, timeMs });
}
