// Polls free disk space, and keeps the ballast file: reserved space that a node frees on a full
// disk, so that it can still clean up.

import type { Cancel } from '../../base/ports.ts';
import type { LogConfig } from './config.ts';
import { errorCode } from './errors.ts';
import { BALLAST_NAME } from './layout.ts';
import { createZeroed, type SupplyOptions } from './segment-supply.ts';

export class SpaceWatch {
  readonly #options: SupplyOptions;
  readonly #config: LogConfig;
  readonly #listeners: (() => void)[] = [];
  #freeBytes = Number.POSITIVE_INFINITY;
  #hasBallast: boolean;
  #checking: Promise<void> | undefined;
  #cancel: Cancel | undefined;
  #closed = false;

  constructor(options: SupplyOptions, config: LogConfig, hasBallast: boolean) {
    this.#options = options;
    this.#config = config;
    this.#hasBallast = hasBallast;
  }

  /** Whether free disk space is below the configured minimum. */
  get isSpaceLow(): boolean {
    return this.#freeBytes < this.#config.freeSpaceFloorBytes;
  }

  /** As of the last check. */
  get freeBytes(): number {
    return this.#freeBytes;
  }

  /** `listener` runs after each check, to free space and to retry what failed for lack of it. */
  onCheck(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Checks now, and from now on every `spaceCheckMs`. */
  async start(): Promise<void> {
    await this.#check(false);
    this.#arm();
  }

  /** Deletes the ballast file. It is created again when there is plenty of space. */
  async releaseBallast(): Promise<void> {
    if (!this.#hasBallast) return;
    const { files, directory, logger } = this.#options;
    this.#hasBallast = false;
    await files.remove(`${directory}/${BALLAST_NAME}`);
    await files.syncDirectory(directory);
    logger.warn(
      { directory, bytes: this.#config.ballastBytes },
      'deleted the ballast file to make space',
    );
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#cancel?.();
    await this.#checking;
  }

  #arm(): void {
    if (this.#closed) return;
    this.#cancel = this.#options.clock.after(this.#config.spaceCheckMs, () => {
      this.#checking ??= this.#check(true).finally(() => {
        this.#checking = undefined;
        this.#arm();
      });
    });
  }

  async #check(mayMakeBallast: boolean): Promise<void> {
    const { files, directory, logger } = this.#options;
    const { freeSpaceFloorBytes, ballastBytes } = this.#config;
    try {
      const freeBytes = await files.freeBytes(directory);
      const below = freeBytes < freeSpaceFloorBytes;
      if (below !== this.isSpaceLow) {
        logger.warn(
          { freeBytes, freeBytesMin: freeSpaceFloorBytes },
          below ? 'the disk is nearly full' : 'space again',
        );
      }
      this.#freeBytes = freeBytes;
      // Requires twice the ballast's size, so that creating it never crosses the floor.
      const hasSpaceForBallast = freeBytes > freeSpaceFloorBytes + 2 * ballastBytes;
      if (mayMakeBallast && hasSpaceForBallast && !this.#hasBallast && ballastBytes > 0) {
        await this.#makeBallast();
      }
    } catch (error) {
      if (!this.#closed) logger.warn({ code: errorCode(error), err: error }, 'space check failed');
    }
    if (!this.#closed) for (const listener of this.#listeners) listener();
  }

  async #makeBallast(): Promise<void> {
    const { directory } = this.#options;
    const path = `${directory}/${BALLAST_NAME}`;
    const handle = await createZeroed(
      this.#options,
      path,
      this.#config.ballastBytes,
      () => this.#closed,
    );
    this.#hasBallast = true;
    await handle.close();
  }
}
