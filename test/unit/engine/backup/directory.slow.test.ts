import { describe, expect, it } from 'vitest';
import { bootstrapCluster, resetDirectory } from '../../../../src/engine/backup/index.ts';
import { formatDirectory } from '../../../../src/engine/log/index.ts';
import {
  addRestorePoint,
  definitionKey,
  encodeRestorePoint,
  RESTORE_POINT_KEY,
  restorePointOf,
  sessionRange,
} from '../../../../src/engine/state/index.ts';
import { writeImage } from '../../../../src/engine/store/index.ts';
import { KEEP_UNSYNCED, LOSE_UNSYNCED, MemoryFiles } from '../../../support/memory-files.ts';
import { START_MS } from '../machine/fixtures.ts';
import { Disk, sourceOf, TARGET, withSagas } from './fixture.ts';

const { directory } = TARGET;
const REST = { storedIndex: 2, uncertainGids: ['b'], problems: [] };
const found = (disk: Disk) =>
  bootstrapCluster(disk, { ...sourceOf(withSagas('a', 'b')), ...REST }, TARGET);
const reset = (disk: Disk) => resetDirectory(disk, directory);

function seenByNode(disk: Disk) {
  return disk.asNode(async ({ store, opened: { recovered } }) => ({
    origin: restorePointOf(store.apply),
    hasSaga: store.apply.get(definitionKey('b')) !== undefined,
    sessions: await store.reader.range({ ...sessionRange(), limit: 1 }),
    baseIndex: recovered.base.index,
    term: recovered.hardState.term,
    timeMs: recovered.lastTimeMs,
    recovering: recovered.recovering,
  }));
}

const FOUNDED = {
  origin: { clusterId: 'old', index: 3, timeMs: START_MS, isQuarantined: true, uncommitted: ['b'] },
  hasSaga: true,
  sessions: [],
  baseIndex: 3,
  term: 7,
  timeMs: START_MS,
  recovering: false,
};

/** The disks after a power cut at each step of `work`, and behind the last. */
async function* cutOff(work: (disk: Disk) => Promise<unknown>, prepare?: typeof work) {
  for (const choices of [LOSE_UNSYNCED, KEEP_UNSYNCED]) {
    for (let steps = 0, isDone = false; !isDone; steps += 1) {
      const disk = new Disk();
      await prepare?.(disk);
      const last = disk.files.operations + steps;
      disk.files.failWhen(({ number }) => number > last, 'EIO');
      isDone = await work(disk).then(
        () => true,
        (error: unknown) => {
          expect(error).toMatchObject({ code: 'EIO' });
          return false;
        },
      );
      disk.files.crash(choices);
      disk.files.states.crash();
      yield { disk, isDone, starts: (await disk.files.list(directory)).includes('identity') };
    }
  }
}

describe('founding a cluster on an old state', () => {
  it('BD2, BD3, BD4, BD5: leaves the whole node in quarantine or none after a power cut, and can be repeated', async () => {
    for await (const { disk, isDone, starts } of cutOff(found)) {
      if (!starts && !isDone) {
        await expect(seenByNode(disk)).rejects.toMatchObject({ code: 'NOT_FORMATTED' });
        await found(disk);
      }
      expect(await seenByNode(disk)).toEqual(FOUNDED);
      expect(Buffer.from(disk.files.content(`${directory}/uncertain-gids`)).toString()).toBe(
        '"b"\n',
      );
    }
  });

  it.each([`${directory}/state-1`, directory])(
    'does not call a state written unless the names in %s are on disk',
    async (unsyncable) => {
      const {
        files: { states },
        opener,
        store,
      } = new Disk();
      const directories = {
        list: (path: string) => states.list(path),
        removeDirectory: (path: string) => states.removeDirectory(path),
        async syncDirectory(path: string) {
          const isWritten = (await states.list(directory)).includes('state-1');
          if (isWritten && path === unsyncable) throw new Error('the sync failed');
        },
      };
      const writing = writeImage(
        { directory, generation: 1 },
        sourceOf(withSagas('a')),
        { opener, directories, files: new MemoryFiles() },
        store,
      );
      await expect(writing).rejects.toThrow('the sync failed');
    },
  );

  it('refuses a directory with data, even if only the state is left', async () => {
    const disk = new Disk();
    await found(disk);
    await expect(found(disk)).rejects.toThrow('must be empty');
    for (const path of disk.files.paths()) disk.files.lose(path);
    await expect(found(disk)).rejects.toThrow('must be empty');
  });

  it.each([
    [true, 'older'],
    [false, 'old'],
  ])(
    'a second time (still in quarantine: %s) names the cluster "%s" as the last one that worked',
    async (isQuarantined, clusterId) => {
      const replica = withSagas();
      replica.state.put(
        RESTORE_POINT_KEY,
        encodeRestorePoint({ clusterId: 'older', index: 1, timeMs: 1, isQuarantined }),
      );
      const disk = new Disk();
      await bootstrapCluster(disk, sourceOf(replica), TARGET);
      expect((await seenByNode(disk)).origin).toMatchObject({ clusterId, isQuarantined: true });
    },
  );

  it.each([
    [true, 1],
    [false, START_MS],
  ])('a third time (still in quarantine: %s) keeps every time', async (isQuarantined, timeMs) => {
    const replica = withSagas('a');
    for (const at of [1, 2])
      addRestorePoint(replica.state, { clusterId: 'older', index: at, timeMs: at, isQuarantined });
    const disk = new Disk();
    await bootstrapCluster(disk, { ...sourceOf(replica), ...REST }, TARGET);
    const expected = { timeMs, times: [1, 2, START_MS], uncommitted: ['b'] };
    expect((await seenByNode(disk)).origin).toMatchObject(expected);
  });
});

describe('resetting a directory', () => {
  it('BD5: never leaves a part that can be opened or formatted after a power cut, and can be repeated', async () => {
    for await (const { disk, isDone, starts } of cutOff(reset, found)) {
      if (starts) expect(await seenByNode(disk)).toEqual(FOUNDED);
      if ((await disk.files.list(directory)).length > 0) {
        const formatting = formatDirectory(disk.files, directory, TARGET.identity, TARGET);
        await expect(formatting).rejects.toMatchObject({ code: 'ALREADY_FORMATTED' });
      }
      if (!isDone) await reset(disk);
      expect(await disk.files.list(directory)).toEqual([]);
    }
  });

  it('deletes nothing while the state is open, and never a file that is not its own', async () => {
    const disk = new Disk();
    await found(disk);
    await disk.files.open(`${directory}/notes`, 'create');
    await expect(disk.asNode(() => reset(disk))).rejects.toMatchObject({ code: 'STATE_LOCKED' });
    expect(await seenByNode(disk)).toEqual(FOUNDED);
    await reset(disk);
    expect(await disk.files.list(directory)).toEqual(['notes']);
  });
});
