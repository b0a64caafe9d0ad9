// The background scrub slowly rereads all values, to find corruption while other nodes still have
// the data. Each pass also checks LevelDB's files, because a corrupt one can hide keys. A step
// reads a bounded page or one file. The position is flushed, so it survives a restart.

import type { Clock } from '../../base/ports.ts';
import type { Key } from '../state/index.ts';
import type { StoreConfig } from './config.ts';
import { KEYS_FROM, toBytes, toKey } from './layout.ts';
import type { SharedKv } from './shared-kv.ts';
import type { VerifyingReader } from './verifying-reader.ts';

export interface ScrubMetrics {
  /** The next key to read. */
  readonly position: Key;
  /** The last file checked, while the pass is checking files. */
  readonly file: string | undefined;
  readonly passCount: number;
  /** Keys read in this pass, and in the last complete one (undefined: none yet). */
  readonly passKeyCount: number;
  readonly lastPassKeyCount: number | undefined;
  /** The scrub stopped at a corrupt value, so the replica must be rebuilt. */
  readonly foundDamage: boolean;
}

/** Reported for damage that is not in the value of a key. */
const NO_KEY: Key = '';

export class Scrub {
  readonly #clock: Clock;
  readonly #sharedKv: SharedKv;
  readonly #reader: VerifyingReader;
  readonly #config: StoreConfig;
  #position: Key;
  #savedPosition: Key;
  #phase: 'keys' | 'files' = 'keys';
  #file: string | undefined;
  #passCount = 0;
  #passKeyCount = 0;
  #lastPassKeyCount: number | undefined;
  #foundDamage = false;
  #cancel: (() => void) | undefined;
  #stopped = false;

  constructor(
    clock: Clock,
    deps: { readonly sharedKv: SharedKv; readonly reader: VerifyingReader },
    position: Key | undefined,
    config: StoreConfig,
  ) {
    this.#clock = clock;
    this.#sharedKv = deps.sharedKv;
    this.#reader = deps.reader;
    this.#config = config;
    this.#position = position ?? KEYS_FROM;
    this.#savedPosition = this.#position;
  }

  get metrics(): ScrubMetrics {
    return {
      position: this.#position,
      file: this.#file,
      passCount: this.#passCount,
      passKeyCount: this.#passKeyCount,
      lastPassKeyCount: this.#lastPassKeyCount,
      foundDamage: this.#foundDamage,
    };
  }

  start(): void {
    if (this.#config.scrubBytesMax === 0) return;
    this.#schedule(this.#config.scrubIntervalMs);
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel?.();
  }

  /**
   * The position for the next flush to save, or undefined if it has not moved since the last call.
   */
  takePosition(): Uint8Array | undefined {
    if (this.#position === this.#savedPosition) return undefined;
    this.#savedPosition = this.#position;
    return toBytes(this.#position);
  }

  #schedule(delayMs: number): void {
    if (this.#stopped) return;
    this.#cancel = this.#clock.after(delayMs, () => {
      void this.#tick();
    });
  }

  async #tick(): Promise<void> {
    if (this.#stopped) return;
    try {
      const isPassDone = await this.#readSome();
      this.#schedule(isPassDone ? this.#config.scrubPauseMs : this.#config.scrubIntervalMs);
    } catch (error) {
      const key = this.#phase === 'keys' ? this.#position : NO_KEY;
      const { code } = this.#reader.failure(error, key);
      // Nothing depends on this read, so it can wait until there are file descriptors again.
      if (code === 'STATE_NO_RESOURCES') this.#schedule(this.#config.scrubIntervalMs);
      // A closed store is not damaged: a new state directory has replaced it.
      else this.#foundDamage = code !== 'STORE_CLOSED';
    }
  }

  /** True at the end of a pass. */
  async #readSome(): Promise<boolean> {
    if (this.#phase === 'keys' && (await this.#readKeys())) this.#phase = 'files';
    if (this.#phase === 'keys' || !(await this.#checkFile())) return false;
    this.#passCount += 1;
    this.#lastPassKeyCount = this.#passKeyCount;
    this.#passKeyCount = 0;
    this.#phase = 'keys';
    this.#position = KEYS_FROM;
    return true;
  }

  /** True when no keys are left. */
  async #readKeys(): Promise<boolean> {
    const { scrubKeysMax, scrubBytesMax } = this.#config;
    const bounds = { limit: scrubKeysMax, bytesMax: scrubBytesMax };
    const page = await this.#sharedKv.use((kv) => {
      const snapshot = kv.snapshot();
      return this.#reader.page(snapshot, this.#position, bounds).finally(() => snapshot.close());
    });
    for (const pair of page) {
      this.#reader.open(pair);
      this.#passKeyCount += 1;
      this.#position = `${toKey(pair[0])}\x00`;
    }
    return page.length === 0;
  }

  /** True when no files are left. */
  async #checkFile(): Promise<boolean> {
    const check = await this.#sharedKv.use(async (kv) => kv.checkFile?.(this.#file));
    this.#file = check?.kind === 'intact' ? check.file : undefined;
    return check?.kind !== 'intact';
  }
}
