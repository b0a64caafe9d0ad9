// Detects that a data directory was copied, or restored from a copy.
//
// A copy may be stale, and the only peer that could say so may be down. So a marker file is set,
// which makes the replica withhold its vote until it has checked with its peers
// (engine/replica/start-check.ts). No tool can restore a file's inode number and birth time, while
// `chown`, `touch` and a rename keep both. Two files rely on that:
//
// - `identity.home` records the directory's birth id (a random id from its formatting), and the
//   inode and birth time of the file `identity`. A mismatch shows a copy in a new place.
// - The stamp file records its own inode and birth time, and is replaced by a new file whenever the
//   log has grown. So a restored stamp never matches its file, whether the restore replaces that
//   file or overwrites it.
//
// A snapshot of a whole disk keeps its inodes: only peers notice that.

import type { BigIntStats } from 'node:fs';
import { open, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { Cancel, Clock } from '../../base/ports.ts';
import { IDENTITY_NAME, type Identity, NodeFiles, SLOTS_NAME } from '../../engine/log/index.ts';
import { COPY_MARKER, clearMarker, setMarker } from '../../engine/replica/index.ts';

const FINGERPRINT_NAME = 'identity.home';
/**
 * Reuses a name that is free after formatting, because older releases delete that file when they
 * reset the directory. They would leave a file with a new name behind.
 */
const STAMP_NAME = 'identity.new';
const NEXT_STAMP_NAME = 'identity.tmp';
const RENEWAL_MS = 500;
const STAMP_BYTES_MIN = 128;
const STAMP_SIZES = 64;

export class DirectoryCopyDetector {
  readonly #directory: string;
  /** The content of `identity.home`, which identifies this copy of the directory. */
  readonly #fingerprint: string;
  readonly #hasBirthTimes: boolean;
  #renewing: Promise<void> = Promise.resolve();
  #cancel: Cancel | undefined;
  #isStopped = false;

  private constructor(directory: string, fingerprint: string, hasBirthTimes: boolean) {
    this.#directory = directory;
    this.#fingerprint = fingerprint;
    this.#hasBirthTimes = hasBirthTimes;
  }

  /**
   * Sets the copy marker if the directory is a copy. To be called while the directory is locked,
   * and before it is opened.
   */
  static async check(
    directory: string,
    { birthId }: Identity,
    statAt = statOf,
  ): Promise<DirectoryCopyDetector> {
    const files = new NodeFiles();
    const { ino, birthtimeNs } = await statAt(directory, IDENTITY_NAME);
    // Without birth times, Node reports the ctime instead, which `chown` changes.
    const folders = [await statAt(directory, '.'), await statAt('/', '.')];
    const hasBirthTimes = folders.some((one) => one.birthtimeNs !== one.ctimeNs);
    const before = await textOf(directory, FINGERPRINT_NAME);
    const isSameInode = before.startsWith(`${birthId} ${ino} `);
    const fingerprint =
      isSameInode && !hasBirthTimes ? before : `${birthId} ${ino} ${birthtimeNs}\n`;
    const self = new DirectoryCopyDetector(directory, fingerprint, hasBirthTimes);
    const isCopy =
      before === fingerprint ? await self.#wasRestored() : before.startsWith(`${birthId} `);
    if (isCopy) await setMarker(files, directory, COPY_MARKER);
    // The directory was reformatted, so the earlier node's copy marker no longer applies.
    else if (before !== fingerprint && before !== '')
      await clearMarker(files, directory, COPY_MARKER);
    // A full disk must not stop the start. The next one tries again.
    if (before !== fingerprint)
      await writeFile(join(directory, FINGERPRINT_NAME), fingerprint, { flush: true }).catch(
        () => undefined,
      );
    await self.#renew();
    return self;
  }

  /** Renews the stamp whenever the log has grown, so that copies of a running node are detected. */
  follow(clock: Clock, logIndex: () => number, stampedIndex = -1): void {
    this.#cancel = clock.after(RENEWAL_MS, () => {
      const index = logIndex();
      if (index !== stampedIndex) this.#renewing = this.#renew();
      void this.#renewing.then(() => {
        if (!this.#isStopped) this.follow(clock, logIndex, index);
      });
    });
  }

  /** To be called after the last write, and while the directory is still locked. */
  async stop(): Promise<void> {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#cancel?.();
    await this.#renewing;
    await this.#renew();
  }

  async #wasRestored(): Promise<boolean> {
    const stamp = parseStamp(await textOf(this.#directory, STAMP_NAME));
    // A stamp for another `identity.home` predates a copy or reset that an older release handled.
    if (stamp?.fingerprintCrc === crc32(this.#fingerprint)) {
      const { ino, birthtimeNs } = await statOf(this.#directory, STAMP_NAME);
      const isComparable = this.#hasBirthTimes && stamp.birthtimeNs !== 0n;
      if (ino !== stamp.ino || (isComparable && birthtimeNs !== stamp.birthtimeNs)) return true;
    }
    return this.#hasBirthTimes && (await this.#wereSlotsReplaced());
  }

  /**
   * Detects a restored copy that has no stamp, such as one from an older release. Every start
   * writes the log's file `slots` in place, so only a restore makes it a new file with an old
   * mtime.
   */
  async #wereSlotsReplaced(): Promise<boolean> {
    const slots = await statOf(this.#directory, SLOTS_NAME).catch(() => undefined);
    const fingerprint = await statOf(this.#directory, FINGERPRINT_NAME);
    if (slots === undefined) return false;
    return slots.mtimeNs < slots.birthtimeNs && fingerprint.mtimeNs < slots.birthtimeNs;
  }

  /** If it fails, as on a full disk, the old stamp stays valid. */
  async #renew(): Promise<void> {
    const next = join(this.#directory, NEXT_STAMP_NAME);
    try {
      await rm(next, { force: true });
      const handle = await open(next, 'wx');
      try {
        const { ino, birthtimeNs } = await handle.stat({ bigint: true });
        const fields = `${crc32(this.#fingerprint)} ${ino} ${this.#hasBirthTimes ? birthtimeNs : 0}`;
        // Varies the size, because rsync skips a file with the same size and mtime in seconds.
        const oldBytes = (await textOf(this.#directory, STAMP_NAME)).length;
        const bytes = STAMP_BYTES_MIN + ((oldBytes + 1) % STAMP_SIZES);
        await handle.writeFile(`${fields} ${crc32(fields)}\n`.padEnd(bytes));
        await handle.sync();
      } finally {
        await handle.close();
      }
      await rename(next, join(this.#directory, STAMP_NAME));
    } catch {
      await rm(next, { force: true }).catch(() => undefined);
    }
  }
}

interface Stamp {
  /** The checksum of `identity.home`. */
  readonly fingerprintCrc: number;
  readonly ino: bigint;
  /** Also compared, because file systems reuse inodes at once. 0: unknown. */
  readonly birthtimeNs: bigint;
}

/** Undefined: it is missing or damaged, which is no evidence of a copy. */
function parseStamp(text: string): Stamp | undefined {
  const [, fields = '', crc, ino = '', birthtimeNs = '', checksum] =
    /^((\d+) (\d+) (\d+)) (\d+)\n *$/.exec(text) ?? [];
  if (checksum !== String(crc32(fields))) return undefined;
  return { fingerprintCrc: Number(crc), ino: BigInt(ino), birthtimeNs: BigInt(birthtimeNs) };
}

function statOf(directory: string, name: string): Promise<BigIntStats> {
  return stat(join(directory, name), { bigint: true });
}

/** Empty if the file does not exist. */
async function textOf(directory: string, name: string): Promise<string> {
  try {
    return await readFile(join(directory, name), 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return '';
    throw error;
  }
}
