import fc from 'fast-check';
import * as v from 'valibot';
import { it } from 'vitest';
import {
  always,
  checkAcceptedValues,
  type Field,
  soon,
} from '../../unit/client/typed-workflows/accepted-values.ts';

const missing = <T>(values: fc.Arbitrary<T>) => always(fc.option(values, { nil: undefined }));

const FIELDS: Record<string, Field<v.GenericSchema>> = {
  text: { schema: v.pipe(v.string(), v.trim()), values: always(fc.string({ unit: 'grapheme' })) },
  optional: { schema: v.optional(v.number()), values: missing(fc.integer()) },
  nullish: { schema: v.nullish(v.string(), 'none'), values: missing(fc.option(fc.string())) },
  fallback: { schema: v.fallback(v.number(), 0), values: always(fc.oneof(fc.nat(), fc.string())) },
  cents: {
    schema: v.pipe(
      v.number(),
      v.transform((euros) => Math.round(100 * euros)),
    ),
    values: always(fc.nat().map((cents) => cents / 100)),
  },
  id: {
    schema: v.pipe(v.string(), v.toBigint()),
    values: always(fc.bigInt(0n, 2n ** 63n).map(String)),
  },
  until: {
    schema: v.pipe(
      v.string(),
      v.toDate(),
      v.check((date) => date > new Date()),
    ),
    values: soon((date) => date),
  },
};

it("a retry, a replay and a compensation read what Valibot's schemas first gave, also days later", () =>
  checkAcceptedValues(FIELDS, (shape) => v.object(shape)));
