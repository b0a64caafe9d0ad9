// The endpoints for settings (docs/configuration.md).

import { z } from 'zod';
import { dryRun, type Endpoints, NOTHING, raftIndex, reason, text } from './endpoint.ts';

const value = z.union([text(4_096), z.number(), z.boolean()]);
const shown = z.union([z.string(), z.number(), z.boolean()]);

const change = z
  .object({ name: z.string(), before: shown.nullable(), after: shown.nullable() })
  .describe('Null means that the cluster does not set it, so that each node has its own value.');

const changing = {
  basedOn: z
    .int()
    .min(0)
    .optional()
    .describe('Refuses the change unless this version is the newest.'),
  reason: reason.optional(),
  dryRun,
};

const changed = z.object({
  version: z.int().describe('The newest version. After a dry run, it can be given as basedOn.'),
  changes: z.array(change),
  index: raftIndex.nullable(),
});

export const SETTINGS_ENDPOINTS = {
  'GET /v1/settings': {
    summary: 'Shows the settings that are in effect on this node. It needs no majority.',
    input: NOTHING,
    answer: z.object({
      nodeId: z.int(),
      version: z.int(),
      settings: z.array(
        z.object({
          name: z.string(),
          value: shown,
          default: shown,
          source: z.enum(['default', 'node', 'cluster']),
          live: z.boolean().describe('Whether it can be changed while the cluster runs.'),
          description: z.string(),
        }),
      ),
    }),
  },
  'POST /v1/settings': {
    summary: 'Changes settings on all nodes.',
    input: z.strictObject({
      values: z
        .record(text(100), value.nullable())
        .describe('By the name of the setting. Null gives each node its own value again.'),
      ...changing,
    }),
    answer: changed,
  },
  'GET /v1/settings/history': {
    summary: 'Lists the last hundred versions of the settings, the newest first.',
    input: NOTHING,
    answer: z.object({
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
    summary: 'Makes a new version with the values of an earlier one. Version 0 sets nothing.',
    input: z.strictObject({ version: z.int().min(0), ...changing }),
    answer: changed,
  },
} as const satisfies Endpoints;
