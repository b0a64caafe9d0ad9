// A replica that rebuilds its state on real files: a kill at any moment neither brings the old state
// back nor loses a file that matters.

import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { FileHandle, Files } from '../../../../src/engine/log/index.ts';
import { formatDirectory, NodeFiles } from '../../../../src/engine/log/index.ts';
import {
  clearMarker,
  FROM_PEER_MARKER,
  REBUILD_MARKER,
  restartWith,
  setMarker,
} from '../../../../src/engine/replica/markers.ts';
import type { Entry } from '../../../../src/raft/index.ts';
import { exitCodeOf } from '../../../../src/server/node/exit.ts';
import {
  COUNT,
  compacted,
  directory,
  expectEveryKey,
  freshDirectoryForEach,
  IDENTITY,
  loseEndOfState,
  open,
  openIt,
  replay,
  SEGMENT_BYTES,
  snapshotOfFiles,
  work,
} from '../lib/replica-directory.ts';

freshDirectoryForEach();

const MARK = 'rebuild-state';

/** The process is killed at its n-th operation that changes a file; nothing happens after that. */
class KilledAt implements Files {
  readonly #files = new NodeFiles();
  #left: number;

  constructor(operations: number) {
    this.#left = operations;
  }

  get killed(): boolean {
    return this.#left <= 0;
  }

  async #change<T>(run: () => Promise<T>): Promise<T> {
    this.#left -= 1;
    if (this.#left <= 0) throw new Error('killed');
    return run();
  }

  async open(path: string, mode: 'create' | 'write' | 'read'): Promise<FileHandle> {
    const handle =
      mode === 'create'
        ? await this.#change(() => this.#files.open(path, mode))
        : await this.#files.open(path, mode);
    return {
      path,
      writeAt: (offset, bytes) => this.#change(() => handle.writeAt(offset, bytes)),
      readAt: (offset, length) => handle.readAt(offset, length),
      readAtSync: (offset, length) => handle.readAtSync(offset, length),
      datasync: () => this.#change(() => handle.datasync()),
      size: () => handle.size(),
      close: () => handle.close(),
    };
  }
  rename(from: string, to: string): Promise<void> {
    return this.#change(() => this.#files.rename(from, to));
  }
  remove(path: string): Promise<void> {
    return this.#change(() => this.#files.remove(path));
  }
  removeDirectory(path: string): Promise<void> {
    return this.#change(() => this.#files.removeDirectory(path));
  }
  makeDirectory(path: string): Promise<void> {
    return this.#change(() => this.#files.makeDirectory(path));
  }
  list(path: string): Promise<readonly string[]> {
    return this.#files.list(path);
  }
  syncDirectory(path: string): Promise<void> {
    return this.#change(() => this.#files.syncDirectory(path));
  }
  freeBytes(path: string): Promise<number> {
    return this.#files.freeBytes(path);
  }
}

/** Restores `directory` to what it was, for another try. */
class Original {
  readonly #files = new Map<string, Buffer>();

  constructor() {
    for (const name of readdirSync(directory, { recursive: true, encoding: 'utf8' })) {
      const path = join(directory, name);
      try {
        this.#files.set(name, readFileSync(path));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EISDIR') throw error;
      }
    }
  }

  async restore(): Promise<void> {
    for (const close of open.splice(0)) await close().catch(() => undefined);
    rmSync(directory, { recursive: true, force: true });
    await new NodeFiles().makeDirectory(join(directory, 'state-0'));
    for (const [name, content] of this.#files) writeFileSync(join(directory, name), content);
  }
}

/** Runs `attempt` killed at its n-th operation, for every n, until one is not killed. */
async function killedAtEvery(
  original: Original,
  attempt: (files: Files) => Promise<unknown>,
  afterwards: () => Promise<void>,
): Promise<number> {
  for (let operations = 1; ; operations += 1) {
    await original.restore();
    const files = new KilledAt(operations);
    const isDone = await attempt(files).then(
      () => true,
      () => false,
    );
    for (const close of open.splice(0)) await close().catch(() => undefined);
    await afterwards();
    if (isDone && !files.killed) return operations;
    if (operations > 500) throw new Error('it never ends');
  }
}

describe('the note that the state must be rebuilt', () => {
  it('is left when damage is found while the node runs, which then ends with 75', async () => {
    const first = await openIt();
    await work(first, 1, COUNT);
    const errors: Error[] = [];
    await new Promise<void>((resolve) => {
      const fatal = (error: Error): void => {
        errors.push(error);
        resolve();
      };
      restartWith(REBUILD_MARKER, { files: new NodeFiles(), fatal }, directory, {
        reason: 'damaged',
      });
    });
    expect(errors.map(exitCodeOf)).toEqual([75]);
    expect(readdirSync(directory)).toContain(MARK);
    await first.close();
    const again = await openIt();
    expect(again.store.appliedIndex).toBe(0);
    expect(readdirSync(directory)).not.toContain(MARK);
    await replay(again, COUNT);
    await expectEveryKey(again, COUNT);
  });

  it('is there or not, never in between, when the node is killed while it writes or clears it', async () => {
    const first = await openIt();
    await work(first, 1, COUNT);
    await first.close();
    const original = new Original();
    const usable = async (): Promise<void> => {
      const isMarked = existsSync(join(directory, MARK));
      const again = await openIt();
      expect(again.store.appliedIndex).toBe(isMarked ? 0 : COUNT);
      await replay(again, COUNT);
      await expectEveryKey(again, COUNT);
      expect(existsSync(join(directory, MARK))).toBe(false);
    };
    await killedAtEvery(original, (files) => setMarker(files, directory, REBUILD_MARKER), usable);
    await original.restore();
    await setMarker(new NodeFiles(), directory, REBUILD_MARKER);
    await killedAtEvery(
      new Original(),
      (files) => clearMarker(files, directory, REBUILD_MARKER),
      usable,
    );
  });
});

describe('a node killed at any moment while it rebuilds', () => {
  it('from its log goes on rebuilding, and never opens the old state again', async () => {
    const first = await openIt();
    await work(first, 1, COUNT);
    await first.close();
    await setMarker(new NodeFiles(), directory, REBUILD_MARKER);
    const moments = await killedAtEvery(
      new Original(),
      (files) => openIt(files),
      async () => {
        const again = await openIt();
        expect(again.opened.recovering).toBeUndefined();
        expect(again.opened.recovered.hardState).toEqual({ term: 1, vote: 2 });
        expect(again.store.appliedIndex).toBe(0);
        await replay(again, COUNT);
        await expectEveryKey(again, COUNT);
        expect(existsSync(join(directory, MARK))).toBe(false);
      },
    );
    expect(moments).toBeGreaterThan(5);
  });

  it('with a compacted log ends up recovering, with its vote, and with every file still there', async () => {
    await compacted();
    loseEndOfState();
    const original = new Original();
    const before = snapshotOfFiles();
    const used = [...before].filter(([, bytes]) => bytes.some((byte) => byte !== 0));
    const moments = await killedAtEvery(
      original,
      (files) => openIt(files),
      async () => {
        const again = await openIt();
        expect(again.opened.recovering).toMatchObject({ reason: 'damaged', lostFromIndex: 1 });
        const { base, lastIndex, hardState } = again.opened.recovered;
        expect([base.index, lastIndex, hardState]).toEqual([0, 0, { term: 1, vote: 2 }]);
        expect(again.store.appliedIndex).toBe(0);
        expect(existsSync(join(directory, MARK))).toBe(false);
        expect(existsSync(join(directory, 'state-0.damaged', 'CURRENT'))).toBe(true);
        for (const [name] of used) {
          expect(existsSync(join(directory, `${name}.damaged`)), name).toBe(true);
        }
        await again.close();
        const third = await openIt();
        expect(third.opened.recovering).toEqual(again.opened.recovering);
      },
    );
    expect(moments).toBeGreaterThan(10);
  });

  it('from a peer never opens the diverged state, also if it was formatted as the only voter', async () => {
    rmSync(directory, { recursive: true });
    const alone = { ...IDENTITY, voters: IDENTITY.voters.slice(0, 1) };
    await new NodeFiles().makeDirectory(directory);
    await formatDirectory(new NodeFiles(), directory, alone, { segmentBytes: SEGMENT_BYTES });
    const first = await openIt();
    await work(first, 1, 10);
    const { configuration } = first.opened.recovered.base;
    const grown: Entry = {
      kind: 'configuration',
      index: 11,
      term: 1,
      timeMs: 2_000,
      configuration: { ...configuration, voters: [1, 2, 3] },
    };
    await new Promise<void>((resolve) => {
      const batch = { hardState: undefined, truncateFrom: undefined, entries: [grown] };
      first.log.append({ ...batch, recovered: false }, resolve);
    });
    await first.close();
    await setMarker(new NodeFiles(), directory, FROM_PEER_MARKER);
    await setMarker(new NodeFiles(), directory, REBUILD_MARKER);
    const moments = await killedAtEvery(
      new Original(),
      (files) => openIt(files),
      async () => {
        const again = await openIt();
        expect(again.store.appliedIndex).toBe(0);
        expect(again.opened.recovering).toMatchObject({ lostFromIndex: 1 });
        expect(existsSync(join(directory, 'state-0.damaged', 'CURRENT'))).toBe(true);
      },
    );
    expect(moments).toBeGreaterThan(10);
  });
});
