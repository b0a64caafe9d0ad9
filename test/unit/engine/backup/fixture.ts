// A disk in memory with files and states, and a small cluster's state to put on it.

import type { DataDeps, Source } from '../../../../src/engine/backup/index.ts';
import { initialConfiguration } from '../../../../src/engine/log/index.ts';
import { openStorage, type Storage } from '../../../../src/engine/replica/open-storage.ts';
import { DEFAULT_STORE_CONFIG, type StateImage } from '../../../../src/engine/store/index.ts';
import { CLUSTER_VERSION_MAX } from '../../../../src/raft/index.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { MemoryFiles } from '../../../support/memory-files.ts';
import { MemoryKvDisk } from '../../../support/memory-kv.ts';
import { SeededRandom, SILENT } from '../../../support/raft-memory.ts';
import { CONFIG } from '../log/fixture.ts';
import { Replica, sagaInput } from '../machine/fixtures.ts';

const SELF = { nodeId: 1, birthId: 'b' };
export const TARGET = {
  directory: '/data',
  identity: { clusterId: 'new', ...SELF, voters: [SELF], version: CLUSTER_VERSION_MAX },
  segmentBytes: 8 * 1024,
};

export function withSagas(...gids: readonly string[]): Replica {
  const replica = new Replica();
  for (const gid of gids) replica.submit(sagaInput(gid, 2));
  return replica;
}

export function sourceOf({ state, index, nowMs }: Replica): Source {
  const pairs = [...state.values].sort(([left], [right]) => (left < right ? -1 : 1));
  return {
    clusterId: 'old',
    nodeId: 2,
    meta: { index, term: 7, timeMs: nowMs, configuration: initialConfiguration(TARGET.identity) },
    async *pairs() {
      yield* pairs;
    },
    close: async () => undefined,
  };
}

/** Keys, and values in hex. */
export async function contentOf(image: StateImage): Promise<(readonly [string, string])[]> {
  const content: (readonly [string, string])[] = [];
  for await (const [key, value] of image.pairs())
    content.push([key, Buffer.from(value).toString('hex')]);
  return content;
}

class FilesWithStates extends MemoryFiles {
  readonly states = new MemoryKvDisk({ random: new SeededRandom(1) });

  override async list(path: string): Promise<readonly string[]> {
    return [...(await super.list(path)), ...(await this.states.list(path))].sort();
  }

  override async removeDirectory(path: string): Promise<void> {
    await super.removeDirectory(path);
    await this.states.removeDirectory(path);
  }

  override async syncDirectory(path: string): Promise<void> {
    await super.syncDirectory(path);
    await this.states.syncDirectory(path);
  }
}

export class Disk implements DataDeps {
  readonly files = new FilesWithStates();
  /** A state in memory has no files that opening could change. data-commands.adapter.test.ts has real ones. */
  readonly opener = {
    ...this.files.states.opener,
    openCopy: (path: string) => this.files.states.opener.open(path),
  };
  readonly store = DEFAULT_STORE_CONFIG;
  readonly #clock = new ManualClock();

  /** Opens the directory as a node does, and closes it after `work`. */
  async asNode<T>(work: (storage: Storage) => Promise<T>): Promise<T> {
    let isOver = false;
    const running = this.#run(work).finally(() => (isOver = true));
    running.catch(() => undefined);
    await this.#clock.until(() => isOver);
    return running;
  }

  async #run<T>(work: (storage: Storage) => Promise<T>): Promise<T> {
    const fatal = (error: Error): void => {
      throw error;
    };
    const { directory, segmentBytes } = TARGET;
    const storage = await openStorage(
      { files: this.files, kvOpener: this.opener, clock: this.#clock, fatal, logger: SILENT },
      { directory, log: { ...CONFIG, segmentBytes }, store: this.store },
      { durableIndex: () => Number.POSITIVE_INFINITY, flushed: () => undefined },
    );
    try {
      return await work(storage);
    } finally {
      await storage.store.close();
      await storage.log.close();
    }
  }
}
