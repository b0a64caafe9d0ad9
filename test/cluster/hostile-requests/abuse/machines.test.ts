// Disks, clocks and files that cannot be trusted.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { encodeBackup } from '../../../../src/engine/backup/backup-file.ts';
import { segmentName } from '../../../../src/engine/log/layout.ts';
import { loadConfig } from '../../../../src/server/config/index.ts';
import { runDataCommand } from '../../../../src/server/node/data/index.ts';
import { EXIT, exitCodeOf } from '../../../../src/server/node/exit.ts';
import type { MemoryFiles } from '../../../support/memory-files.ts';
import { ROOT } from '../../../support/pattern-pages.ts';
import { lineWith } from '../../../support/wording.ts';
import { sourceOf, withSagas } from '../../../unit/engine/backup/fixture.ts';
import {
  append,
  DIRECTORY,
  entry,
  formatted,
  open,
  settle,
} from '../../../unit/engine/log/fixture.ts';
import { bareInput, DEFAULTS } from '../../../unit/engine/machine/fixtures.ts';
import { Cluster } from '../../../unit/engine/replica/simulated-cluster.ts';
import { configWith } from '../../../unit/server/fakes.ts';
import { list } from '../lib/shapes.ts';

const FIRST = `${DIRECTORY}/${segmentName(1)}`;
const SECOND = `${DIRECTORY}/${segmentName(2)}`;
const ignore = (): undefined => undefined;

function folder(): string {
  const path = mkdtempSync(join(tmpdir(), 'assent-abuse-'));
  onTestFinished(() => rmSync(path, { recursive: true }));
  return path;
}

it('a torn end of the log is cut off, and other damage is named and costs the vote', async () => {
  const whole = await formatted();
  const { log } = await open(whole);
  // Two of them fit into a segment.
  const write = (index: number) =>
    append(log, { entries: [entry(index, 1, String(index).repeat(2_500))] });
  await write(1);
  const older = whole.content(FIRST).slice();
  for (const index of [2, 3, 4]) await write(index);
  whole.crash();
  const openedAfter = async (harm: (files: MemoryFiles) => void) => {
    const files = whole.clone();
    harm(files);
    return (await open(files)).opened;
  };
  const inSecondEntry = Buffer.from(whole.content(FIRST)).indexOf('2222');
  const inLastEntry = 512 * Math.ceil(Buffer.from(whole.content(SECOND)).indexOf('4444') / 512);
  const torn = await openedAfter((files) =>
    files.corrupt(SECOND, (bytes) => bytes.fill(0, inLastEntry)),
  );
  expect(torn.recovered).toMatchObject({ lastIndex: 3, recovering: false });
  for (const [lostFromIndex, harm] of [
    [2, (files) => files.flipBit(FIRST, inSecondEntry, 0)],
    [2, (files) => files.corrupt(FIRST, (bytes) => bytes.set(older))],
    [2, (files) => files.corrupt(FIRST, (bytes) => bytes.fill(0, inSecondEntry))],
    [3, (files) => files.lose(SECOND)],
  ] satisfies [number, (files: MemoryFiles) => void][]) {
    const { recovering, recovered } = await openedAfter(harm);
    expect(recovered).toMatchObject({ lastIndex: lostFromIndex - 1, recovering: true });
    expect(recovering?.file).toMatch(/^segment-/);
    expect(recovering?.offset).toBeLessThanOrEqual(inSecondEntry);
  }
});

it('a forged or damaged backup is refused before anything is written', async () => {
  const root = folder();
  const source = sourceOf(withSagas('a', 'b'));
  const whole = await buffer(encodeBackup(source));
  const changed = (at: number, ...bytes: number[]) =>
    Buffer.from(whole).fill(Buffer.from(bytes), at, at + bytes.length);
  const config = configWith({
    'node.dataDir': join(root, 'data'),
    'listen.advertisedAddress': '127.0.0.1:1',
    'log.segmentBytes': '8MiB',
  });
  const restore = (bytes: Buffer): Promise<number> => {
    const path = join(root, 'backup');
    writeFileSync(path, bytes);
    const command = {
      action: 'restore',
      path,
      acceptsDataLoss: true,
      acceptsDamage: false,
    } as const;
    return runDataCommand(command, config, { print: ignore, progress: ignore }).then(
      () => EXIT.ok,
      exitCodeOf,
    );
  };
  for (const [what, bytes] of Object.entries({
    'another format': changed(9, 99),
    'a frame of 4 GB': changed(10, 0xff, 0xff, 0xff, 0xff),
    'a flipped bit': changed(whole.length - 100, whole.at(-100)! ^ 1),
    'no end': whole.subarray(0, -36),
    'a huge index': await buffer(
      encodeBackup({ ...source, meta: { ...source.meta, index: 2 ** 53 } }),
    ),
  })) {
    expect(await restore(bytes), what).toBe(EXIT.dataRejected);
    expect(readdirSync(root), what).toEqual(['backup']);
  }
  // A backup names no files, so a path in it is mere text.
  const paths = { ...sourceOf(withSagas('../../escaped')), clusterId: '../escaped' };
  expect(await restore(await buffer(encodeBackup(paths)))).toBe(EXIT.ok);
  expect(readdirSync(root, { recursive: true }).join()).not.toContain('escaped');
});

it('after a write or a flush has failed, nothing is confirmed or tried again, and the node ends', async () => {
  const exits = { ENOSPC: EXIT.temporary, EIO: EXIT.brokenInvariant, EROFS: EXIT.dataRejected };
  for (const [code, exit] of Object.entries(exits)) {
    for (const failing of ['write', 'datasync']) {
      const files = await formatted();
      const { log, fatal } = await open(files);
      await append(log, { entries: [entry(1)] });
      let attempts = 0;
      // A second attempt would succeed, as it does on Linux, where the data is lost all the same.
      files.failWhen(
        ({ kind, path }) => kind === failing && path === FIRST && ++attempts === 1,
        code,
      );
      let isConfirmed = false;
      void append(log, { entries: [entry(2)] }).then(() => (isConfirmed = true));
      await settle();
      expect({ attempts, isConfirmed }).toEqual({ attempts: 1, isConfirmed: false });
      expect(fatal.map(({ error }) => exitCodeOf(error))).toEqual([exit]);
      files.crash();
      expect((await open(files)).opened.recovered).toMatchObject({
        lastIndex: 1,
        recovering: false,
      });
    }
  }
});

it('a leader whose clock jumps by an hour says so and hands over, and no TCC is cancelled early', async () => {
  const cluster = await new Cluster(3).start();
  const { coordinator, raft } = cluster.replica(0);
  const gids = list(5, (at) => `tcc${at}`);
  for (const gid of gids) {
    const transaction = bareInput(gid, { type: 'tcc', options: { timeoutToFailS: 20 } });
    void coordinator.execute({ kind: 'prepare', transaction, defaults: DEFAULTS }, 5_000);
  }
  const statuses = async () => {
    const reads = Promise.all(gids.map((gid) => coordinator.query(gid)));
    await cluster.run(1_000);
    return new Set(
      (await reads).map((read) => (read.kind === 'value' ? read.value?.state.status : read.kind)),
    );
  };
  await cluster.run(1_000);
  expect(raft.leadership().isLeader).toBe(true);
  cluster.hosts[0]!.process.wallOffsetMs += 3_600_000;
  let hasSaidSo = false;
  for (let passedMs = 0; passedMs < 10_000; passedMs += 2) {
    await cluster.run(2);
    hasSaidSo ||= raft.status().clockSuspect;
  }
  expect([hasSaidSo, raft.leadership().isLeader]).toEqual([true, false]);
  expect(await statuses()).toEqual(new Set(['prepared']));
  await cluster.run(15_000);
  expect(await statuses()).toEqual(new Set(['failed']));
});

it('a hostile file of settings is refused with its line, and nothing in it is expanded', () => {
  const load = (text: string) =>
    loadConfig({ file: { name: 'a.yml', text }, environment: {}, flags: new Map() });
  expect(() => load('api:\n  nope: 1')).toThrow(/a.yml:2:.*unknown key/);
  expect(() => load('api:\n\tlistLimitMax: 1')).toThrow(/a.yml:2:.*Tabs/);
  expect(() => load('node:\n  id: 1\n  id: 2')).toThrow(/a.yml:3:.*unique/);
  const reference = `\${file:/etc/shadow}`;
  expect(load(`node:\n  dataDir: ${reference}`).config.node.dataDir).toBe(reference);
  const file = join(folder(), 'bomb.yml');
  const levels = list(40, (at) => `  - &a${at + 1} [*a${at}, *a${at}]`);
  writeFileSync(file, ['cluster:', '  peers:', '  - &a0 x', ...levels].join('\n'));
  const { status, stderr } = spawnSync(process.execPath, [
    join(ROOT, 'dist/server/main.js'),
    '-c',
    file,
  ]);
  expect(status).toBe(EXIT.config);
  expect(lineWith(String(stderr), 'bomb.yml:5:10:', { FILE: file })).toMatchInlineSnapshot(
    `"FILE:5:10: an alias must stand for a single value"`,
  );
});
