// A disk of its own for one node: ext4 in an image, which can stall, fill up and lose its power.
//
// The image lies on a tmpfs, so that copying it does not slow down the flushes of all other nodes.
//
// Invariants
//   K1. Only the file system that was mounted here is frozen or filled. If it is gone, its directory belongs
//       to a disk of the machine, and freezing that could stop everything.
//   K2. A frozen disk thaws when this process ends, in whatever way.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, statSync } from 'node:fs';
import { appendFile, mkdir, rename, rm, statfs } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { until } from '../../../support/local-cluster.ts';
import { run, whyNot } from './commands.ts';

/** The shell stands in the directory while it checks and freezes it, so nobody can unmount it in between. */
const FREEZE = `trap '' PIPE; [ "$(stat -c %d .)" = "$1" ] && fsfreeze --freeze . || exit 1
echo frozen; read -r _; fsfreeze --unfreeze .`;

export class Disk {
  readonly path: string;
  readonly #store: string;
  readonly #image: string;
  #device: number | undefined;
  #thaw: (() => Promise<unknown>) | undefined;

  private constructor(directory: string) {
    this.path = join(directory, 'disk');
    this.#store = join(directory, 'images');
    this.#image = join(this.#store, 'ext4');
  }

  static async create(directory: string, mebibytes: number): Promise<Disk> {
    const disk = new Disk(directory);
    for (const path of [disk.path, disk.#store]) await mkdir(path, { recursive: true });
    await run('mount', '-t', 'tmpfs', '-o', `size=${2 * mebibytes + 1}m`, 'tmpfs', disk.#store);
    try {
      await run('mkfs.ext4', '-q', '-m', '0', '-b', '4096', disk.#image, `${mebibytes}M`);
      await disk.#mount();
    } catch (error) {
      await disk.destroy();
      throw error;
    }
    return disk;
  }

  /** From now on every write waits. */
  async freeze(): Promise<void> {
    const shell = spawn('sh', ['-c', FREEZE, 'sh', String(this.#device)], {
      cwd: this.path,
      // A signal for the whole process group must not reach it (K2).
      detached: true,
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const ended = once(shell, 'exit');
    this.#thaw = () => {
      shell.stdin.destroy();
      return ended;
    };
    await Promise.race([ended, once(shell.stdout, 'data')]);
    if (shell.exitCode !== null) throw new Error(`${this.path} could not be frozen`);
  }

  async thaw(): Promise<void> {
    await this.#thaw?.();
  }

  async fill(leaveBytes: number): Promise<void> {
    if (statSync(this.path).dev !== this.#device) throw new Error(`${this.path} is not mounted`);
    const filler = join(this.path, 'filler');
    await appendFile(filler, '');
    const { bavail, bsize } = await statfs(this.path);
    const moreBytes = bavail * bsize - leaveBytes;
    if (moreBytes <= 0) return;
    const bytes = String(statSync(filler).size + moreBytes);
    const failure = await whyNot(() => run('env', 'LC_ALL=C', 'fallocate', '-l', bytes, filler));
    // The node writes meanwhile. Then the filler gets all that is left.
    if (failure?.includes('No space left') === false) throw new Error(failure);
  }

  async makeRoom(): Promise<void> {
    await rm(join(this.path, 'filler'));
  }

  /**
   * Keeps what has reached the device, and loses what only the kernel's cache holds. The process that
   * used the disk must have ended.
   */
  async cutPower(): Promise<void> {
    const device = (await run('mountpoint', '--fs-devno', this.path)).trim();
    const activity = () => readFileSync(`/sys/dev/block/${device}/stat`, 'utf8');
    const copy = `${this.#image}.copy`;
    let after = activity();
    // A copy during which the kernel wrote would show a state that the device never had.
    await until(`a copy of ${this.#image} at one moment`, 120_000, async () => {
      const before = after;
      await run('cp', '--sparse=always', this.#image, copy);
      after = activity();
      const requestsUnderWay = before.trim().split(/\s+/)[8];
      return requestsUnderWay === '0' && after === before ? true : undefined;
    });
    await this.#unmount();
    await rename(copy, this.#image);
    await this.#mount();
  }

  async destroy(): Promise<void> {
    await this.thaw();
    await this.#unmount();
    await run('umount', '--lazy', this.#store);
  }

  async #mount(): Promise<void> {
    // With these options ext4 writes little that nobody has asked for, so a power cut loses the most.
    const options = 'loop,commit=600,noinit_itable,noauto_da_alloc';
    await run('mount', '-t', 'ext4', '-o', options, this.#image, this.path);
    this.#device = statSync(this.path).dev;
  }

  async #unmount(): Promise<void> {
    if (statSync(this.path).dev === this.#device) await run('umount', '--lazy', this.path);
    this.#device = undefined;
  }
}

/** Undefined if such disks can be made, cut off and frozen here. */
export async function whyNoDisks(): Promise<string | undefined> {
  const directory = mkdtempSync(join(tmpdir(), 'assent-disk-'));
  const reason = await whyNot(async () => {
    const disk = await Disk.create(directory, 16);
    await disk
      .cutPower()
      .then(() => disk.freeze())
      .finally(() => disk.destroy());
  });
  await rm(directory, { recursive: true });
  return reason;
}
