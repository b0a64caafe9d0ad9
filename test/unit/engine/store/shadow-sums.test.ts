// A value that is stale or missing has a valid checksum or none. The store must notice it all the same.

import { describe, expect, test } from 'vitest';
import type { Store } from '../../../../src/engine/store/index.ts';
import { appendChecksum } from '../../../../src/engine/store/layout.ts';
import { applyEntry, bytes, StoreFixture, text } from './harness.ts';

const KEY = '\x09topic';

async function written(...versions: readonly (string | undefined)[]): Promise<StoreFixture> {
  const fixture = new StoreFixture(1);
  const store = await fixture.open();
  for (const [at, version] of versions.entries()) {
    await applyEntry(store, at + 1, [
      [KEY, version],
      ['\x09zz', 'last'],
    ]);
    await store.flush();
  }
  await store.close();
  return fixture;
}

async function copy(store: Store): Promise<number> {
  const source = await store.snapshot();
  let count = 0;
  for await (const chunk of source.chunks()) count += chunk.length;
  return count;
}

describe.each([
  ['stale', (fixture: StoreFixture) => fixture.disk.revertKey(fixture.path, KEY)],
  ['missing', (fixture: StoreFixture) => fixture.disk.loseKey(fixture.path, KEY)],
])('a value that is %s', (_how, harm) => {
  test.each([
    ['execution', async (store: Store) => store.apply.get(KEY)],
    ['a query', (store: Store) => store.reader.get(KEY)],
    ['a snapshot or backup', copy],
  ])('P3: is not given to %s', async (_who, read) => {
    const fixture = await written('old', 'new');
    expect(harm(fixture)).toBe(true);
    await expect(read(await fixture.open())).rejects.toMatchObject({ code: 'STATE_DAMAGED' });
    expect(fixture.damaged).toMatchObject([{ key: KEY }]);
  });

  test('is found by the scrub', async () => {
    const fixture = await written('old', 'new');
    harm(fixture);
    await fixture.open();
    await fixture.clock.advance(5_000);
    expect(fixture.damaged).toMatchObject([{ key: KEY }]);
  });
});

test('a key that was deleted and made again is not taken for stale', async () => {
  const fixture = await written('1', '2', undefined, '3');
  const store = await fixture.open();
  await fixture.clock.advance(5_000);
  expect([text(store.apply.get(KEY)), fixture.damaged]).toEqual(['3', []]);
});

test('a value that is written while it is being read is not taken for stale', async () => {
  const fixture = await written('1', '2');
  const store = await fixture.open();
  const kvLater = fixture.disk.later.bind(fixture.disk);
  const { promise: flushed, resolve } = deferred();
  // The read is answered only after the next flush.
  fixture.disk.later = (run) => {
    fixture.disk.later = kvLater;
    const value = run();
    return flushed.then(() => value);
  };
  const reading = store.reader.get(KEY);
  await applyEntry(store, 3, [[KEY, '3']]);
  await store.flush();
  resolve();
  expect([text(await reading), fixture.damaged]).toEqual(['3', []]);
});

test('SH2: what a version without shadows has written is not taken for stale', async () => {
  const fixture = await written('1');
  const stamp = {
    key: bytes('\x00sums'),
    value: fixture.disk.contents(fixture.path).get('\x00sums') ?? bytes(''),
  };
  const store = await fixture.open();
  await applyEntry(store, 2, [[KEY, '2']]);
  await store.close();
  // Such a version flushes without the stamp, and changes values without their shadows.
  const kv = await fixture.disk.opener.open(fixture.path);
  const change = { key: bytes(KEY), value: appendChecksum(bytes(KEY), bytes('3')) };
  await kv.batch(
    [stamp, change].map((pair) => ({ type: 'put', ...pair })),
    { sync: true },
  );
  await kv.close();
  expect([text((await fixture.open()).apply.get(KEY)), fixture.damaged]).toEqual(['3', []]);
});

function deferred(): { promise: Promise<void>; resolve: () => void } {
  let resolve = (): void => undefined;
  const promise = new Promise<void>((done) => (resolve = done));
  return { promise, resolve };
}
