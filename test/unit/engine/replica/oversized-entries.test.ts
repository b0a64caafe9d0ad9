// A node starts on a log with an entry that no peer can receive.

import { afterEach, expect, it, vi } from 'vitest';
import { SegmentedLog } from '../../../../src/engine/log/segmented-log.ts';
import { ENTRY_BYTES_MAX } from '../../../../src/engine/replica/index.ts';
import { append, entries, entry, formatted, hard } from '../log/fixture.ts';
import { apply, StorageFixture } from './storage-fixture.ts';

afterEach(() => vi.restoreAllMocks());

it.each([
  { what: 'is dropped with its successors', lastIndex: 3 },
  { what: 'stays if it fits a frame', excess: 0, lastIndex: 6 },
  { what: 'stays if it is applied', applied: 4, lastIndex: 6 },
  { what: 'stays if the node was the only voter', soleVoterAt: 2, lastIndex: 6 },
  { what: 'stays if the node became the only voter', soleVoterAt: 5, lastIndex: 6 },
  { what: 'stays if the other voters had left', peersAt: 1, soleVoterAt: 2, lastIndex: 6 },
  { what: 'is dropped if other voters had joined', soleVoterAt: 1, peersAt: 2, lastIndex: 3 },
])(
  'OE1: a large entry $what',
  async ({ excess = 1, applied = 3, soleVoterAt, peersAt, lastIndex }) => {
    const node = new StorageFixture(await formatted());
    const storage = await node.open();
    const all = entries(1, 6).with(3, entry(4, 1, 'x'.repeat(1_000)));
    const { configuration: withPeers } = storage.opened.recovered.base;
    const alone = { ...withPeers, voters: [1], learners: [2, 3] };
    for (const [at, configuration] of [
      [soleVoterAt, alone],
      [peersAt, withPeers],
    ] as const) {
      if (at === undefined) continue;
      const { index, term, timeMs } = entry(at);
      all[index - 1] = { kind: 'configuration', index, term, timeMs, configuration };
    }
    await append(storage.log, { hardState: hard(1), entries: all });
    apply(storage, all.slice(0, applied));
    const sizes = all.map(({ index }) => storage.log.entryBytesAt(index));
    await node.close(storage);
    // Scales the real sizes, because an entry of this size would take gigabytes of memory.
    vi.spyOn(SegmentedLog.prototype, 'entryBytesAt').mockImplementation(
      (index) => sizes[index - 1] - sizes[3] + ENTRY_BYTES_MAX + excess,
    );
    const reopened = await node.open();
    expect(reopened.opened.recovered).toMatchObject({ lastIndex, recovering: false });
    await node.close(reopened);
    vi.restoreAllMocks();
    expect((await node.open()).opened.recovered.lastIndex).toBe(lastIndex);
  },
);
