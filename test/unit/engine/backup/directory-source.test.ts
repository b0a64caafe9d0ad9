import { describe, expect, it } from 'vitest';
import { bootstrapCluster, openDirectorySource } from '../../../../src/engine/backup/index.ts';
import { formatDirectory } from '../../../../src/engine/log/index.ts';
import {
  applyEffects,
  type Change,
  encodeEffects,
} from '../../../../src/engine/replica/effects.ts';
import { REBUILD_MARKER, setMarker } from '../../../../src/engine/replica/markers.ts';
import { stateKey } from '../../../../src/engine/state/index.ts';
import type { CommandsEntry } from '../../../../src/raft/index.ts';
import { contentOf, Disk, sourceOf, TARGET, withSagas } from './fixture.ts';

const { directory } = TARGET;
const SEGMENT = `${directory}/segment-000000000001.log`;

function entry(index: number, term: number, ...changes: readonly Change[]): CommandsEntry {
  return {
    kind: 'commands',
    index,
    term,
    timeMs: index,
    commands: [encodeEffects(changes, withSagas().apply())],
  };
}
function put(gid: string, byte: number): Change {
  return { kind: 'put', key: stateKey(gid), value: Uint8Array.of(byte), isNew: false };
}
function due(before: readonly string[], after: readonly string[]): Change {
  return { kind: 'reindex', name: 'b', before, after };
}

const ENTRIES = [
  entry(1, 1, put('b', 1), put('c', 1), put('d', 1), due([], ['\x04x'])),
  entry(2, 1, put('a', 2), { kind: 'delete', key: stateKey('c') }),
  entry(3, 2, put('b', 3), due(['\x04x'], ['\x04y'])),
];
const AFTER_ALL = [
  [stateKey('a'), '02'],
  [stateKey('b'), '03'],
  [stateKey('d'), '01'],
  ['\x04yb', ''],
];

async function diskWith(
  logged: readonly CommandsEntry[],
  applied: readonly CommandsEntry[],
): Promise<Disk> {
  const disk = new Disk();
  await formatDirectory(disk.files, directory, TARGET.identity, TARGET);
  await disk.asNode(async ({ log, store }) => {
    for (const one of logged) {
      const truncateFrom = one.index <= log.stats().lastIndex ? one.index : undefined;
      const batch = { hardState: undefined, truncateFrom, entries: [one], recovered: false };
      await new Promise<void>((done) => log.append(batch, done));
    }
    for (const one of applied) {
      applyEffects(one.commands[0]!, store.apply, () => undefined);
      store.apply.commitBatch(one);
    }
  });
  return disk;
}

function damage({ files }: Disk, { commands }: CommandsEntry): void {
  files.flipBit(SEGMENT, Buffer.from(files.content(SEGMENT)).indexOf(commands[0]!), 0);
}

async function read(disk: Disk) {
  const { operations } = disk.files;
  const survivor = await openDirectorySource(disk, directory);
  const content = await contentOf(survivor);
  await survivor.close();
  expect(disk.files.operations, 'writes').toBe(operations);
  return { ...survivor, content };
}

describe('the directory of a survivor', () => {
  it.each([
    [0, ['b', 'c', 'd', 'a']],
    [1, ['a', 'b']],
    [2, ['b']],
    [3, []],
  ])(
    'gives the state after its whole log when %i entries are stored',
    async (storedIndex, uncertainGids) => {
      const disk = await diskWith(ENTRIES, ENTRIES.slice(0, storedIndex));
      expect(await read(disk)).toMatchObject({
        content: AFTER_ALL,
        meta: { index: 3, term: 2 },
        storedIndex,
        uncertainGids,
        problems: [],
      });
    },
  );

  it('gives what comes before damage in the log, and names the damage', async () => {
    const disk = await diskWith(ENTRIES, ENTRIES.slice(0, 1));
    damage(disk, ENTRIES[2]!);
    expect(await read(disk)).toMatchObject({
      meta: { index: 2 },
      problems: [expect.stringContaining('The log is damaged')],
    });
  });

  it('SV1: does not use entries that were taken back by a record which is lost', async () => {
    const voided = [entry(3, 1, put('x', 9)), entry(4, 1, put('y', 9))];
    const disk = await diskWith(ENTRIES.toSpliced(2, 0, ...voided), ENTRIES);
    damage(disk, ENTRIES[2]!);
    expect(await read(disk)).toMatchObject({ content: AFTER_ALL, meta: { index: 3, term: 2 } });
  });

  it('uses only the log if the node had found its state to be wrong', async () => {
    const disk = await diskWith(ENTRIES, [entry(1, 1, put('wrong', 9))]);
    await setMarker(disk.files, directory, REBUILD_MARKER);
    expect(await read(disk)).toMatchObject({
      content: AFTER_ALL,
      problems: [expect.stringContaining('wrong')],
    });
  });

  it('is refused if its state is lost and its log begins later', async () => {
    const disk = new Disk();
    await bootstrapCluster(disk, sourceOf(withSagas('a')), TARGET);
    await disk.files.removeDirectory(`${directory}/state-1`);
    await expect(read(disk)).rejects.toThrow('has no usable state');
  });

  it('founds no cluster if it has no entry', async () => {
    const survivor = await read(await diskWith([], []));
    await expect(bootstrapCluster(new Disk(), survivor, TARGET)).rejects.toThrow('has no entry');
  });
});
