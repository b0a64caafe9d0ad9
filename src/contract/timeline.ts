// The timeline of a transaction: the states of its calls and steps (docs/reference/api.md).

import { z } from 'zod';

export const rowState = z.enum([
  'idle',
  'waiting',
  'paused',
  'due',
  'running',
  'retrying',
  'succeed',
  'committed',
  'failed',
  'exhausted',
  'no_effect',
  'unknown',
  'sleeping',
  'listening',
  'elapsed',
  'signalled',
  'timed_out',
  'abandoned',
  'no_compensation',
  'not_needed',
  'compensation_due',
  'compensating',
  'compensation_stuck',
  'compensated',
  'cancelling',
  'cancelled',
  'not_undone',
  'partly_undone',
  'handed_on',
]);

export const timelineStep = z
  .object({
    name: z.string().describe('Its name, or else its branch id.'),
    state: rowState.describe('What has become of the step, with its compensation.'),
    undoRow: z.int().optional().describe('The row of its compensation, or of its join.'),
    startedMs: z.number().nullable(),
    endedMs: z.number().nullable(),
    attemptCount: z.int().describe('How often it was called, or run.'),
    undoneMs: z.number().optional().describe('When its compensation ended.'),
    result: z
      .string()
      .nullable()
      .describe(
        "The first KiB of its last response or error, which needs payload:read. With the payloads, a workflow's step has its decoded result here.",
      ),
  })
  .describe('Present in the row with which a step, a child, a timer or a cleanup begins.');

export const recap = z
  .object({
    sentence: z.string(),
    groups: z.array(
      z.object({
        kind: z.enum([
          'done',
          'undone',
          'failed',
          'undoing',
          'not_undone',
          'partly_undone',
          'in_doubt',
          'open',
          'not_run',
        ]),
        count: z.int(),
        names: z.array(z.string()).describe('The first five.'),
      }),
    ),
  })
  .describe('What was done, undone and left, as a sentence and as the steps that it names.');
