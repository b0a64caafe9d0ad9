// Range reads in pages: a page ends because it holds enough keys or because it holds enough bytes,
// and the next one continues so that every key is seen exactly once. On the real LevelDB, and on the
// one in memory that the simulator uses.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DEFAULT_STORE_CONFIG, LevelKvOpener } from '../../../../src/engine/store/index.ts';
import { toBytes, toKey } from '../../../../src/engine/store/layout.ts';
import { Overlay } from '../../../../src/engine/store/overlay.ts';
import type { KvPair, KvRange, OrderedKv } from '../../../../src/engine/store/ports.ts';
import { mergeRange } from '../../../../src/engine/store/range-merge.ts';
import { MemoryKvDisk } from '../../../support/memory-kv.ts';
import { seededRandom } from './harness.ts';

/** Sizes from nothing to larger than the iterator's own buffer, which ends its reads earlier. */
const VALUE_BYTES = [0, 1, 7, 40, 500, 90_000, 400_000] as const;
const KEY_COUNT = 700;
const FROM = 'k';
const TO = 'l';

const keyOf = (position: number): string => `k${String(position).padStart(4, '0')}`;
const sizeOf = (position: number): number =>
  // Mostly small ones, so that the iterator's limit of pairs is reached as well.
  position % 50 === 0 ? (VALUE_BYTES[(position / 50) % VALUE_BYTES.length] ?? 0) : position % 7;

let directory: string;
const stores: Record<string, OrderedKv> = {};

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'assent-pages-'));
  const memory = new MemoryKvDisk({ random: seededRandom(1) });
  stores['LevelDB'] = await new LevelKvOpener(DEFAULT_STORE_CONFIG).open(join(directory, 'db'));
  stores['memory'] = await memory.opener.open('db');
  const operations = Array.from({ length: KEY_COUNT }, (_, position) => ({
    type: 'put' as const,
    key: toBytes(keyOf(position)),
    value: Buffer.alloc(sizeOf(position), position),
  }));
  for (const kv of Object.values(stores)) await kv.batch(operations, { sync: false });
});

afterAll(async () => {
  for (const kv of Object.values(stores)) await kv.close();
  rmSync(directory, { recursive: true });
});

const bytesOf = ([key, value]: KvPair): number => key.length + value.length;

/** What a page must hold: pairs in order until there are `limit`, or until their size is reached. */
function expectedPage(range: KvRange): readonly string[] {
  const keys: string[] = [];
  let bytes = 0;
  for (let at = 0; at < KEY_COUNT; at += 1) {
    const position = range.reverse === true ? KEY_COUNT - 1 - at : at;
    const key = keyOf(position);
    if (key < toKey(range.gte) || key >= toKey(range.lt)) continue;
    if (keys.length >= range.limit || bytes >= (range.bytesMax ?? Infinity)) break;
    keys.push(key);
    bytes += key.length + sizeOf(position);
  }
  return keys;
}

const bounds = fc.record({
  from: fc.nat(KEY_COUNT),
  to: fc.nat(KEY_COUNT),
  reverse: fc.boolean(),
  keysMax: fc.oneof(fc.integer({ min: 1, max: 5 }), fc.constantFrom(255, 256, 257, 512)),
  bytesMax: fc.oneof(fc.integer({ min: 1, max: 200 }), fc.constantFrom(90_005, 262_144, 1_000_000)),
});

describe.each(['LevelDB', 'memory'])('pages of %s', (name) => {
  it('end with the pair that reaches the limit of keys or of bytes', async () => {
    await fc.assert(
      fc.asyncProperty(bounds, async ({ from, to, reverse, keysMax, bytesMax }) => {
        const range = {
          gte: toBytes(keyOf(Math.min(from, to))),
          lt: toBytes(keyOf(Math.max(from, to))),
          reverse,
          limit: keysMax,
          bytesMax,
        };
        const page = (await stores[name]?.range(range)) ?? [];
        expect(page.map(([key]) => toKey(key))).toEqual(expectedPage(range));
        const beforeLast = page.slice(0, -1).reduce((sum, pair) => sum + bytesOf(pair), 0);
        expect(beforeLast).toBeLessThan(bytesMax);
      }),
      { numRuns: 100 },
    );
  });

  it('make one range: every key once, in order, under what the overlays changed', async () => {
    const kv = stores[name];
    if (kv === undefined) throw new Error(`no store ${name}`);
    const change = fc.record({ at: fc.nat(KEY_COUNT + 20), isDeleted: fc.boolean() });
    await fc.assert(
      fc.asyncProperty(
        bounds,
        fc.array(change, { maxLength: 20 }),
        fc.integer({ min: 1, max: KEY_COUNT + 30 }),
        async ({ reverse, keysMax, bytesMax }, changes, limit) => {
          const overlay = new Overlay();
          const expected = new Set(Array.from({ length: KEY_COUNT }, (_, at) => keyOf(at)));
          for (const { at, isDeleted } of changes) {
            const value = isDeleted ? undefined : Buffer.from('new');
            overlay.set(keyOf(at), { value, absentBelow: false }, overlay.get(keyOf(at)));
            if (isDeleted) expected.delete(keyOf(at));
            else expected.add(keyOf(at));
          }
          const snapshot = kv.snapshot();
          const pairs = await mergeRange(
            {
              overlays: [overlay.image({ gte: '', lt: '\xff' })],
              snapshot,
              open: ([, value]) => value,
            },
            { gte: FROM, lt: TO, reverse, limit },
            { pageKeysMax: keysMax, pageBytesMax: bytesMax },
          );
          await snapshot.close();
          const inOrder = [...expected].sort();
          if (reverse) inOrder.reverse();
          expect(pairs.map(([key]) => key)).toEqual(inOrder.slice(0, limit));
        },
      ),
      { numRuns: 40 },
    );
  });
});
