// The faults of a disk are real. Otherwise a cluster that survives them would prove nothing.

import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { run } from './kernel/commands.ts';
import { Disk, whyNoDisks } from './kernel/disk.ts';

const reason = await whyNoDisks();
if (reason !== undefined) console.log(`skipped: no ext4 image can be used here (${reason})`);

describe.skipIf(reason !== undefined)('a disk in an ext4 image', () => {
  const HANGS_AFTER_MS = 120_000;
  let directory: string;
  let disk: Disk;
  let file: string;

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'assent-disk-'));
    disk = await Disk.create(directory, 16);
    file = join(disk.path, 'file');
  }, HANGS_AFTER_MS);

  afterEach(async () => {
    await disk.destroy();
    expect(readFileSync('/proc/self/mounts', 'utf8')).not.toContain(directory);
    rmSync(directory, { recursive: true });
  }, HANGS_AFTER_MS);

  it('keeps what was flushed over a power cut, and loses the rest', async () => {
    writeFileSync(file, 'flushed', { flush: true });
    writeFileSync(file, 'written', { flag: 'r+' });
    await disk.cutPower();
    expect(readFileSync(file, 'utf8'), 'unless another process has called sync').toBe('flushed');
  });

  it('holds a write back while it is frozen', async () => {
    await disk.freeze();
    const written = writeFile(file, 'late');
    await writeFile(join(directory, 'elsewhere'), 'begun later', { flush: true });
    expect(existsSync(file)).toBe(false);
    await disk.thaw();
    await written;
  });

  it('refuses writes while it is full', async () => {
    const write = () => writeFile(file, Buffer.alloc(65_536));
    await disk.fill(0);
    await expect(write()).rejects.toMatchObject({ code: 'ENOSPC' });
    await disk.makeRoom();
    await write();
  });

  it('neither freezes nor fills another file system that is in its place', async () => {
    const other = await Disk.create(join(directory, 'other'), 16);
    await run('mount', '--bind', other.path, disk.path);
    try {
      await expect(disk.freeze()).rejects.toThrow('could not be frozen');
      await expect(disk.fill(0)).rejects.toThrow('is not mounted');
    } finally {
      await disk.thaw();
      await run('umount', disk.path);
      await other.destroy();
    }
  });
});
