// What the command `assent` prints with --json, where that is not simply the answer of an endpoint (docs/cli.md).

import { z } from 'zod';
import type { AnswerOf, EndpointName, Unchangeable } from './index.ts';

export const OUTPUTS = {
  error: z.object({
    error: z.object({
      code: z.string(),
      message: z.string(),
      hint: z.string().nullable(),
      exitCode: z.int(),
    }),
  }),
  plan: z.object({ plan: z.string() }),
  auditCopies: z.object({
    copies: z.array(
      z.object({
        source: z.string(),
        state: z.enum(['whole', 'broken', 'unread']),
        first: z.int().nullable(),
        last: z.int().nullable(),
        head: z.string().nullable(),
        problem: z.string().nullable(),
      }),
    ),
  }),
};

export type OutputName = EndpointName | keyof typeof OUTPUTS;
export type OutputOf<N extends OutputName> = N extends keyof typeof OUTPUTS
  ? Unchangeable<z.output<(typeof OUTPUTS)[N]>>
  : AnswerOf<Extract<N, EndpointName>>;
