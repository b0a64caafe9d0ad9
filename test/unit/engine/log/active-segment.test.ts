// The slots can be behind the log. A segment with confirmed entries must not look unused because of it.

import { describe, expect, it } from 'vitest';
import { segmentName } from '../../../../src/engine/log/layout.ts';
import type { MemoryFiles } from '../../../support/memory-files.ts';
import { append, DIRECTORY, entry, formatted, open, settle } from './fixture.ts';

const SECOND = `${DIRECTORY}/${segmentName(2)}`;
const SLOTS = `${DIRECTORY}/slots`;
const large = (index: number) => ({ entries: [entry(index, 1, 'x'.repeat(5_000))] });

describe('a segment that was begun just before a crash, and used after it,', () => {
  it.each<[string, (files: MemoryFiles) => void]>([
    ['a bit of its header flips', (files) => files.flipBit(SECOND, 40, 1)],
    ['its file is lost', (files) => files.lose(SECOND)],
  ])('LW2: is missed when %s', async (_name, harm) => {
    const files = await formatted();
    const { log, fatal } = await open(files);
    await append(log, large(1));
    files.failWhen(({ path }) => path === SLOTS, 'EIO');
    void append(log, large(2));
    await settle();
    expect(fatal).toHaveLength(1);
    files.crash();
    await append((await open(files)).log, large(2));
    files.crash();
    harm(files);
    const { recovering } = (await open(files)).opened;
    expect(recovering).toMatchObject({ file: segmentName(2), lostFromIndex: 2 });
  });
});

describe('a segment with batches that the slots do not name', () => {
  it('is damaged, and not unfinished, when its header cannot be read', async () => {
    const files = await formatted();
    const { log } = await open(files);
    await append(log, large(1));
    const before = files.content(SLOTS).slice();
    await append(log, large(2));
    files.crash();
    files.corrupt(SLOTS, (bytes) => bytes.set(before));
    files.flipBit(SECOND, 40, 1);
    const { recovering } = (await open(files)).opened;
    expect(recovering).toMatchObject({ file: segmentName(2), lostFromIndex: 2 });
  });
});
