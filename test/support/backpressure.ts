// Shows that a receiver has stopped reading, without a timeout. Progress is measured in round trips,
// which a slow machine delays as much as it delays the receiver.

import type { Writable } from 'node:stream';

const IDLE_ROUNDS = 50;

/** Resolves once `progress` has stayed the same for many runs of `roundTrip`. */
export async function untilStalled(
  progress: () => number,
  roundTrip: () => Promise<unknown>,
): Promise<void> {
  for (let idleRounds = 0; idleRounds < IDLE_ROUNDS; ) {
    const before = progress();
    await roundTrip();
    idleRounds = progress() === before ? idleRounds + 1 : 0;
  }
}

/** Writes `piece` up to `countMax` times, and returns how many writes completed before they stalled. */
export async function writeUntilStalled(
  stream: Writable,
  piece: Uint8Array,
  countMax: number,
  roundTrip: () => Promise<unknown>,
): Promise<number> {
  let count = 0;
  const writeNext = (): void => {
    stream.write(piece, (error) => {
      if (error) return;
      count += 1;
      if (count < countMax) writeNext();
    });
  };
  writeNext();
  await untilStalled(() => count, roundTrip);
  return count;
}
