// The endpoints for settings (docs/configuration.md).

import { z } from 'zod';
import { dryRun, type Endpoints, NO_INPUT, raftIndex, reason, text } from './endpoint.ts';

const value = z.union([text(4_096), z.number(), z.boolean()]);
const displayValue = z.union([z.string(), z.number(), z.boolean()]);

const change = z
  .object({ name: z.string(), before: displayValue.nullable(), after: displayValue.nullable() })
  .describe('Null if there is no cluster-wide override.');

const changeFields = {
  basedOn: z
    .int()
    .min(0)
    .optional()
    .describe('Reject the change unless this is the latest version.'),
  reason: reason.optional(),
  dryRun,
};

const changed = z.object({
  version: z.int().describe('The latest version. After a dry run, pass it as basedOn.'),
  changes: z.array(
    change.extend({
      nodeValue: displayValue
        .optional()
        .describe('What applies on the responding node without an override.'),
    }),
  ),
  index: raftIndex.nullable(),
});

export const SETTINGS_ENDPOINTS = {
  'GET /v1/settings': {
    needs: 'status:read',
    summary: "Get this node's effective settings. Works without a quorum.",
    input: NO_INPUT,
    response: z.object({
      nodeId: z.int(),
      version: z.int(),
      settings: z.array(
        z.object({
          name: z.string(),
          value: displayValue,
          default: displayValue,
          source: z.enum(['default', 'node', 'cluster']),
          live: z.boolean().describe('Whether it can be changed without a restart.'),
          description: z.string(),
        }),
      ),
    }),
  },
  'POST /v1/settings': {
    needs: 'settings:write',
    summary: 'Change live settings on all nodes.',
    input: z.strictObject({
      values: z
        .record(text(100), value.nullable())
        .describe('By setting name. Null removes the cluster-wide override.'),
      ...changeFields,
    }),
    response: changed,
  },
  'GET /v1/settings/history': {
    needs: 'status:read',
    summary: 'List the last 100 versions of the settings, newest first.',
    input: NO_INPUT,
    response: z.object({
      versions: z.array(
        z.object({
          version: z.int(),
          timeMs: z.number(),
          by: z.string(),
          reason: z.string(),
          changes: z.array(change),
        }),
      ),
    }),
  },
  'POST /v1/settings/rollback': {
    needs: 'settings:write',
    summary: 'Restore the values of an earlier version, as a new version. Version 0 sets nothing.',
    input: z.strictObject({ version: z.int().min(0), ...changeFields }),
    response: changed,
  },
} as const satisfies Endpoints;
