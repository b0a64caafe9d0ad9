// A map like any other, as far as its users can tell.

import fc from 'fast-check';
import { expect, test } from 'vitest';
import { SlotMap } from '../../../src/base/slot-map.ts';

test('answers as a Map does, after any sequence of changes, in the same order', () => {
  const key = fc.integer({ min: 0, max: 9 });
  const step = fc.oneof(
    fc.record({ kind: fc.constant('set' as const), key, value: fc.nat() }),
    fc.record({ kind: fc.constant('delete' as const), key }),
    fc.record({ kind: fc.constant('clear' as const) }),
  );
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const map = new SlotMap<number, number>();
      const expected = new Map<number, number>();
      for (const one of steps) {
        if (one.kind === 'set') {
          map.set(one.key, one.value);
          expected.set(one.key, one.value);
        } else if (one.kind === 'delete') {
          expect(map.delete(one.key)).toBe(expected.delete(one.key));
        } else {
          map.clear();
          expected.clear();
        }
        expect(map.size).toBe(expected.size);
        expect([...map.keys()]).toEqual([...expected.keys()]);
        expect([...map.values()]).toEqual([...expected.values()]);
        for (let at = 0; at < 10; at += 1) {
          expect([map.has(at), map.get(at)]).toEqual([expected.has(at), expected.get(at)]);
        }
      }
    }),
  );
});
