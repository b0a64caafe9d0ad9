import { expect, it } from 'vitest';
import { packOptions, unpackOptions } from '../../../../src/engine/state/input-codec.ts';
import { packProgress, unpackProgress } from '../../../../src/engine/state/record-codec.ts';
import { parseShared } from '../../../../src/engine/transaction/index.ts';

const PROGRESS = unpackProgress(10_000, 0);
const HEADERS = { rules: 'x'.repeat(300) };
const packed = (key: object) => packProgress({ ...PROGRESS, key }, 0);

it('the keys of followed payments share their call, and keep all that is their own', () => {
  const keys = [1, 2].map((generation) => ({
    call: { headers: HEADERS, follow: {} },
    generation,
    sender: 0,
  }));
  const read = keys.map((key) => unpackProgress(packed(key), 0).key);
  expect(read).toEqual(keys);
  expect(read[0]?.call).toBe(read[1]?.call);
});

it('any other key is stored as one text', () => {
  const key = { call: { headers: HEADERS }, generation: 0, sender: 0 };
  expect(packed(key)).toContain(JSON.stringify(key));
});

it('the options of payments, which each have their own seed, do not evict a shared call', () => {
  const call = JSON.stringify({ headers: HEADERS });
  const shared = parseShared(call);
  for (let number = 0; number <= 64; number += 1) {
    const extensions = { keySeed: String(number), labels: HEADERS };
    const read = unpackOptions(packOptions({ branchHeaders: {}, extensions }));
    expect(read.extensions).toEqual(extensions);
  }
  expect(parseShared(call)).toBe(shared);
});

it('P8: only a bounded number of texts is remembered', () => {
  const textOf = (number: number) => JSON.stringify({ number, ...HEADERS });
  const first = parseShared(textOf(0));
  for (let number = 1; number <= 64; number += 1) parseShared(textOf(number));
  expect(parseShared(textOf(0))).not.toBe(first);
});
