import fc from 'fast-check';
import { it } from 'vitest';
import { z } from 'zod';
import { always, checkAcceptedValues, type Field, soon } from './accepted-values.ts';

const isFuture = (date: Date | string | number): boolean => new Date(date) > new Date();
const missing = <T>(values: fc.Arbitrary<T>) => always(fc.option(values, { nil: undefined }));

const FIELDS: Record<string, Field<z.ZodType>> = {
  text: { schema: z.string().trim(), values: always(fc.string({ unit: 'grapheme' })) },
  optional: { schema: z.int().optional(), values: missing(fc.integer()) },
  nullable: { schema: z.string().nullable(), values: always(fc.option(fc.string())) },
  defaulted: { schema: z.int().default(7), values: missing(fc.integer({ min: 0, max: 1 })) },
  caught: { schema: z.int().catch(0), values: always(fc.oneof(fc.nat(), fc.string())) },
  cents: {
    schema: z.number().transform((euros) => Math.round(100 * euros)),
    values: always(fc.nat().map((cents) => cents / 100)),
  },
  amount: { schema: z.coerce.number(), values: always(fc.nat().map(String)) },
  id: { schema: z.coerce.bigint(), values: always(fc.bigInt(0n, 2n ** 63n).map(String)) },
  tags: {
    schema: z.array(z.string()).transform((tags) => new Set(tags)),
    values: always(fc.array(fc.string())),
  },
  stripped: {
    schema: z.object({ kept: z.boolean() }),
    values: always(fc.record({ kept: fc.boolean(), unknown: fc.nat() })),
  },
  from: { schema: z.iso.datetime().refine(isFuture), values: soon((date) => date.toISOString()) },
  until: { schema: z.coerce.date().refine(isFuture), values: soon((date) => date) },
  expiry: { schema: z.int().refine((ms) => ms > Date.now()), values: soon(Number) },
};

it("a retry, a replay and a compensation read what Zod's schemas first gave, also days later", () =>
  checkAcceptedValues(FIELDS, (shape) => z.object(shape)));
