// A damaged log is opened together with a state that knows better.

import { Buffer } from 'node:buffer';
import { describe, expect, it } from 'vitest';
import { segmentName } from '../../../../src/engine/log/layout.ts';
import { append, DIRECTORY, entries, formatted, hard, readAll } from '../log/fixture.ts';
import { apply, StorageFixture } from './storage-fixture.ts';

/** Entries 4 to 9 of term 1 were taken back, and the batch that says so is damaged. */
async function withHiddenTruncation(appliedIndex: number): Promise<StorageFixture> {
  const node = new StorageFixture(await formatted());
  const storage = await node.open();
  const newer = entries(4, 12, 2);
  await append(storage.log, { hardState: hard(1), entries: entries(1, 9) });
  await append(storage.log, { hardState: hard(2), truncateFrom: 4, entries: newer });
  apply(storage, [...entries(1, 3), ...newer].slice(0, appliedIndex));
  await node.close(storage);
  const path = `${DIRECTORY}/${segmentName(1)}`;
  node.files.flipBit(path, Buffer.from(node.files.content(path)).indexOf('entry 4.2'), 0);
  return node;
}

describe('a log in which damage has brought void entries back', () => {
  it.each([4, 9, 12])('begins anew behind a state that has applied entry %i', async (index) => {
    const node = await withHiddenTruncation(index);
    const storage = await node.open();
    expect(storage.opened.recovered).toMatchObject({
      base: { index, term: 2 },
      lastIndex: index,
      tail: [],
      recovering: true,
    });
    const next = entries(index + 1, index + 2, 2);
    await append(storage.log, { entries: next });
    await node.close(storage);
    expect(await readAll((await node.open()).log)).toMatchObject(
      next.map((one) => ({ index: one.index, term: 2 })),
    );
  });

  it('is left to the leader if the state agrees with it', async () => {
    const { opened } = await (await withHiddenTruncation(3)).open();
    expect(opened.recovered).toMatchObject({ base: { index: 0 }, lastIndex: 9, recovering: true });
  });
});
