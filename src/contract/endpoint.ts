// The type of a /v1 endpoint, and common fields.
//
// An endpoint is named by its method and path, such as `POST /v1/jobs/{id}/stop`. Its input is one
// flat object: path parameters, plus the body of a POST or else the query. Unless a schema says
// otherwise, times are Unix milliseconds in cluster time (docs/reference/glossary.md), and missing values in
// a response are null.

import { z } from 'zod';

/** RBAC permissions. engine/commands/permissions.ts says which roles have them. */
export type Permission =
  | 'status:read'
  | 'txn:read'
  | 'txn:query'
  | 'txn:write'
  | 'txn:operate'
  | 'txn:erase'
  | 'schedule:operate'
  | 'topic:write'
  | 'cluster:operate'
  | 'settings:write'
  | 'audit:read'
  | 'payload:read'
  | 'backup:read'
  | 'cluster:admin'
  | 'security:admin';

export interface Endpoint {
  /**
   * The required permission. `credentials` accepts any valid ones. `nothing` admits every client,
   * subject to the IP allow and deny lists and the rate limits.
   */
  readonly needs: Permission | 'credentials' | 'nothing';
  /** Whether the endpoint needs no credentials unless security.profile is strict. */
  readonly allowsAnonymous?: boolean;
  readonly summary: string;
  readonly input: z.ZodObject;
  readonly response: z.ZodType;
  /** The content type of a streamed response. For events, `response` describes one event. */
  readonly stream?: 'application/octet-stream' | 'text/event-stream';
  /** Served from memory, even while the node is starting, stopping or overloaded. */
  readonly isProbe?: boolean;
  /** This POST also accepts its fields in the query, and numbers and flags as strings. */
  readonly takesQuery?: boolean;
  /** How many JSON values its body may have. Default: 2,000. */
  readonly valuesMax?: number;
}

export type Endpoints = Readonly<Record<`${'GET' | 'POST' | 'DELETE'} /v1/${string}`, Endpoint>>;

export const NO_INPUT = z.strictObject({});

/** Well-formed Unicode, so that all nodes store the same UTF-8. */
export function text(lengthMax: number): z.ZodString {
  return z
    .string()
    .max(lengthMax)
    .refine((value) => !/\p{Cs}/u.test(value), 'must be valid Unicode');
}

export const reason = text(500).describe('Reason, for the audit log.');
export const dryRun = z.boolean().default(false).describe('Preview the change without making it.');
export const limit = z.int().min(1).max(1_000).default(100).describe('Maximum page size.');
export const raftIndex = z.int().describe('The Raft index at which this took effect.');
export const cursor = text(2_048).default('').describe('The `next` of the previous page.');
export const nextCursor = z
  .string()
  .nullable()
  .describe('The cursor of the next page. A page can be short or empty although more follow.');
