import { expect, test } from 'vitest';
import { packVersioned, unpackVersioned } from '../../../../src/engine/state/format.ts';
import {
  decodeComparisonResponse,
  decodeOutcomes,
  encodeComparisonResponse,
  encodeOutcomes,
} from '../../../../src/engine/wire/index.ts';
import { Replica } from '../machine/fixtures.ts';

test('a question reaches every replica, and is a digest at index 0 for version 0.3.0', () => {
  const comparison = {
    range: { gte: '\x0c\x80\x00', lt: '\xff', limit: 5, bytesMax: 6 },
    rebuild: { nodeId: 1, bootId: 2, index: 3 },
  };
  const bytes = encodeOutcomes(new Replica().apply({ kind: 'compare', comparison }));
  expect(decodeOutcomes(bytes).comparison).toEqual(comparison);
  expect(unpackVersioned('outcomes', 1, bytes)[3]).toEqual([
    0,
    0,
    0,
    '\x0c\x80\x00',
    '\xff',
    5,
    6,
    [1, 2, 3],
  ]);
});

test('the digest of a leader of version 0.3.0 is read and asks nothing', () => {
  expect(decodeOutcomes(packVersioned(1, [[], [], [], [1_000, 7, 8]])).comparison).toBeUndefined();
});

test('an answer reads back equal, and is a digest command for version 0.3.0', () => {
  const answer = { index: 9, bootId: 3, checksum: 0xffff_ffff_0000_0001n };
  expect(decodeComparisonResponse(encodeComparisonResponse(answer))).toEqual(answer);
  expect(unpackVersioned('command', 1, encodeComparisonResponse(answer))).toEqual([
    4, 9, 0xffff_ffff, 1, 3,
  ]);
});
