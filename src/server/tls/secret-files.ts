// Reads files of secrets that are replaced while the node runs.
//
// Invariant: a file counts as stable only if the previous round of reloading read the same bytes,
// because a half-written secret looks like a complete one.

import type { X509Certificate } from 'node:crypto';
import { decodeTextFile } from '../../shared/text-file.ts';
import { type NamedFile, readBounded } from './material.ts';

/** `whenSettled` adopts a changed file only after two equal reads, as it may be half written. */
export type ReloadTiming = 'now' | 'whenSettled';

export class SecretFiles {
  readonly #isStrict: boolean;
  #before = new Map<string, string>();
  #current = new Map<string, string>();
  #when: ReloadTiming = 'now';
  #hasChanged = false;

  constructor(isStrict: boolean) {
    this.#isStrict = isStrict;
  }

  beginRound(when: ReloadTiming): void {
    this.#when = when;
    this.#before = this.#current;
    this.#current = new Map();
  }

  /** @throws UnusableFilesError */
  text(file: NamedFile, isSecret: boolean): string {
    const [, path] = file;
    const text = decodeTextFile(readBounded(file, isSecret && this.#isStrict));
    this.#current.set(path, text);
    if (this.#when === 'whenSettled' && this.#before.get(path) !== text) this.#hasChanged = true;
    return text;
  }

  /**
   * Runs `read`. Returns undefined if it read a file that is not stable yet, and then ignores its
   * error too, because the file may be half written.
   */
  ifStable<T>(read: () => T): T | undefined {
    this.#hasChanged = false;
    try {
      const value = read();
      return this.#isUnstable() ? undefined : value;
    } catch (error) {
      if (this.#isUnstable()) return undefined;
      throw error;
    }
  }

  #isUnstable(): boolean {
    return this.#hasChanged;
  }
}

/** Files that are read again together with the node's certificates. */
export interface Reloadable {
  readonly use: 'credentials' | 'signing';
  /** Why the files cannot be used as they are now. */
  readonly problem: string | undefined;
  readonly certificates: readonly X509Certificate[];
  readonly loadedAtMs: number;
  reload(when: ReloadTiming): void;
}
