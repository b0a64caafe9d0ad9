import fc from 'fast-check';
import { expect, test } from 'vitest';
import { checksumOfRange } from '../../../../src/engine/store/index.ts';
import { applyEntry, StoreFixture } from './harness.ts';

const RANGE = { gte: 'a', lt: 'z', limit: 100, bytesMax: 100 };

test('the checksum of a range depends neither on what is flushed nor on what is applied while it is read', async () => {
  const change = fc.tuple(
    fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f', 'g'),
    fc.option(fc.string(), { nil: undefined }),
  );
  const steps = fc.array(fc.tuple(change, fc.boolean()), { minLength: 5, maxLength: 20 });
  await fc.assert(
    fc.asyncProperty(steps, fc.nat(8), fc.nat(40), async (changes, limit, bytesMax) => {
      const one = await new StoreFixture(1).open();
      const other = await new StoreFixture(2).open();
      for (const [at, [mutation, isFlushed]] of changes.entries()) {
        await applyEntry(one, at + 1, [mutation]);
        await applyEntry(other, at + 1, [mutation]);
        if (isFlushed) await other.flush();
      }
      const range = { ...RANGE, limit, bytesMax };
      const reading = checksumOfRange(other, range);
      await applyEntry(other, changes.length + 1, [['a', 'later']]);
      expect(await reading).toEqual(await checksumOfRange(one, range));
    }),
    { numRuns: 40 },
  );
});

test('the next range begins behind the last key that the bounds allowed', async () => {
  const store = await new StoreFixture(1).open();
  await applyEntry(store, 1, [
    ['a', '123'],
    ['b', '123'],
    ['c', '123'],
  ]);
  expect((await checksumOfRange(store, RANGE)).next).toBe('z');
  expect((await checksumOfRange(store, { ...RANGE, limit: 1 })).next).toBe('a\x00');
  expect((await checksumOfRange(store, { ...RANGE, bytesMax: 5 })).next).toBe('b\x00');
});
