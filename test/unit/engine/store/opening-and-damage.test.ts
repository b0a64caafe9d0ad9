// Opening the store, and damage that a read or the scrub finds.

import { describe, expect, test } from 'vitest';
import { applyEntry, contents, DIRECTORY, SMALL_CONFIG, StoreFixture, text } from './harness.ts';
import { fromLatin1, META_KEY } from './keys.ts';

describe('opening', () => {
  /** Twenty flushes of one key each. */
  async function history(fixture: StoreFixture): Promise<void> {
    const store = await fixture.open();
    for (let index = 1; index <= 20; index += 1) {
      await applyEntry(store, index, [[`k${index}`, `v${index}`]]);
      await store.flush();
    }
  }

  test('ST1: finds a flush that is missing in the middle', async () => {
    let found = 0;
    for (let back = 1; back < 20; back += 1) {
      const fixture = new StoreFixture(back);
      await history(fixture);
      if (!fixture.disk.dropBatch(fixture.path, back)) continue;
      fixture.kill();
      expect(await fixture.tryOpen()).toMatchObject({ kind: 'stale', reason: 'ledgerHole' });
      found += 1;
    }
    expect(found).toBeGreaterThan(5);
  });

  test('finds that the end is missing, by the mark in the log', async () => {
    const fixture = new StoreFixture(1);
    await history(fixture);
    expect(fixture.disk.dropBatch(fixture.path, 0)).toBe(true);
    fixture.kill();
    expect(await fixture.tryOpen()).toMatchObject({
      kind: 'stale',
      reason: 'lostTail',
      appliedIndex: 19,
      detail: expect.stringContaining('lost acknowledged synced writes') as unknown,
    });
    // Without the mark the loss cannot be seen: that is what the mark is for.
    expect(await fixture.tryOpen({ lastMark: undefined })).toMatchObject({ kind: 'open' });
  });

  test('finds that the directory was emptied', async () => {
    const fixture = new StoreFixture(1);
    await history(fixture);
    fixture.kill();
    await fixture.disk.removeDirectory(fixture.path);
    expect(await fixture.tryOpen()).toMatchObject({ kind: 'stale', reason: 'lostTail' });
  });

  test('finds that the log no longer holds what comes next', async () => {
    const fixture = new StoreFixture(1);
    await history(fixture);
    fixture.kill();
    fixture.logBaseIndex = 21;
    expect(await fixture.tryOpen()).toMatchObject({ kind: 'stale', reason: 'behindLog' });
    fixture.logBaseIndex = 20;
    expect(await fixture.tryOpen()).toMatchObject({ kind: 'open' });
  });

  test('finds a state of another history', async () => {
    const fixture = new StoreFixture(1);
    await history(fixture);
    fixture.kill();
    const lastMark = { appliedIndex: 20, flushSeq: 20, digest: 1n };
    expect(await fixture.tryOpen({ lastMark })).toMatchObject({ reason: 'digestMismatch' });
    const earlier = { appliedIndex: 18, flushSeq: 18, digest: 1n };
    expect(await fixture.tryOpen({ lastMark: earlier })).toMatchObject({
      reason: 'digestMismatch',
    });
  });

  test('finds damage in its own values', async () => {
    const fixture = new StoreFixture(1);
    await history(fixture);
    fixture.kill();
    fixture.disk.flipValueBit(fixture.path, META_KEY);
    expect(await fixture.tryOpen()).toMatchObject({ kind: 'stale' });
  });

  test('a format that it does not know is refused, not guessed', async () => {
    const fixture = new StoreFixture(1);
    const kv = await fixture.disk.opener.open(fixture.path);
    const { appendChecksum } = await import('../../../../src/engine/store/layout.ts');
    const value = appendChecksum(META_KEY, Uint8Array.of(0, 9));
    await kv.batch([{ type: 'put', key: META_KEY, value }], { sync: true });
    await kv.close();
    await expect(fixture.open()).rejects.toMatchObject({ code: 'STATE_FORMAT_UNKNOWN' });
  });

  test('a rebuild begins with nothing, and a crash in it leaves the state stale again', async () => {
    const fixture = new StoreFixture(1);
    await history(fixture);
    fixture.disk.dropBatch(fixture.path, 0);
    fixture.kill();
    expect(await fixture.tryOpen()).toMatchObject({ kind: 'stale' });
    const store = await fixture.open({ rebuild: true });
    expect(store.appliedIndex).toBe(0);
    fixture.kill();
    expect(await fixture.tryOpen()).toMatchObject({ kind: 'stale' });
    const again = await fixture.open({ rebuild: true });
    await applyEntry(again, 1, [['k1', 'v1']]);
    await again.flush();
    fixture.crash();
    expect((await fixture.open()).appliedIndex).toBe(1);
  });

  test('two processes cannot hold one state', async () => {
    const fixture = new StoreFixture(1);
    await fixture.open();
    await expect(fixture.open()).rejects.toMatchObject({ code: 'STATE_LOCKED' });
  });

  test('LD1: the ledger forgets old flushes, but none that a write-ahead log may still hold', async () => {
    const fixture = new StoreFixture(1, { ...SMALL_CONFIG, writeBufferBytes: 400 });
    const store = await fixture.open();
    for (let index = 1; index <= 300; index += 1) {
      await applyEntry(store, index, [['k', `${index}`]]);
      await store.flush();
    }
    const flushLog = [...fixture.disk.contents(fixture.path).keys()].filter((name) =>
      name.startsWith('\x00ledger/'),
    );
    expect(flushLog.length).toBeLessThan(120);
    expect(flushLog.length).toBeGreaterThanOrEqual(SMALL_CONFIG.flushLogEntriesMin);
    fixture.kill();
    expect((await fixture.open()).appliedIndex).toBe(300);
  });

  test('deletes other generations and leaves other files alone', async () => {
    const fixture = new StoreFixture(1);
    await history(fixture);
    fixture.kill();
    await fixture.disk.opener.open(`${DIRECTORY}/state-7`);
    await fixture.disk.opener.open(`${DIRECTORY}/log`);
    fixture.kill();
    await fixture.open();
    expect(fixture.disk.paths()).toEqual([`${DIRECTORY}/log`, fixture.path]);
  });
});

describe('damage in a value', () => {
  async function damaged() {
    const fixture = new StoreFixture(5, { ...SMALL_CONFIG, readCacheBytesMax: 0 });
    const store = await fixture.open();
    for (let index = 1; index <= 12; index += 1)
      await applyEntry(store, index, [[`k${index}`, 'value']]);
    await store.flush();
    // In the value itself, not in the checksum behind it.
    const isWhole = (): boolean =>
      text(fixture.disk.contents(fixture.path).get('k5'))?.startsWith('value') === true;
    while (isWhole()) fixture.disk.flipValueBit(fixture.path, fromLatin1('k5'));
    return { fixture, store };
  }

  test('is found at the first read, of whatever kind', async () => {
    const { fixture, store } = await damaged();
    await expect(store.reader.get('k5')).rejects.toMatchObject({ code: 'STATE_DAMAGED' });
    expect(() => store.apply.get('k5')).toThrow(expect.objectContaining({ code: 'STATE_DAMAGED' }));
    await expect(contents(store)).rejects.toMatchObject({ code: 'STATE_DAMAGED' });
    const source = await store.snapshot();
    const read = async (): Promise<void> => {
      for await (const chunk of source.chunks()) expect(chunk.length).toBeGreaterThan(0);
    };
    await expect(read()).rejects.toMatchObject({ code: 'STATE_DAMAGED' });
    expect(fixture.damaged).toEqual(Array(4).fill({ key: 'k5', generation: 1 }));
    expect(text(await store.reader.get('k4'))).toBe('value');
  });

  test('is found by the scrub', async () => {
    const { fixture, store } = await damaged();
    await fixture.clock.advance(SMALL_CONFIG.scrubIntervalMs * 10);
    expect(fixture.damaged).toEqual([{ key: 'k5', generation: 1 }]);
    expect(store.metrics().scrub.foundDamage).toBe(true);
  });

  test('a value under the key of another is damage', async () => {
    const { fixture, store } = await damaged();
    const stored = fixture.disk.contents(fixture.path).get('k1');
    await store.close();
    const kv = await fixture.disk.opener.open(fixture.path);
    await kv.batch([{ type: 'put', key: fromLatin1('k2'), value: stored! }], { sync: true });
    await kv.close();
    const again = await fixture.open();
    await expect(again.reader.get('k2')).rejects.toMatchObject({ code: 'STATE_DAMAGED' });
  });
});

test('a read for which the process has no file descriptors left finds no damage', async () => {
  const fixture = new StoreFixture(1);
  const first = await fixture.open();
  await applyEntry(first, 1, [['k1', 'value']]);
  await first.close();
  const code = 'STATE_NO_RESOURCES';
  fixture.disk.noDescriptors = true;
  await expect(fixture.tryOpen()).rejects.toMatchObject({ code });
  fixture.disk.noDescriptors = false;
  const store = await fixture.open();
  fixture.disk.noDescriptors = true;
  await expect(store.reader.get('k1')).rejects.toMatchObject({ code });
  expect(() => store.apply.get('k1')).toThrow(expect.objectContaining({ code }));
  await fixture.clock.advance(SMALL_CONFIG.scrubIntervalMs * 3);
  expect(store.metrics().scrub).toMatchObject({ passKeyCount: 0, foundDamage: false });

  fixture.disk.noDescriptors = false;
  await fixture.clock.advance(SMALL_CONFIG.scrubIntervalMs * 3);
  expect(store.metrics().scrub.passCount).toBe(1);
  expect(text(await store.reader.get('k1'))).toBe('value');
  expect(fixture.damaged).toEqual([]);
});

describe('scrub', () => {
  test('does nothing at a pace of 0 bytes', async () => {
    const fixture = new StoreFixture(1, { ...SMALL_CONFIG, scrubBytesMax: 0 });
    const store = await fixture.open();
    await fixture.clock.advance(SMALL_CONFIG.scrubIntervalMs * 10);
    expect(store.metrics().scrub.passCount).toBe(0);
  });

  test('goes through everything at a bounded rate, rests, and goes on where it was after a restart', async () => {
    const fixture = new StoreFixture(1);
    const store = await fixture.open();
    for (let index = 1; index <= 10; index += 1)
      await applyEntry(store, index, [[`k${index}`, 'v']]);
    await store.flush();
    await fixture.clock.advance(SMALL_CONFIG.scrubIntervalMs);
    expect(store.metrics().scrub).toMatchObject({ passKeyCount: 4, passCount: 0 });
    const { position } = store.metrics().scrub;
    await applyEntry(store, 11, [['k1', 'w']]);
    await store.close();
    fixture.clock.clear();
    const again = await fixture.open();
    expect(again.metrics().scrub.position).toBe(position);
    await fixture.clock.advance(SMALL_CONFIG.scrubIntervalMs * 3);
    expect(again.metrics().scrub).toMatchObject({ passCount: 1, lastPassKeyCount: 6 });
    await fixture.clock.advance(SMALL_CONFIG.scrubPauseMs - 1);
    expect(again.metrics().scrub).toMatchObject({ passCount: 1, passKeyCount: 0 });
    await fixture.clock.advance(SMALL_CONFIG.scrubIntervalMs * 4);
    expect(again.metrics().scrub).toMatchObject({ passCount: 2, lastPassKeyCount: 10 });
  });
});
