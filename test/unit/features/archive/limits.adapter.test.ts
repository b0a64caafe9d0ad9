// Backups at their limits: the largest record, a file that was damaged on its way, and a mount that hangs.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { checkedBackup } from '../../../../src/cli/backup-frames.ts';
import { encodeBackup, openBackup } from '../../../../src/engine/backup/backup-file.ts';
import { NodeFiles } from '../../../../src/engine/log/index.ts';
import {
  DEFAULT_STORE_CONFIG,
  LevelKvOpener,
  RECORD_BYTES_MAX,
  writeImage,
} from '../../../../src/engine/store/index.ts';
import type { ExportContext } from '../../../../src/features/archive/context.ts';
import { Folder } from '../../../../src/features/archive/folder.ts';
import { readBack } from '../../../../src/features/archive/read-back.ts';
import { DEFAULT_PEER_LIMITS } from '../../../../src/server/peer/index.ts';
import { sourceOf, withSagas } from '../../engine/backup/fixture.ts';

/** The highest value of api.transactionBytesMax, and more than the rest of a record needs. */
const LARGEST_BYTES = 257 * 2 ** 20;
let root: string;
let folder: Folder;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'assent-limits-'));
  folder = new Folder(root, 'backup', new AbortController().signal);
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

it('P8: the largest record that the settings allow passes a backup, its check, and a snapshot', async () => {
  expect(RECORD_BYTES_MAX).toBeGreaterThanOrEqual(DEFAULT_PEER_LIMITS.frameBytesMax);
  const replica = withSagas();
  replica.state.put('\x0c\x00\x00\x00big', new Uint8Array(LARGEST_BYTES));
  await folder.put('b', checkedBackup(encodeBackup(sourceOf(replica)) as AsyncIterable<Buffer>));
  const files = new NodeFiles();
  const backup = await openBackup(files, `${folder.location}b`);
  // This goes the way of a snapshot, and compares what it has written.
  const ports = { opener: new LevelKvOpener(DEFAULT_STORE_CONFIG), directories: files, files };
  await writeImage({ directory: root, generation: 1 }, backup, ports, DEFAULT_STORE_CONFIG);
  await backup.close();
  expect(readdirSync(root)).toContain('state-1');
}, 180_000);

it('a scheduled backup that cannot be read back does not count, and is removed', async () => {
  const context = {
    destination: folder,
    deps: {},
    fileKeys: new Map(),
    yieldIfOver: async () => undefined,
  } as unknown as ExportContext;
  const replica = withSagas('a');
  replica.state.put('\x09topic', new Uint8Array(5_000_000).fill(7));
  const file = { name: 'b', bytes: await folder.put('b', encodeBackup(sourceOf(replica))) };
  await readBack(context, file);
  writeFileSync(
    `${folder.location}b`,
    readFileSync(`${folder.location}b`).fill(0, 4_500_000, 4_500_001),
  );
  await expect(readBack(context, file)).rejects.toMatchObject({ code: 'BACKUP_DAMAGED' });
  expect(await folder.list()).toEqual([]);
});

it('P8: a file system that hangs fails its calls, leaves other places alone, and lets the process end', () => {
  // To open a FIFO that nobody writes hangs in the thread pool, as a call of a dead mount does.
  execFileSync('mkfifo', [join(root, 'fifo')]);
  const source = new URL('../../../../src/base/hung-calls.ts', import.meta.url).href;
  const script = `import { open, stat } from 'node:fs/promises';
    const { withHangTimeout, exitProcess } = await import('${source}');
    const tell = (call) => call.then(() => 'done', (error) => error.message).then(console.log);
    await tell(withHangTimeout('/mnt/a', 50, () => open(process.argv[1])));
    await tell(withHangTimeout('/mnt/a', 1e6, () => stat('.')));
    await tell(withHangTimeout('/mnt/b', 1e6, () => stat('.')));
    exitProcess(75);`;
  const node = ['--import', 'tsx', '--input-type=module', '--eval', script, join(root, 'fifo')];
  const { stdout, signal } = spawnSync(process.execPath, node, {
    encoding: 'utf8',
    timeout: 50_000,
  });
  const hangs = 'the file system of /mnt/a does not answer';
  expect([stdout.trim().split('\n'), signal]).toEqual([[hangs, hangs, 'done'], 'SIGKILL']);
});
