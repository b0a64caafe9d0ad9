// What only real files show: the commands of `assent-node data`, and backups, on a LevelDB that is damaged.

import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { encodeBackup } from '../../../../src/engine/backup/backup-file.ts';
import { bootstrapCluster, countRecords } from '../../../../src/engine/backup/index.ts';
import { identityOf, NodeFiles } from '../../../../src/engine/log/index.ts';
import { stateKey } from '../../../../src/engine/state/index.ts';
import {
  DEFAULT_STORE_CONFIG,
  LevelKvOpener,
  openStore,
} from '../../../../src/engine/store/index.ts';
import { birthIdOf } from '../../../../src/server/cluster/joining.ts';
import { parseCommandLine } from '../../../../src/server/node/command-line.ts';
import { runDataCommand } from '../../../../src/server/node/data/index.ts';
import { lossLines } from '../../../../src/server/node/data/texts.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { SILENT } from '../../../support/raft-memory.ts';
import { configWith } from '../../server/fakes.ts';
import { contentOf, sourceOf, TARGET, withSagas } from './fixture.ts';

const store = DEFAULT_STORE_CONFIG;
const files = new NodeFiles();
const opener = new LevelKvOpener(store);
const ignore = (): undefined => undefined;
const SOURCE = sourceOf(withSagas('a', 'b'));
const HANGS = { timeout: 60_000 };

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'assent-data-'));
});
afterEach(() => rmSync(root, { recursive: true }));

function data(...words: readonly string[]): Promise<void> {
  const line = parseCommandLine(['data', ...words]);
  if (line.kind !== 'data') throw new Error(`${words.join(' ')} is no command for data`);
  const config = configWith({
    'node.dataDir': join(root, 'new'),
    'listen.advertisedAddress': '127.0.0.1:1',
  });
  const log = { ...config.log, segmentBytes: TARGET.segmentBytes };
  return runDataCommand(line.command, { ...config, log }, { print: ignore, progress: ignore });
}

/** Returns the folder of the state, which has a table, and a record in its own log. */
async function makeNode(): Promise<string> {
  await bootstrapCluster({ files, opener, store }, SOURCE, { ...TARGET, directory: root });
  const state = join(root, 'state-1');
  const kv = await opener.open(state);
  await kv.batch([{ type: 'del', key: Buffer.from(stateKey('none'), 'latin1') }], { sync: false });
  await kv.close();
  return state;
}

function bytesIn(folder: string) {
  return readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), 'base64')]);
}

describe('a state on disk', HANGS, () => {
  it('SV2: keeps every byte when it is verified, even of tables that LevelDB does not know', async () => {
    const state = await makeNode();
    const next = 1 + Math.max(...readdirSync(state).map((name) => Number.parseInt(name, 10) || 0));
    for (let number = next; number < next + 5; number += 1)
      writeFileSync(join(state, `${String(number).padStart(6, '0')}.ldb`), 'left by a crash');
    const before = bytesIn(state);
    await data('verify', root);
    expect(bytesIn(state)).toEqual(before);
  });

  it('keeps its tables when the file CURRENT is lost', async () => {
    const state = await makeNode();
    rmSync(join(state, 'CURRENT'));
    const before = bytesIn(state);
    await expect(data('info', root)).rejects.toThrow('has no usable state');
    expect(bytesIn(state)).toEqual(before);
  });

  it('is neither recovered nor backed up if a flipped bit hides a key', async () => {
    const state = await makeNode();
    const table = join(state, readdirSync(state).find((name) => name.endsWith('.ldb'))!);
    const bytes = readFileSync(table);
    const key = Buffer.from(stateKey('a'), 'latin1');
    // The byte behind a key says whether it has a value (1) or was deleted (0).
    bytes[bytes.indexOf(Buffer.concat([key, Uint8Array.of(1)])) + key.length] = 0;
    writeFileSync(table, bytes);
    await expect(data('recover', root, '--accept-damage')).rejects.toThrow('is damaged');
    const ports = {
      opener,
      directories: files,
      files,
      clock: new ManualClock(),
      logger: SILENT,
      fatal: ignore,
      durableIndex: () => SOURCE.meta.index,
      spaceLow: () => false,
      recordFlushMark: async () => undefined,
      onDamage: ignore,
    };
    const expected = { lastMark: undefined, logBase: SOURCE.meta };
    const opened = await openStore({ directory: root, generation: 1 }, expected, ports, store);
    if (opened.kind === 'stale') throw new Error(opened.detail);
    const image = await opened.store.snapshot();
    const outcome = await contentOf(image).catch((error: unknown) => error);
    await image.close();
    await opened.store.close();
    expect(outcome).toMatchObject({ code: 'STATE_DAMAGED' });
  });
});

describe('making a new cluster', HANGS, () => {
  it('from a damaged source needs an agreement of its own', async () => {
    const replica = withSagas('a', 'b');
    replica.state.values.delete(stateKey('a'));
    const file = join(root, 'backup');
    await writeFile(file, encodeBackup(sourceOf(replica)));
    await expect(data('restore', file, '--accept-data-loss')).rejects.toThrow('--accept-damage');
    await expect(data('restore', file, '--accept-damage')).rejects.toThrow('--accept-data-loss');
    expect(readdirSync(root)).toEqual(['backup']);
    await data('restore', file, '--accept-damage', '--accept-data-loss');
    expect(readdirSync(join(root, 'new'))).toContain('identity');
  });

  it('BD1: gives it another id than the old one', async () => {
    const file = join(root, 'backup');
    await writeFile(file, encodeBackup(SOURCE));
    await data('restore', file, '--accept-data-loss');
    expect((await identityOf(files, join(root, 'new'))).clusterId).not.toBe(SOURCE.clusterId);
  });

  it('names the first uncertain gids, and says that the way back to an older release ends', async () => {
    const uncertainGids = Array.from({ length: 23 }, (_, at) => `g${at}`);
    const meta = { ...SOURCE.meta, configuration: { ...SOURCE.meta.configuration, version: 19 } };
    const survivor = { ...SOURCE, meta, storedIndex: 1, uncertainGids, problems: [] };
    const text = lossLines(survivor, await countRecords(SOURCE)).join('\n');
    expect(text).toMatch(/"g19"\s+and 3 more/);
    expect(text).toContain('The way back');
  });

  it('leaves nothing on which a node would wait to join, if it is interrupted', async () => {
    writeFileSync(join(root, 'formatting'), '');
    await birthIdOf(root);
    mkdirSync(join(root, 'state-1'));
    await expect(birthIdOf(root)).rejects.toThrow('run that command again');
  });
});
