// What the state keeps in memory: keys are sorted late, and values are parts of the log's entries.

import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Overlay } from '../../../../src/engine/store/overlay.ts';
import { StateLayers } from '../../../../src/engine/store/state-layers.ts';
import { SMALL_CONFIG, StoreFixture } from './harness.ts';

const ALL_KEYS = { gte: '', lt: '\xff' };

describe('an overlay of very many keys', () => {
  it('sorts them in portions, so that the first range finds little to do', () => {
    const overlay = new Overlay();
    const entry = { value: new Uint8Array(1), absentBelow: true };
    let longest = 0;
    for (let number = 0; number < 60_000; number += 1) {
      overlay.set(`k${number % 50_000}`, entry, overlay.get(`k${number % 50_000}`));
      if (number % 2 === 0) overlay.move(`n${number}`, [], ['i']);
      const before = overlay.unsortedCount;
      overlay.sortSome();
      longest = Math.max(longest, before - overlay.unsortedCount);
    }
    expect(overlay.unsortedCount).toBeLessThanOrEqual(16_384);
    expect(longest).toBeLessThanOrEqual(4_096);
    const image = overlay.image(ALL_KEYS);
    expect(image.size).toBe(80_000);
  });

  it('holds the same whether it is sorted at once or in portions', () => {
    const change = fc.tuple(fc.nat(30), fc.constantFrom('put', 'remove', 'move'), fc.nat(3));
    fc.assert(
      fc.property(fc.array(change, { maxLength: 60 }), fc.nat(5), (changes, every) => {
        const run = (isSorted: boolean): readonly string[] => {
          const overlay = new Overlay();
          const places = new Map<string, string>();
          for (const [at, [key, kind, place]] of changes.entries()) {
            const name = `k${key}`;
            const known = overlay.get(name);
            if (kind === 'put') {
              overlay.set(name, { value: new Uint8Array(place), absentBelow: true }, known);
            } else if (kind === 'remove') {
              if (known !== undefined) overlay.remove(name, known);
            } else {
              const before = places.get(name);
              places.set(name, `i${place}`);
              overlay.move(name, before === undefined ? [] : [before], [`i${place}`]);
            }
            if (isSorted && at % (every + 1) === 0) overlay.sortSome(0);
          }
          return [...overlay.image(ALL_KEYS).entries()].map(
            ([key, { value }]) => `${key} ${value?.length}`,
          );
        };
        expect(run(true)).toEqual(run(false));
      }),
    );
  });
});

describe('the image of a range', () => {
  it('leaves the keys of other kinds unsorted', () => {
    const overlay = new Overlay();
    for (let number = 0; number < 100; number += 1) overlay.move(`n${number}`, [], ['e']);
    overlay.move('open', [], ['d']);
    expect([...overlay.image({ gte: 'd', lt: 'e' }).keys()]).toEqual(['dopen']);
    expect(overlay.unsortedCount).toBe(100);
  });

  it('has every change in it, whichever ranges were read in between', () => {
    const bound = fc.constantFrom('', 'a', 'b', 'b1', 'c', 'c2', 'd', 'e');
    const step = fc.tuple(fc.nat(3), fc.constantFrom('a', 'b', 'c', 'd'), bound, bound);
    fc.assert(
      fc.property(fc.array(step, { minLength: 40 }), (steps) => {
        const overlay = new Overlay();
        const places = new Map<string, string>();
        const keys = new Set<string>();
        for (const [number, kind, gte, lt] of steps) {
          const [name, key] = [String(number), `${kind}${number}`];
          const [known, before] = [overlay.get(key), places.get(name)];
          overlay.image({ gte, lt });
          if (kind !== 'a') {
            overlay.move(name, before === undefined ? [] : [before], [kind]);
            places.set(name, kind);
            keys.delete(`${before}${name}`);
            keys.add(key);
          } else if (known === undefined) {
            overlay.set(key, { value: new Uint8Array(1), absentBelow: true }, known);
            keys.add(key);
          } else {
            overlay.remove(key, known);
            keys.delete(key);
          }
          const within = (all: Iterable<string>) =>
            [...all].filter((one) => one >= gte && one < lt);
          expect(within(overlay.image({ gte, lt }).keys())).toEqual(within(keys).sort());
        }
      }),
    );
  });
});

const NO_FILTER = { add: () => undefined, delete: () => undefined };

/** Puts a value that is in LevelDB already, and flushes it. */
function written(layers: StateLayers, key: string, value: Uint8Array): void {
  layers.put(key, value, false);
  flush(layers);
}

function flush(layers: StateLayers): void {
  for (const [key, entry] of layers.freeze().entries()) layers.written(key, entry);
  layers.dropFrozen();
}

it('a value in the cache does not keep the entry that it came with', () => {
  const layers = new StateLayers(16 * 1024 * 1024, NO_FILTER);
  const entry = Buffer.alloc(1024 * 1024);
  written(layers, 'a', entry.subarray(0, 100));
  expect(layers.lookup('a')?.value?.buffer.byteLength).toBe(100);
});

it('a value in the cache does not keep the block that it shared with deleted values', () => {
  const layers = new StateLayers(2_000, NO_FILTER);
  const block = new Uint8Array(16 * 1024);
  written(layers, 'a', block.subarray(0, 100));
  layers.remember('b', block.subarray(100, 200));
  expect(['a', 'b'].map((key) => layers.lookup(key)?.value?.buffer.byteLength)).toEqual([100, 100]);
});

it('LY1: a new value takes no place in the cache, and a deleted one leaves it', () => {
  const layers = new StateLayers(2_000, NO_FILTER);
  layers.put('new', new Uint8Array(100), true);
  written(layers, 'old', new Uint8Array(100));
  expect([layers.lookup('new'), layers.lookup('old')]).toEqual([
    undefined,
    { value: new Uint8Array(100) },
  ]);
  layers.delete('old');
  expect(layers.lookup('old')).toEqual({ value: undefined, absentBelow: false });
  flush(layers);
  expect(layers.lookup('old')).toBeUndefined();
  expect(layers.cacheBytes).toBe(0);
});

it('LY1: a cluster-wide key is known to be absent until a flush writes it', () => {
  const layers = new StateLayers(2_000, NO_FILTER);
  const [catalog, transaction] = ['\x0ecatalog', '\x02gid'];
  for (const key of [catalog, transaction]) layers.remember(key, undefined);
  expect([layers.lookup(catalog), layers.lookup(transaction)]).toEqual([
    { value: undefined },
    undefined,
  ]);
  layers.put(catalog, new Uint8Array(1), true);
  flush(layers);
  expect(layers.lookup(catalog)).toBeUndefined();
});

it('a node without disk space goes on applying what writes the same keys again and again', async () => {
  const limits = { overlayBytesMax: 20_000, flushBytes: 10_000 };
  const fixture = new StoreFixture(1, { ...SMALL_CONFIG, ...limits });
  const { apply } = await fixture.open();
  fixture.low = true;
  for (let index = 1; index <= 1_000; index += 1) {
    apply.countEntryBytes(300);
    apply.put('a', new Uint8Array(100));
    apply.commitBatch({ index, term: 1, timeMs: index });
    expect(apply.backpressure(), `entry ${index}`).toBeUndefined();
  }
});
