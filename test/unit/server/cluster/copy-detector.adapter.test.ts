// Which directories count as copies, with the real tools on a real file system.

import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { DirectoryCopyDetector } from '../../../../src/server/cluster/copy-detector.ts';
import { findBinary } from '../../../sdk/databases/server-process.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const IDENTITY = { clusterId: 'c', nodeId: 1, birthId: 'born', voters: [] };
const STAMP = 'identity.new';
let parent: string;
let data: string;

beforeEach(() => {
  parent = mkdtempSync(join(tmpdir(), 'assent-home-'));
  data = join(parent, 'data');
  mkdirSync(data);
  for (const name of ['slots', 'identity']) writeFileSync(join(data, name), name);
});
afterEach(() => rmSync(parent, { recursive: true, force: true }));

const shell = (command: string): void => void execFileSync('sh', ['-ec', command], { cwd: parent });
const isMarked = (): boolean => existsSync(join(data, 'unverified-copy'));
const stamp = (): string => readFileSync(join(data, STAMP), 'utf8');

async function start(identity = IDENTITY): Promise<DirectoryCopyDetector> {
  const home = await DirectoryCopyDetector.check(data, identity);
  appendFileSync(join(data, 'slots'), ' boot');
  return home;
}

const backUp = (): void => shell('cp -a data backup');

const RESTORES = [
  'rsync -a --delete backup/ data/',
  'rsync -a --inplace backup/ data/',
  'rsync -rc --inplace --no-whole-file backup/ data/',
  'cp -r backup/. data/',
  'cp -a backup/. data/',
  'cp -a backup/slots backup/identity.new data/',
  'tar -C backup -cf - . | tar -C data -xf -',
  'tar -C backup -cf - . | tar -C data --overwrite -xf -',
  'rm -r data; mv backup data',
].filter((command) => !command.startsWith('rsync') || findBinary(['rsync']) !== undefined);

describe.each(RESTORES)('put back by %s', (restore) => {
  async function expectNoticedOnce(): Promise<void> {
    expect(isMarked()).toBe(false);
    shell(restore);
    await start();
    expect(isMarked()).toBe(true);
    rmSync(join(data, 'unverified-copy'));
    await start();
    expect(isMarked()).toBe(false);
  }

  it('after another start and a crash', async () => {
    await (await start()).stop();
    backUp();
    await start();
    await expectNoticedOnce();
  });

  it('from a copy of the running node, after its stop', async () => {
    const home = await start();
    backUp();
    await home.stop();
    await expectNoticedOnce();
  });

  it('from a copy of the running node, after more entries and a crash', async () => {
    const clock = new ManualClock();
    (await start()).follow(clock, () => 7);
    backUp();
    const before = stamp();
    await clock.advance(500);
    await expect.poll(stamp).not.toBe(before);
    await expectNoticedOnce();
  });
});

it('a copy without a stamp, as of an older release, is noticed by its replaced slots', async () => {
  await start();
  rmSync(join(data, STAMP));
  utimesSync(join(data, 'identity.home'), 1e9, 1e9);
  backUp();
  utimesSync(join(parent, 'backup/slots'), 1e9, 1e9);
  await start();
  shell('cp -a backup/slots data/slots.part; mv data/slots.part data/slots');
  await start();
  expect(isMarked()).toBe(true);
});

it.each([
  ['a crash', 'true'],
  ['a crash during a renewal', 'echo 12 > data/identity.tmp'],
  ['a change of owner and mode', 'chown -R "$(id -u)" data; chmod -R g+w data'],
  ['touch', 'touch data/*'],
  ['a backup by hard links', 'cp -al data backup'],
  ['an older release, which writes no stamp', `rm data/${STAMP}`],
  ['a rollback to an older release', 'echo boot >> data/slots'],
  ['a release without any home', `rm data/${STAMP} data/identity.home`],
  ['damage in the stamp', `printf 9 | cat - data/${STAMP} > bad; cat bad > data/${STAMP}`],
])('%s makes no copy', async (_what, command) => {
  await start();
  shell(command);
  await start();
  await start();
  expect(isMarked()).toBe(false);
});

it('a copy that an older release has verified is not marked again for its stamp', async () => {
  await start();
  shell('cp -a data copy; rm -r data; mv copy data; ln data/identity.new stamp');
  await start();
  // An older release renews the home and removes the mark, but leaves the stamp alone.
  shell('cp stamp data/identity.new; rm data/unverified-copy');
  await start();
  expect(isMarked()).toBe(false);
});

it('a renamed directory is no copy', async () => {
  await start();
  renameSync(data, join(parent, 'moved'));
  data = join(parent, 'moved');
  await start();
  expect(isMarked()).toBe(false);
});

it('a reformatted directory loses the mark of the earlier node', async () => {
  await start();
  writeFileSync(join(data, 'unverified-copy'), '');
  await start({ ...IDENTITY, birthId: 'formatted-anew' });
  expect(isMarked()).toBe(false);
});

it('where a change of owner moves the time of birth, only the inode counts', async () => {
  const changedAt = (ns: bigint) => async (directory: string, name: string) =>
    Object.assign(statSync(join(directory, name), { bigint: true }), {
      birthtimeNs: ns,
      ctimeNs: ns,
    });
  await DirectoryCopyDetector.check(data, IDENTITY, changedAt(1n));
  await DirectoryCopyDetector.check(data, IDENTITY, changedAt(2n));
  expect(isMarked()).toBe(false);
  shell('cp -a data copy; rm -r data; mv copy data');
  await DirectoryCopyDetector.check(data, IDENTITY, changedAt(2n));
  expect(isMarked()).toBe(true);
});
