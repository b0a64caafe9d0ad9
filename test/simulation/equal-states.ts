// The last check of a run: every node holds the state that a second execution of the log has made.

import type { ReferenceState } from './reference-state.ts';
import type { ReplicaHost } from './replica-host.ts';
import { findDifference, readState, type StateImage } from './state-image.ts';
import { InvariantViolated } from './violation.ts';
import type { VirtualTime } from './virtual-time.ts';

const READ_MS_MAX = 240_000;

export interface ComparedWorld {
  readonly time: VirtualTime;
  readonly hosts: readonly ReplicaHost[];
  readonly reference: ReferenceState;
  runFor(durationMs: number): Promise<void>;
  fail(error: unknown): void;
}

/**
 * P3, byte for byte: whatever a replica gives to a reader, all give. Damage that is noticed by the
 * read is no wrong answer: that replica has nothing to say.
 */
export async function compareStates(world: ComparedWorld): Promise<void> {
  const { lastIndex } = world.reference;
  const images = world.hosts.map(() => undefined as StateImage | undefined);
  const reading = new Map<ReplicaHost, ReplicaHost['replica']>();
  for (const [at, host] of world.hosts.entries()) {
    reading.set(host, host.replica);
    readState(host.replica)
      .then((image) => {
        images[at] = image;
        reading.delete(host);
      })
      .catch((error: unknown) => world.fail(error));
  }
  const deadlineMs = world.time.nowMs + READ_MS_MAX;
  while (reading.size > 0 && world.time.nowMs < deadlineMs) {
    await world.runFor(100);
    // One that found damage starts again, and its reads never end.
    for (const [host, replica] of reading) {
      if (host.replica !== replica) reading.delete(host);
    }
  }
  if (reading.size > 0) throw new InvariantViolated('P3', 'a state cannot be read');
  const read = images.filter((image) => image !== undefined);
  if (world.reference.lastIndex !== lastIndex || read.some(({ index }) => index < lastIndex)) {
    // Another entry was applied meanwhile, or not by every node when the reads began.
    await world.runFor(100);
    await compareStates(world);
    return;
  }
  const expected = world.reference.image(read[0]?.index ?? lastIndex);
  const difference = findDifference([expected, ...read]);
  if (difference !== undefined) throw new InvariantViolated('P3', difference);
}
