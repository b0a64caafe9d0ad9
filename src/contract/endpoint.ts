// What an endpoint of /v1 is, and the fields that many of them have.
//
// An endpoint is named by its method and its path, such as `POST /v1/jobs/{id}/stop`. Its input is one flat object. The
// field that the path names comes from the path. The others come from the body of a POST, and otherwise from the query.
// Times are milliseconds since 1970 by the cluster's clock, and what is missing in an answer is null.

import { z } from 'zod';

export interface Endpoint {
  readonly summary: string;
  readonly input: z.ZodObject;
  readonly answer: z.ZodType;
  /** The content type of an answer that comes piece by piece. Of events, `answer` describes one. */
  readonly stream?: 'application/octet-stream' | 'text/event-stream';
  /** It is answered from memory, also while the node starts, stops or is overloaded. */
  readonly isProbe?: boolean;
  /** As in 0.5, this POST also takes its fields from the query, and numbers and flags as texts. */
  readonly takesQuery?: boolean;
}

export type Endpoints = Readonly<Record<`${'GET' | 'POST' | 'DELETE'} /v1/${string}`, Endpoint>>;

export const NOTHING = z.strictObject({});

/** Text that has a form in UTF-8, so that all nodes store the same. */
export function text(lengthMax: number): z.ZodString {
  return z
    .string()
    .max(lengthMax)
    .refine((value) => !/\p{Cs}/u.test(value), 'must be valid Unicode');
}

export const reason = text(500).describe('Why this is done. It goes into the audit log.');
export const dryRun = z.boolean().default(false).describe('Only says what would be done.');
export const limit = z.int().min(1).max(1_000).default(100).describe('The longest page.');
export const raftIndex = z.int().describe('The index of the Raft log at which this took effect.');
export const cursor = text(2_048).default('').describe('The `next` of the page before.');
export const nextCursor = z
  .string()
  .nullable()
  .describe('The cursor of the next page. A page can be short or empty although more follow.');
