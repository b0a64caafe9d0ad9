// `data migrate` on wrong, damaged and incomplete sources, and when it is interrupted.
// test/cluster/integration/upgrades/migrate.test.ts runs nodes on its results.

import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import {
  type ImportRecord,
  importCluster,
  openDirectorySource,
} from '../../../../src/engine/backup/index.ts';
import { openLegacyCluster } from '../../../../src/engine/legacy/index.ts';
import { type Files, identityOf, NodeFiles } from '../../../../src/engine/log/index.ts';
import { RESTORE_POINT_KEY, stateKey } from '../../../../src/engine/state/index.ts';
import { DEFAULT_STORE_CONFIG, LevelKvOpener } from '../../../../src/engine/store/index.ts';
import { DataDirectoryLock } from '../../../../src/server/cluster/data-directory-lock.ts';
import { birthIdOf } from '../../../../src/server/cluster/joining.ts';
import { parseCommandLine } from '../../../../src/server/node/command-line.ts';
import { runDataCommand } from '../../../../src/server/node/data/index.ts';
import { checksumsIn, temporaryDirectory, unpackLegacy } from '../../../support/legacy-data.ts';
import { configWith } from '../../server/fakes.ts';
import { TARGET } from '../backup/fixture.ts';

const store = DEFAULT_STORE_CONFIG;
const PORTS = { files: new NodeFiles(), opener: new LevelKvOpener(store), store };
const SEGMENT = 'segment-000000000001.log';

async function migrate(words: readonly string[], target = join(temporaryDirectory(), 'new')) {
  const line = parseCommandLine(['data', 'migrate', ...words]);
  if (line.kind !== 'data') throw new Error('not a data command');
  const config = configWith({ 'node.dataDir': target, 'listen.advertisedAddress': '127.0.0.1:1' });
  const log = { ...config.log, segmentBytes: TARGET.segmentBytes };
  const lines: string[] = [];
  const output = { print: (text: string) => void lines.push(text), progress: () => undefined };
  const error = await runDataCommand(line.command, { ...config, log }, output).then(
    () => undefined,
    (thrown: unknown) => thrown as Error & { readonly code?: string },
  );
  return { target, error, said: [...lines, error?.message].join('\n') };
}

async function stateOf(directory: string): Promise<ReadonlyMap<string, string>> {
  const node = await openDirectorySource(PORTS, directory);
  const pairs = new Map<string, string>();
  for await (const [key, value] of node.pairs()) pairs.set(key, Buffer.from(value).toString('hex'));
  await node.close();
  expect(node.problems).toEqual([]);
  return pairs;
}

async function recordsIn(directory: string): Promise<readonly ImportRecord[]> {
  const source = await openLegacyCluster(PORTS, [directory]);
  const records: ImportRecord[] = [];
  for await (const record of source.records()) records.push(record);
  await source.close();
  return records;
}

function change(path: string, edit: (bytes: Buffer) => void): void {
  const bytes = readFileSync(path);
  edit(bytes);
  writeFileSync(path, bytes);
}

function flip(path: string, offset: number): void {
  change(path, (bytes) => bytes.writeUInt8(bytes.readUInt8(offset) ^ 0x10, offset));
}

function nodesOfCluster(): readonly [string, string, string] {
  const { directory } = unpackLegacy('0.2.0-cluster');
  return [join(directory, 'node-1'), join(directory, 'node-2'), join(directory, 'node-3')];
}

describe('the replay', () => {
  it('of a whole log gives the records that 0.2 stored for it', async () => {
    const { directory } = unpackLegacy('0.2.0-stopped');
    const byName = (records: readonly ImportRecord[]) =>
      new Map<string, unknown>(
        records.map((record) =>
          'topic' in record
            ? [`topic ${record.topic.name}`, record.topic]
            : [
                record.transaction.state.gid,
                [record.transaction.definition, { ...record.transaction.state, dueMs: 0 }],
              ],
        ),
      );
    const stored = byName(await recordsIn(directory));
    rmSync(join(directory, 'state-0'), { recursive: true });
    expect(stored.size).toBe(81);
    expect(byName(await recordsIn(directory))).toEqual(stored);
  });
});

describe('the directories of a cluster', () => {
  it('give the same state for every majority, in any order', async () => {
    const [one, two, lagging] = nodesOfCluster();
    const all = await stateOf((await migrate([one, two, lagging])).target);
    expect(all.has(stateKey('late.tcc-prepared'))).toBe(true);
    expect(all.has(RESTORE_POINT_KEY)).toBe(false);
    for (const majority of [
      [lagging, one],
      [two, lagging],
    ]) {
      expect(await stateOf((await migrate(majority)).target)).toEqual(all);
    }
  });

  it('are refused if they are a minority, even the newest', async () => {
    const { target, error, said } = await migrate([nodesOfCluster()[0]]);
    expect(error?.code).toBe('NOT_AGREED');
    expect(said).toContain('Name the directories of 1 more');
    expect(existsSync(target)).toBe(false);
  });

  it('make no majority with a copy, or with a node of another cluster', async () => {
    const [one] = nodesOfCluster();
    expect((await migrate([one, one])).said).toContain('the same node');
    expect((await migrate([one, nodesOfCluster()[0]])).said).toContain('the same node');
    const other = unpackLegacy('0.2.0-killed').directory;
    expect((await migrate([nodesOfCluster()[1], other])).said).toContain('different clusters');
  });

  it('make no majority with a damaged log, which may have lost the newest entries', async () => {
    const [one, two, lagging] = nodesOfCluster();
    flip(join(one, SEGMENT), 2_100);
    const { error, said } = await migrate([one, lagging, '--accept-data-loss', '--accept-damage']);
    expect(error?.code).toBe('DATA_REFUSED');
    expect(said).toContain(`${one}: The log is damaged`);
    expect((await migrate([two, lagging])).error).toBeUndefined();
  });
});

describe('a source', () => {
  const stateFile = (directory: string, extension: string): string => {
    const state = join(directory, 'state-0');
    return join(state, readdirSync(state).find((name) => name.endsWith(extension)) ?? '');
  };
  const inTail = (directory: string): number =>
    readFileSync(join(directory, SEGMENT)).indexOf('logged.tcc-prepared');

  it.each<[string, (directory: string) => void]>([
    ['an entry that is only in the log', (at) => flip(join(at, SEGMENT), inTail(at))],
    ['the header of a segment', (at) => flip(join(at, SEGMENT), 29)],
    ['a missing segment', (at) => rmSync(join(at, SEGMENT))],
    ['a table of the state', (at) => flip(stateFile(at, '.ldb'), 200)],
    ['a missing state', (at) => rmSync(join(at, 'state-0'), { recursive: true })],
  ])('is refused for damage: %s', async (_what, damage) => {
    const { directory } = unpackLegacy('0.2.0-killed');
    damage(directory);
    const before = checksumsIn(directory);
    const { target, error } = await migrate([directory, '--accept-data-loss']);
    expect(error?.code).toBe('DATA_REFUSED');
    expect(existsSync(target)).toBe(false);
    expect(checksumsIn(directory)).toEqual(before);
  });

  it('with accepted damage gives what is left, in quarantine', async () => {
    const { directory } = unpackLegacy('0.2.0-killed');
    flip(join(directory, SEGMENT), inTail(directory));
    expect((await migrate([directory, '--accept-damage'])).error?.code).toBe('NOT_AGREED');
    const { target } = await migrate([directory, '--accept-damage', '--accept-data-loss']);
    const state = await stateOf(target);
    const keys = [
      RESTORE_POINT_KEY,
      stateKey('logged.saga-prepared'),
      stateKey('logged.tcc-prepared'),
    ];
    expect(keys.map((key) => state.has(key))).toEqual([true, true, false]);
  });

  it('is refused while a node has it', async () => {
    const { directory } = unpackLegacy('0.2.0-killed');
    const claim = await DataDirectoryLock.acquire(directory, true);
    const { error } = await migrate([directory]);
    await claim.release();
    expect(error?.code).toBe('DATA_IN_USE');
  });

  it('is refused if it is current, empty, or contains the target', async () => {
    const { directory } = unpackLegacy('0.2.0-killed');
    const { target } = await migrate([directory]);
    expect((await migrate([target])).said).toContain('needs no migration');
    expect((await migrate([directory], target)).said).toContain('must be empty');
    expect((await migrate([temporaryDirectory()])).said).toContain('not the data directory');
    for (const inside of [directory, join(directory, 'new')]) {
      expect((await migrate([directory], inside)).said).toContain('name a new one');
    }
  });
});

describe('an import', () => {
  const position = { index: 1_000, term: 9, timeMs: Date.now() };
  const run = (files: Files, records: readonly ImportRecord[], directory: string) => {
    const source = { position, records: ReadableStream.from(records), quarantine: undefined };
    return importCluster({ ...PORTS, files }, source, { ...TARGET, directory });
  };

  it('that is interrupted leaves nothing that a node starts on, and can be repeated', async () => {
    const records = await recordsIn(unpackLegacy('0.2.0-killed').directory);
    const directory = temporaryDirectory();
    const images: string[] = [];
    // Before each step on the file system, keeps the directory as a kill would leave it.
    const files = new Proxy(PORTS.files, {
      get:
        (real, name: keyof Files) =>
        (...given: unknown[]) => {
          images.push(temporaryDirectory());
          cpSync(directory, images.at(-1) ?? '', { recursive: true });
          return (real[name] as (...all: unknown[]) => unknown)(...given);
        },
    });
    await run(files, records, directory);
    const whole = await stateOf(directory);
    expect(readdirSync(directory).filter((name) => name.startsWith('state'))).toEqual(['state-1']);

    const halves = images.filter((image) => !existsSync(join(image, 'identity')));
    const withData = halves.filter((image) => readdirSync(image).length > 1);
    expect(withData.length).toBeGreaterThan(5);
    for (const image of withData) {
      await expect(identityOf(PORTS.files, image)).rejects.toThrow('not formatted');
      await expect(birthIdOf(image)).rejects.toThrow('"data migrate" has left');
    }
    for (const image of halves) await run(PORTS.files, records, image);
    for (const image of images) expect(await stateOf(image)).toEqual(whole);
  });

  it('refuses a gid that comes twice', async () => {
    const records = await recordsIn(unpackLegacy('0.2.0-killed').directory);
    const directory = temporaryDirectory();
    await expect(run(PORTS.files, [...records, records[0]!], directory)).rejects.toThrow('twice');
    expect(existsSync(join(directory, 'identity'))).toBe(false);
  });
});
