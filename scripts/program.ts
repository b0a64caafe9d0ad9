// A bundled program, and the cache of its compiled code. Node 20 has no such cache of its own.
//
// Invariant: cached code runs only with the source and the Node that it was compiled from. V8 itself
// compares just the length of the source, so the cache begins with a checksum of both files.

import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

const CHECKSUM_BYTES = 4;

/**
 * Around a bundle's code. As a script it then yields a function, and as a CommonJS module it runs.
 * Adding these at a start would copy the source into the heap.
 */
export const HEAD = `((start) => (this === globalThis ? start : start(require, __filename, __dirname)))((function (require, __filename, __dirname) { 'use strict';`;
export const TAIL = '}));';

type ModuleFunction = (require: NodeJS.Require, file: string, folder: string) => void;

export class Program {
  readonly #file: string;
  readonly #cacheFile: string;
  readonly #sourceChecksum: number;
  readonly #script: Script;

  /** `file`: a bundle, which is ASCII and exports nothing. */
  constructor(file: string) {
    this.#file = file;
    this.#cacheFile = `${file}.${process.version}-${process.platform}-${process.arch}.cache`;
    const source = readFileSync(file);
    this.#sourceChecksum = crc32(source);
    const cachedData = this.#readCache();
    this.#script = new Script(source.toString('latin1'), { filename: file, cachedData });
  }

  /** With other flags than at `saveCache`, V8 refuses the cache and compiles the source. */
  get isFromCache(): boolean {
    return this.#script.cachedDataRejected === false;
  }

  run(): void {
    const start = this.#script.runInThisContext() as ModuleFunction;
    start(createRequire(this.#file), this.#file, dirname(this.#file));
  }

  /** Keeps the code of all functions that have run so far. */
  saveCache(): void {
    const code = this.#script.createCachedData();
    const checksum = Buffer.alloc(CHECKSUM_BYTES);
    checksum.writeUInt32LE(crc32(code, this.#sourceChecksum));
    const unfinished = `${this.#cacheFile}.${process.pid}`;
    writeFileSync(unfinished, Buffer.concat([checksum, code]));
    renameSync(unfinished, this.#cacheFile);
  }

  #readCache(): Buffer | undefined {
    try {
      const bytes = readFileSync(this.#cacheFile);
      const code = bytes.subarray(CHECKSUM_BYTES);
      return bytes.readUInt32LE() === crc32(code, this.#sourceChecksum) ? code : undefined;
    } catch {
      // Without a cache, the start only takes longer.
      return undefined;
    }
  }
}
