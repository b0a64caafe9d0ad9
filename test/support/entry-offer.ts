// Commands that are appended as they are.

import type { EntryOffer } from '../../src/raft/index.ts';

const OVERHEAD_BYTES = 32;

export function offerOf(...commands: readonly Uint8Array[]): EntryOffer {
  const bytes = commands.reduce((sum, { length }) => sum + OVERHEAD_BYTES + length, OVERHEAD_BYTES);
  return { bytes, build: () => commands };
}
