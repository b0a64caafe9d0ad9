import { randomBytes } from 'node:crypto';
import { expect, it } from 'vitest';
import {
  contentOfBlock,
  kindOfBlock,
  RecordBlockEncoder,
} from '../../../../src/engine/history/block.ts';
import { NodeFiles } from '../../../../src/engine/log/index.ts';

const TEXT = Buffer.from('{"amount":30,"account":"a1"}'.repeat(300));
const RANDOM = Buffer.from(randomBytes(6000).toString('base64'));

function deflatedOf(contents: readonly Buffer[]): number[] {
  const records = new RecordBlockEncoder();
  return contents.flatMap((content, at) => {
    const block = records.encode(content) as Buffer;
    expect(contentOfBlock(block).equals(content)).toBe(true);
    return kindOfBlock(block) === 'deflatedPairs' ? [at] : [];
  });
}

it('deflates ever fewer blocks while they hardly shrink, and all once they do', () => {
  const contents = [...Array<Buffer>(60).fill(RANDOM), ...Array<Buffer>(6).fill(TEXT)];
  expect(deflatedOf(contents)).toEqual([0, 1, 3, 7, 15, 31, 63, 64, 65]);
});

it('skips nothing after a single such block', () => {
  expect(deflatedOf([RANDOM, TEXT, RANDOM, TEXT])).toEqual([0, 1, 2, 3]);
});

it('deflates in the thread pool to the same bytes, while the caller reuses its buffer', async () => {
  const content = Buffer.from(TEXT);
  const encoding = new RecordBlockEncoder(new NodeFiles()).encode(content);
  content.fill(0);
  expect(encoding).toBeInstanceOf(Promise);
  expect(await encoding).toEqual(new RecordBlockEncoder().encode(TEXT));
});

it('stores a block uncompressed if the thread pool fails', async () => {
  const deflate = () => Promise.reject(new Error('no memory'));
  const block = await new RecordBlockEncoder({ deflate }).encode(TEXT);
  expect([kindOfBlock(block), contentOfBlock(block)]).toEqual(['pairs', TEXT]);
});
