// Applying, flushing and reading the state.

import { describe, expect, test } from 'vitest';
import type { Store } from '../../../../src/engine/store/index.ts';
import { InvariantViolation } from '../../../../src/raft/index.ts';
import { exitCodeOf } from '../../../../src/server/node/exit.ts';
import {
  applyEntry,
  bytes,
  CONFIGURATION,
  contents,
  SMALL_CONFIG,
  StoreFixture,
  settle,
  text,
} from './harness.ts';

describe('apply', () => {
  test('reads a key wherever it is: just applied, being flushed, or on the disk alone', async () => {
    const fixture = new StoreFixture(1, { ...SMALL_CONFIG, readCacheBytesMax: 0 });
    const store = await fixture.open();
    await applyEntry(store, 1, [['a', '1']]);
    expect(text(store.apply.get('a'))).toBe('1');
    const flushing = store.flush();
    await applyEntry(store, 2, [['b', '2']]);
    expect([text(store.apply.get('a')), text(store.apply.get('b'))]).toEqual(['1', '2']);
    await flushing;
    expect(text(store.apply.get('a'))).toBe('1');
    expect(store.apply.get('c')).toBeUndefined();
    await store.close();
    const again = await fixture.open();
    expect([text(again.apply.get('a')), text(again.apply.get('b'))]).toEqual(['1', '2']);
  });

  test('LY2: a small value does not keep a large entry in memory once it is flushed', async () => {
    const store = await new StoreFixture(1).open();
    const entry = new Uint8Array(1_000_000).fill(65);
    store.apply.countEntryBytes(entry.length);
    store.apply.put('a', entry.subarray(10, 20));
    store.apply.commitBatch({ index: 1, term: 1, timeMs: 0 });
    expect(store.metrics().overlayBytes).toBeGreaterThanOrEqual(entry.length);
    await store.flush();
    expect(store.metrics().overlayBytes).toBe(0);
    expect(store.apply.get('a')?.buffer.byteLength).toBeLessThan(1_000);
  });

  test('AS2: refuses keys outside of the keyspace of the machine, and an index that does not grow', async () => {
    const store = await new StoreFixture(1).open();
    expect(() => store.apply.put('\x00x', bytes(''))).toThrow(InvariantViolation);
    expect(() => store.apply.put('\xffx', bytes(''))).toThrow(InvariantViolation);
    store.apply.commitBatch({ index: 5, term: 1, timeMs: 0 });
    expect(() => store.apply.commitBatch({ index: 5, term: 1, timeMs: 0 })).toThrow(
      InvariantViolation,
    );
  });
});

describe('index keys', () => {
  /** `name` stands under each prefix. */
  const at = (index: number, store: Store, before: string[], after: string[]): void => {
    store.apply.reindex('name', before, after);
    store.apply.commitBatch({ index, term: 1, timeMs: 0 });
  };

  test('are there for every range, flushed or not, and only the last of them', async () => {
    const store = await new StoreFixture(1).open();
    at(1, store, [], ['a', 'b']);
    expect([...(await contents(store)).keys()]).toEqual(['aname', 'bname']);
    at(2, store, ['a', 'b'], ['b', 'c']);
    await store.flush();
    at(3, store, ['b', 'c'], ['d']);
    at(4, store, ['d'], ['c', 'e']);
    expect([...(await contents(store)).keys()]).toEqual(['cname', 'ename']);
    await store.flush();
    expect([...(await contents(store)).keys()]).toEqual(['cname', 'ename']);
    at(5, store, ['c', 'e'], []);
    expect(await contents(store)).toEqual(new Map());
    await store.flush();
    expect(await contents(store)).toEqual(new Map());
  });

  test('between two flushes cost what has changed from the first to the last', async () => {
    const store = await new StoreFixture(1).open();
    for (let index = 1; index <= 9; index += 1) {
      at(index, store, index === 1 ? [] : [`${index - 1}`], [`${index}`]);
    }
    await store.flush();
    expect(store.metrics().flush.flushedKeyCount).toBe(1);
    at(10, store, ['9'], ['x']);
    at(11, store, ['x'], ['9']);
    await store.flush();
    expect(store.metrics().flush.flushedKeyCount).toBe(1);
  });
});

describe('digest', () => {
  test('depends on mutations and their order, not on how entries are batched', async () => {
    const one = await new StoreFixture(1).open();
    const two = await new StoreFixture(2).open();
    const three = await new StoreFixture(3).open();
    await applyEntry(one, 1, [
      ['a', '1'],
      ['b', undefined],
    ]);
    await applyEntry(one, 2, [['c', '2']]);
    await applyEntry(two, 1, [['a', '1']]);
    await two.flush();
    await applyEntry(two, 2, [
      ['b', undefined],
      ['c', '2'],
    ]);
    await applyEntry(three, 2, [
      ['c', '2'],
      ['a', '1'],
      ['b', undefined],
    ]);
    expect(one.apply.digest()).toBe(two.apply.digest());
    expect(one.apply.digest()).not.toBe(three.apply.digest());
  });
});

describe('flush', () => {
  test('begins after the interval, in one batch with the applied index, and is marked', async () => {
    const fixture = new StoreFixture(1);
    const store = await fixture.open();
    await applyEntry(store, 1, [['a', '1']]);
    await applyEntry(store, 2, [['b', '2']]);
    await fixture.clock.advance(SMALL_CONFIG.flushIntervalMs - 1);
    expect(store.flushedIndex).toBe(0);
    await fixture.clock.advance(1);
    expect(store.flushedIndex).toBe(2);
    expect(fixture.marks).toEqual([{ appliedIndex: 2, flushSeq: 1, digest: store.apply.digest() }]);
  });

  test('FL1, FL3, SH1: writes a change, its shadow and the index in one batch, and then the mark', async () => {
    const fixture = new StoreFixture(1);
    const { opener } = fixture.disk;
    const open = opener.open.bind(opener);
    const batches: { readonly keys: readonly string[]; readonly markCount: number }[] = [];
    opener.open = async (path) => {
      const kv = await open(path);
      const batch = kv.batch.bind(kv);
      kv.batch = async (operations, options) => {
        await batch(operations, options);
        const keys = operations.map(({ key }) => text(key) ?? '');
        batches.push({ keys, markCount: fixture.marks.length });
      };
      return kv;
    };
    const store = await fixture.open();
    for (const index of [1, 2]) {
      await applyEntry(store, index, [['\x09topic', `version ${index}`]]);
      await store.flush();
    }
    expect(batches.map(({ markCount }) => markCount)).toEqual([0, 1]);
    expect(batches[1]?.keys).toEqual(
      expect.arrayContaining(['\x09topic', '\x00sum/\x09topic', '\x00meta']),
    );
  });

  test('begins at once when enough bytes wait', async () => {
    const fixture = new StoreFixture(1, { ...SMALL_CONFIG, flushBytes: 1_000 });
    const store = await fixture.open();
    await applyEntry(store, 1, [['a', 'x'.repeat(1_000)]]);
    await settle();
    expect(store.flushedIndex).toBe(1);
  });

  test('an idle store does nothing but scrub', async () => {
    const fixture = new StoreFixture(1);
    const store = await fixture.open();
    await applyEntry(store, 1, [['a', '1']]);
    await fixture.clock.advance(10_000);
    expect(fixture.marks).toHaveLength(1);
    expect(fixture.clock.timerCount).toBe(1);
    expect(store.metrics().flush.flushCount).toBe(1);
  });

  test('FL2: never passes the durable log of its own node', async () => {
    const fixture = new StoreFixture(1);
    const store = await fixture.open();
    fixture.durable = 1;
    await applyEntry(store, 1, [['a', '1']]);
    await applyEntry(store, 2, [['a', '2']]);
    await fixture.clock.advance(5_000);
    expect(store.flushedIndex).toBe(0);
    expect(fixture.disk.contents(fixture.path).size).toBe(0);
    // Entries go on being applied and read meanwhile.
    await applyEntry(store, 3, [['a', '3']]);
    expect(text(await store.reader.get('a'))).toBe('3');
    fixture.durable = 2;
    await fixture.clock.advance(SMALL_CONFIG.flushPollMs);
    expect(store.flushedIndex).toBe(2);
  });

  test('waits while space is low, and says so to whoever asked', async () => {
    const fixture = new StoreFixture(1);
    const store = await fixture.open();
    fixture.low = true;
    await applyEntry(store, 1, [['a', '1']]);
    expect(await store.flush()).toBe(false);
    await fixture.clock.advance(5_000);
    expect(store.flushedIndex).toBe(0);
    fixture.low = false;
    await fixture.clock.advance(SMALL_CONFIG.flushIntervalMs);
    expect(store.flushedIndex).toBe(1);
  });

  test('makes the applier wait when the overlay is full and the flush before it is not done', async () => {
    const fixture = new StoreFixture(1, {
      ...SMALL_CONFIG,
      flushBytes: 2_000,
      overlayBytesMax: 3_000,
    });
    const store = await fixture.open();
    fixture.durable = 0;
    let index = 0;
    const fill = async (): Promise<void> => {
      index += 1;
      await applyEntry(store, index, [[`k${index}`, 'x'.repeat(3_000)]]);
      await settle();
    };
    await fill();
    expect(store.apply.backpressure()).toBeUndefined();
    await fill();
    const full = store.apply.backpressure();
    expect(full).toBeInstanceOf(Promise);
    let isAdmitted = false;
    void full?.then(() => (isAdmitted = true));
    await fixture.clock.advance(1_000);
    expect(isAdmitted).toBe(false);
    fixture.durable = 100;
    await fixture.clock.advance(SMALL_CONFIG.flushPollMs);
    expect(isAdmitted).toBe(true);
    expect(store.apply.backpressure()).toBeUndefined();
    expect(store.metrics().overlayBytes).toBeLessThan(3_000);
  });

  test('OV1: a key that lives and dies between two flushes is never written', async () => {
    const fixture = new StoreFixture(1);
    const store = await fixture.open();
    await applyEntry(store, 1, [
      ['a', '1'],
      ['short', '1'],
    ]);
    await applyEntry(store, 2, [['short', '2']]);
    await applyEntry(store, 3, [['short', undefined]]);
    expect(store.metrics().overlayKeyCount).toBe(1);
    await store.flush();
    expect(store.metrics().flush.flushedKeyCount).toBe(1);
    // Not so for one that the disk holds: it costs a tombstone.
    await applyEntry(store, 4, [['a', '2']]);
    await applyEntry(store, 5, [['a', undefined]]);
    expect(store.metrics().overlayKeyCount).toBe(1);
    await store.flush();
    expect((await contents(store)).size).toBe(0);
  });

  test('many changes of a key between two flushes cost one write', async () => {
    const fixture = new StoreFixture(1);
    const store = await fixture.open();
    for (let index = 1; index <= 50; index += 1)
      await applyEntry(store, index, [['a', `${index}`]]);
    await store.flush();
    expect(store.metrics().flush.flushedKeyCount).toBe(1);
  });

  test.each([
    ['a full disk', 'ENOSPC', 75],
    ['a failed sync', 'EIO', 70],
  ])(
    'FL4: %s ends the process at the first failed write, and nothing is written after it',
    async (_, code, exitCode) => {
      const fixture = new StoreFixture(1);
      const store = await fixture.open();
      await applyEntry(store, 1, [['a', '1']]);
      if (code === 'ENOSPC') fixture.disk.full = true;
      else fixture.disk.failNextSync = true;
      expect(await store.flush()).toBe(false);
      fixture.disk.full = false;
      expect(fixture.fatals).toHaveLength(1);
      expect(fixture.fatals[0]?.error).toMatchObject({ code });
      expect(exitCodeOf(fixture.fatals[0]?.error)).toBe(exitCode);
      await applyEntry(store, 2, [['a', '2']]);
      await fixture.clock.advance(60_000);
      expect(await store.flush()).toBe(false);
      expect(store.flushedIndex).toBe(0);
      expect(fixture.fatals).toHaveLength(1);
      expect(fixture.marks).toEqual([]);
    },
  );

  test('a graceful close flushes; what cannot be flushed is left to the log', async () => {
    const fixture = new StoreFixture(1);
    const store = await fixture.open();
    await applyEntry(store, 1, [['a', '1']]);
    await Promise.all([store.close(), store.close()]);
    const again = await fixture.open();
    expect(again.appliedIndex).toBe(1);
    fixture.durable = 1;
    await applyEntry(again, 2, [['a', '2']]);
    await again.close();
    expect((await fixture.open()).appliedIndex).toBe(1);
  });

  test('the configuration travels with the applied index', async () => {
    const fixture = new StoreFixture(1);
    const store = await fixture.open();
    const configuration = { ...CONFIGURATION, voters: [1, 2], learners: [3] };
    store.apply.commitBatch({ index: 1, term: 2, timeMs: 7, configuration });
    await store.close();
    const again = await fixture.open();
    const source = await again.snapshot();
    expect(source.meta).toEqual({ index: 1, term: 2, timeMs: 7, configuration });
    await source.close();
  });
});

describe('readers', () => {
  test('a long range sees one applied index, whatever is applied and flushed meanwhile', async () => {
    const fixture = new StoreFixture(1);
    const store = await fixture.open();
    for (let index = 1; index <= 20; index += 1) {
      await applyEntry(store, index, [[`k${String(index).padStart(2, '0')}`, 'old']]);
    }
    await store.flush();
    await applyEntry(store, 21, [
      ['k03', undefined],
      ['k04x', 'old'],
    ]);
    const reading = store.reader.range({ gte: 'k', lt: 'l', limit: 100 });
    await applyEntry(store, 22, [
      ['k20', 'new'],
      ['k01', undefined],
      ['k19', 'new'],
    ]);
    void store.flush();
    const pairs = await reading;
    expect(pairs).toHaveLength(20);
    expect(new Set(pairs.map(([, value]) => text(value)))).toEqual(new Set(['old']));
  });

  test('never see the keys of the store itself', async () => {
    const store = await new StoreFixture(1).open();
    await applyEntry(store, 1, [['k', 'v']]);
    await store.flush();
    expect(await contents(store)).toEqual(new Map([['k', 'v']]));
    const limited = await store.reader.range({ gte: '', lt: '\xff', limit: 0 });
    expect(limited).toEqual([]);
  });

  test('are refused after a close', async () => {
    const store = await new StoreFixture(1).open();
    await store.close();
    await expect(store.reader.get('x')).rejects.toMatchObject({ code: 'STORE_CLOSED' });
  });
});
