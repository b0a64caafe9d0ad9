// A destination for backups or the archive in the file system. Only the user of this process can
// read what is written there.
//
// The root folder that the operator names is never created: if it is missing, the intended volume
// is probably not mounted.

import { randomUUID } from 'node:crypto';
import { link, lstat, mkdir, open, readdir, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { withHangTimeout } from '../../base/hung-calls.ts';
import { NodeFiles } from '../../engine/log/index.ts';
import { type Destination, DestinationError, PROBE_NAME, type StoredFile } from './destination.ts';

const TEMP_PREFIX = '.part-';
/**
 * Sync the file after this many bytes. If the Raft log is on the same disk, its fsyncs may wait for
 * our unsynced data.
 */
const UNFLUSHED_BYTES_MAX = 8 * 1_024 * 1_024;
const CALL_MS_MAX = 60_000;
const files = new NodeFiles();

export class Folder implements Destination {
  readonly location: string;
  readonly #root: string;
  readonly #subpath: string;
  readonly #signal: AbortSignal;

  constructor(root: string, subpath: string, signal: AbortSignal) {
    this.location = join(root, subpath, '/');
    this.#root = root;
    this.#subpath = subpath;
    this.#signal = signal;
  }

  async put(name: string, content: AsyncIterable<Uint8Array>): Promise<number> {
    await this.#makeFolder(dirname(name));
    await this.cleanUp();
    const path = this.location + name;
    const part = this.location + TEMP_PREFIX + randomUUID();
    try {
      const bytes = await this.#write(part, content);
      this.#signal.throwIfAborted();
      // Unlike a rename, a hard link fails if the name is taken. But some file systems have none.
      await this.#io(() =>
        link(part, path).catch(async () => {
          if ((await lstat(path).catch(() => undefined)) === undefined) return rename(part, path);
          throw new DestinationError('REFUSED', `${path} exists already, and is not replaced`);
        }),
      );
      await this.#io(() => files.syncDirectory(dirname(path)));
      return bytes;
    } finally {
      await this.#io(() => rm(part, { force: true }));
    }
  }

  async list(): Promise<readonly StoredFile[]> {
    await this.#makeFolder('.');
    const found: StoredFile[] = [];
    for (const entry of await this.#io(() => readdir(this.location, { withFileTypes: true }))) {
      if (!entry.isFile() || entry.name.startsWith(TEMP_PREFIX)) continue;
      found.push({
        name: entry.name,
        bytes: (await this.#io(() => lstat(this.location + entry.name))).size,
      });
    }
    return found;
  }

  async probe(): Promise<void> {
    await this.list();
    const name = `${TEMP_PREFIX}${PROBE_NAME}-${randomUUID()}`;
    try {
      await this.#write(this.location + name, Readable.from([Buffer.from(PROBE_NAME)]));
    } finally {
      await this.#io(() => rm(this.location + name, { force: true }));
    }
  }

  read(name: string, offset: number, length: number): Promise<Uint8Array> {
    return this.#io(async () => {
      const file = await files.open(this.location + name, 'read');
      return file.readAt(offset, length).finally(() => file.close());
    });
  }

  async remove(name: string): Promise<void> {
    this.#signal.throwIfAborted();
    await this.#io(() => rm(this.location + name, { force: true }));
  }

  /**
   * Removes all partial files, not just that of the last write. If the folder is local to each
   * node, this node's partial file may be older, because other leaders have written since.
   */
  async cleanUp(): Promise<void> {
    for (const name of await this.#io(() => files.list(this.location))) {
      if (name.startsWith(TEMP_PREFIX)) await this.remove(name);
    }
  }

  #io<T>(call: () => Promise<T>): Promise<T> {
    return withHangTimeout(this.#root, CALL_MS_MAX, call);
  }

  async #makeFolder(folder: string): Promise<void> {
    let parent = this.#root;
    for (const name of join(this.#subpath, folder).split('/')) {
      await this.#io(() => mkdir(join(parent, name), 0o700)).catch((error: unknown) => {
        const { code } = error as NodeJS.ErrnoException;
        if (code === 'ENOENT')
          throw new DestinationError('REFUSED', `the folder ${this.#root} does not exist`);
        if (code !== 'EEXIST') throw error;
      });
      await this.#io(() => files.syncDirectory(parent));
      parent = join(parent, name);
    }
  }

  async #write(path: string, content: AsyncIterable<Uint8Array>): Promise<number> {
    const file = await this.#io(() => open(path, 'wx', 0o600));
    try {
      let bytes = 0;
      let flushedBytes = 0;
      for await (const piece of content) {
        await this.#io(() => file.writeFile(piece, { signal: this.#signal }));
        bytes += piece.length;
        if (bytes - flushedBytes < UNFLUSHED_BYTES_MAX) continue;
        await this.#io(() => file.datasync());
        flushedBytes = bytes;
      }
      await this.#io(() => file.sync());
      return bytes;
    } finally {
      await this.#io(() => file.close());
    }
  }
}
