import fc from 'fast-check';
import { Packr } from 'msgpackr';
import { describe, expect, it } from 'vitest';
import { packVersioned } from '../../../../src/engine/state/format.ts';
import { packPlain } from '../../../../src/engine/state/plain-packer.ts';

const packr = new Packr({ useRecords: false, moreTypes: false, encodeUndefinedAsNil: true });

function hex(bytes: Uint8Array | undefined): string | undefined {
  return bytes && Buffer.from(bytes).toString('hex');
}

function expected(fields: readonly unknown[]): string {
  return `07${packr.pack(fields).toString('hex')}`;
}

describe('packPlain', () => {
  it('writes the bytes of msgpackr on both sides of every change of width', () => {
    const edges = [4, 5, 7, 8, 15, 16, 31, 32, 53].flatMap((bits) =>
      [-1, 0, 1].map((by) => 2 ** bits + by),
    );
    const numbers = [0, 0.5, Number.NaN, Number.POSITIVE_INFINITY, ...edges];
    const lengths = [0, 15, 16, 31, 32, 63, 64, 255, 256, 60_000];
    for (const value of [
      ...numbers.flatMap((number) => [number, -number]),
      ...lengths.map((length) => 'x'.repeat(length)),
      ...lengths.map((length) => new Uint8Array(length).fill(200)),
      ...lengths.map((length) => new Array<unknown>(length).fill(true)),
      ...[Buffer.from('abc').subarray(1), false, null, undefined, '\x00\x7f'],
    ]) {
      expect(hex(packPlain(7, [value, 1]))).toBe(expected([value, 1]));
    }
  });

  it.each([
    ['text beyond ASCII', 'é'],
    ['a unit whose low byte is ASCII', '\u0141'],
    ['an object', { a: 1 }],
    ['a bigint', 1n],
    ['an array of 65,536', new Array<number>(0x1_0000).fill(0)],
  ])('leaves %s to msgpackr, also before other fields', (_, value) => {
    const fields = [[value, 1], 'after', 2];
    expect(packPlain(7, fields)).toBeUndefined();
    expect(hex(packVersioned(7, fields))).toBe(expected(fields));
  });

  it('cuts nothing off where its buffer ends', () => {
    for (let length = 0xffff - 20; length <= 0xffff + 2; length += 1) {
      for (const last of [0.5, 'abc', Uint8Array.of(1, 2), [1]]) {
        const fields = [new Uint8Array(length), last];
        expect(hex(packVersioned(7, fields))).toBe(expected(fields));
      }
    }
  });

  it('makes no difference for any record', () => {
    const { fields } = fc.letrec<{ fields: unknown[] }>((tie) => ({
      fields: fc.array(
        fc.oneof(
          { maxDepth: 3 },
          fc.integer(),
          fc.double(),
          fc.string(),
          fc.string({ unit: 'grapheme', maxLength: 1 }),
          fc.uint8Array(),
          fc.constantFrom(true, false, null, undefined),
          tie('fields'),
        ),
      ),
    }));
    fc.assert(
      fc.property(fields, (one) => {
        expect(hex(packVersioned(7, one))).toBe(expected(one));
      }),
    );
  });
});
