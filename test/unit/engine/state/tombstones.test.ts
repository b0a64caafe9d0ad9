// The stored form of a tombstone with a minimum retention.

import { expect, it } from 'vitest';
import {
  afterExpiry,
  decodeTombstone,
  encodeTombstone,
} from '../../../../src/engine/state/index.ts';

const ended = { type: 'workflow', endedMs: 1_798_000_000_000 } as const;
const tombstone = {
  ...ended,
  ending: 'succeeded',
  retentionMs: 7_776_000_000,
  laterEnding: 'reusable',
} as const;
const STORED = '01950401ce6b2b4d80ce0076a70000';

it('keeps its bytes', () => {
  expect(Buffer.from(encodeTombstone(tombstone)).toString('hex')).toBe(STORED);
  expect(decodeTombstone(Buffer.from(STORED, 'hex'))).toEqual(tombstone);
});

it('expires into one with the default retention, which expires for good', () => {
  const rest = afterExpiry(encodeTombstone(tombstone))!;
  expect(decodeTombstone(rest)).toEqual({ ...ended, ending: 'reusable' });
  expect(afterExpiry(rest)).toBeUndefined();
});
