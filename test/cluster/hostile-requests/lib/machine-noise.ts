// How slow the machine itself is: as many requests and flushed writes as a saga takes, one after the
// other, with a process that has nothing to do with the cluster. What honest clients wait is judged
// beside it.

import { type FileHandle, open, unlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { request } from 'undici';

const PAUSE_MS = 50;
/** Each wakes two processes. A saga of two branches: client, leader, followers, service, and back. */
const REQUESTS = 6;
const FLUSHES = 2;
const BLOCK = Buffer.alloc(4096, 'x');

export class MachineNoise {
  readonly #url: string;
  #longestMs = 0;

  constructor(url: string) {
    this.#url = url;
    void this.#run();
  }

  begin(): void {
    this.#longestMs = 0;
  }

  end(): number {
    return this.#longestMs;
  }

  async #run(): Promise<void> {
    const path = join(tmpdir(), `assent-noise-${process.pid}`);
    const file = await open(path, 'w');
    // The file is gone from the folder whatever way this process ends.
    await unlink(path);
    for (;;) {
      const startedAt = performance.now();
      await this.#once(file);
      this.#longestMs = Math.max(this.#longestMs, performance.now() - startedAt);
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  }

  async #once(file: FileHandle): Promise<void> {
    for (let i = 0; i < REQUESTS; i += 1) {
      const response = await request(this.#url);
      await response.body.dump();
    }
    for (let i = 0; i < FLUSHES; i += 1) {
      await file.write(BLOCK, 0, BLOCK.length, 0);
      await file.datasync();
    }
  }
}
