// The endpoints for log levels, recent log lines and the reports of a debug bundle (docs/reference/debugging.md).

import { z } from 'zod';
import { type Endpoints, limit, reason } from './endpoint.ts';
import { gid } from './filter.ts';

const level = z.enum(['debug', 'info', 'warn', 'error']);
const logModule = z.enum([
  'node',
  'api',
  'access',
  'txn',
  'raft',
  'peer',
  'storage',
  'jobs',
  'alerts',
  'webhooks',
  'egress',
  'etcd',
  'tls',
]);

export type LogLevel = z.output<typeof level>;
export type LogModule = z.output<typeof logModule>;

const nodeIds = z
  .array(z.int().min(1))
  .min(1)
  .max(64)
  .optional()
  .describe('Limit to these members. Defaults to all.');

function perMember<Schema extends z.ZodType>(response: Schema) {
  const problem = z.string().nullable().describe('Why the member did not respond.');
  return z.object({
    nodes: z.array(z.object({ nodeId: z.int(), answer: response.nullable(), problem })),
  });
}

const leftMs = z.int().describe('Time until the override expires.');
const levels = perMember(
  z.object({
    level: level.describe('The setting logging.level, which applies where there is no override.'),
    modules: z.array(z.object({ module: z.string(), level, leftMs })),
    gids: z.array(z.object({ gid: z.string(), leftMs })),
  }),
);

const lines = z.array(z.string()).describe('Raw JSON lines, oldest first.');
const diagnostics = z
  .record(z.string(), z.unknown())
  .describe('Its fields can change with any release.');

export const DEBUGGING_ENDPOINTS = {
  'GET /v1/log/levels': {
    needs: 'txn:read',
    summary: "Get each member's log level and overrides. Works without a quorum.",
    input: z.strictObject({ nodeIds }),
    response: levels,
  },
  'POST /v1/log/levels': {
    needs: 'settings:write',
    summary: 'Override logging.level temporarily. Works without a quorum.',
    input: z.strictObject({
      modules: z
        .array(z.strictObject({ module: z.enum(['all', ...logModule.options]), level }))
        .max(32)
        .default([]),
      gid: gid.optional().describe('Log everything about this transaction.'),
      forMs: z.int().min(1).max(86_400_000).default(600_000),
      nodeIds,
      reason: reason.optional(),
    }),
    response: levels,
  },
  'POST /v1/log/levels/reset': {
    needs: 'settings:write',
    summary: 'Remove all overrides of logging.level. Works without a quorum.',
    input: z.strictObject({ nodeIds, reason: reason.optional() }),
    response: levels,
  },
  'GET /v1/log/lines': {
    // Like the audit log, the lines show who has made a request, and from where.
    needs: 'audit:read',
    summary: "Get each member's recent log lines. Works without a quorum.",
    input: z.strictObject({
      level: level.optional().describe('Minimum severity.'),
      module: logModule.optional(),
      gid: gid.optional(),
      limit,
      nodeIds,
    }),
    response: perMember(z.object({ lines })),
  },
  'POST /v1/debug/reports': {
    needs: 'cluster:operate',
    summary: 'Collect diagnostics from each member, without secrets. Works without a quorum.',
    input: z.strictObject({
      profileMs: z
        .int()
        .min(1)
        .max(5_000)
        .optional()
        .describe('Include a CPU profile of this duration.'),
      nodeIds,
      reason: reason.optional(),
    }),
    response: perMember(
      z.object({
        version: z.string(),
        status: diagnostics,
        health: diagnostics,
        settings: diagnostics,
        process: diagnostics,
        disk: diagnostics.nullable(),
        metrics: z.string().nullable(),
        lines,
        profile: z.string().nullable().describe('The content of a .cpuprofile file.'),
        missing: z.array(z.object({ part: z.string(), problem: z.string() })),
      }),
    ),
  },
} as const satisfies Endpoints;
