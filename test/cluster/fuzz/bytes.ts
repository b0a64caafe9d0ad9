// Generators that the fuzzers share: damage to valid input, and the reads in which it arrives.

import fc from 'fast-check';

const SCALE = Number(process.env['FUZZ_SCALE'] ?? 1);

/** The parameters of a property with so many inputs, times FUZZ_SCALE. */
export function runs(count: number): { readonly numRuns: number } {
  if (!(SCALE > 0)) throw new Error('FUZZ_SCALE must be a number above 0');
  return { numRuns: Math.ceil(count * SCALE) };
}

export const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');

/** Any offset, without fast-check's preference for small ones. */
const offset = fc.noBias(fc.nat(1_000_000));

/** With up to `editsMax` splices, each of which puts in nothing, any byte, or one of `tokens`. */
export function damaged(
  valid: fc.Arbitrary<Buffer>,
  tokens: readonly string[],
  editsMax = 2,
): fc.Arbitrary<Buffer> {
  const inserted = fc.oneof(
    fc.constantFrom('', ...tokens).map(latin1),
    fc.nat(255).map((byte) => Buffer.of(byte)),
  );
  const edits = fc.array(fc.tuple(offset, fc.constantFrom(0, 1, 1, 4), inserted), {
    maxLength: editsMax,
  });
  return fc.tuple(valid, edits).map(([whole, all]) =>
    all.reduce((bytes, [where, count, piece]) => {
      const at = where % (bytes.length + 1);
      return Buffer.concat([bytes.subarray(0, at), piece, bytes.subarray(at + count)]);
    }, whole),
  );
}

export function sometimesDamaged(
  valid: fc.Arbitrary<Buffer>,
  tokens: readonly string[],
): fc.Arbitrary<Buffer> {
  return fc.oneof(
    { arbitrary: valid, weight: 4 },
    { arbitrary: damaged(valid, tokens), weight: 1 },
  );
}

export const cuts = fc.array(offset, { maxLength: 6 });

/** No piece is empty. */
export function cut(bytes: Buffer, places: readonly number[]): Buffer[] {
  const ends = new Set([...places.map((place) => place % (bytes.length + 1)), bytes.length]);
  const sorted = [...ends].filter((end) => end > 0).sort((one, other) => one - other);
  return sorted.map((end, at) => bytes.subarray(sorted[at - 1] ?? 0, end));
}
