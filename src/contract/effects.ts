// What remains of a transaction: steps that were not undone, and signals that were not taken.

import { z } from 'zod';

export const effects = z
  .array(
    z.strictObject({
      gid: z.string(),
      step: z
        .string()
        .describe(
          "A workflow's step name, or a branch id. `*` stands for all steps, with those of children.",
        ),
      state: z.enum(['done', 'in_doubt']),
    }),
  )
  .describe("The steps that were not undone, with its children's. At most 100.");

export const untakenSignals = z
  .array(
    z.strictObject({
      name: z.string(),
      count: z.int(),
      rejected: z.int().describe('How many of them a worker has rejected as invalid.'),
    }),
  )
  .describe('The signals that were accepted, and that the function has not received.');
