// The CLI's --json output, where it is not an endpoint's response (docs/reference/cli.md).

import { z } from 'zod';
import { type DeepReadonly, ENDPOINTS, type EndpointName, type ResponseOf } from './index.ts';
import { problemArea } from './problems.ts';

function perNode<Schema extends z.ZodType>(response: Schema) {
  return z.object({
    nodes: z.array(
      z.object({
        endpoint: z.string(),
        answer: response.nullable(),
        problem: z.string().nullable(),
      }),
    ),
  });
}

const importCounts = z.object({
  inStore: z.int(),
  inAssent: z.int().describe('Found there as imported.'),
  leftOut: z.int().describe('Too old, or moved by an earlier import.'),
  invalid: z.int(),
});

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
  script: z.object({ lines: z.array(z.string()) }),
  hostFolders: z.object({
    folder: z.string(),
    hosts: z.array(
      z.object({ host: z.string(), folder: z.string(), notAfterMs: z.int().nullable() }),
    ),
  }),
  signingKeys: z.object({
    file: z.string(),
    keys: z.array(
      z.object({
        kid: z.string(),
        alg: z.enum(['EdDSA', 'HS256']),
        role: z.enum(['signs', 'next', 'previous']),
      }),
    ),
    hosts: z.array(z.string()),
  }),
  jwks: z.object({ keys: z.array(z.record(z.string(), z.string())) }),
  /** A newly issued TLS certificate. */
  issued: z.object({
    certificateFile: z.string(),
    keyFile: z.string(),
    authorityFile: z.string(),
    isNewAuthority: z.boolean(),
    notAfterMs: z.int(),
  }),
  backup: z.object({
    file: z.string(),
    endpoint: z.string(),
    index: z.int(),
    bytes: z.int(),
    compressed: z.boolean(),
    encrypted: z.boolean(),
  }),
  backupKey: z.object({ file: z.string(), recipient: z.string() }),
  /** A support bundle of diagnostics. */
  bundle: z.object({
    file: z.string(),
    bytes: z.int(),
    nodeIds: z.array(z.int()),
    missing: z.array(z.object({ part: z.string(), problem: z.string() })),
  }),
  logLines: z.object({
    lines: z.array(z.record(z.string(), z.unknown())),
    nodes: z.array(z.object({ nodeId: z.int(), problem: z.string().nullable() })),
  }),
  nodes: perNode(ENDPOINTS['GET /v1/node'].response),
  certificates: perNode(ENDPOINTS['GET /v1/certificates'].response),
  transaction: ENDPOINTS['GET /v1/transactions/{gid}'].response.extend(
    ENDPOINTS['GET /v1/transactions/{gid}/repairs'].response.shape,
  ),
  top: z.object({
    overview: ENDPOINTS['GET /v1/overview'].response,
    targets: ENDPOINTS['GET /v1/targets'].response.shape.targets,
    jobs: ENDPOINTS['GET /v1/jobs'].response.shape.jobs,
    problem: z.string().nullable(),
  }),
  check: z.object({
    healthy: z.boolean(),
    checks: z.array(
      z.object({
        name: z.enum(['endpoints', ...problemArea.options, 'certificates', 'peers']),
        state: z.enum(['ok', 'warning', 'problem']),
        message: z.string(),
      }),
    ),
  }),
  stuck: ENDPOINTS['GET /v1/stuck'].response.extend({
    problems: ENDPOINTS['GET /v1/problems'].response.shape.problems.optional(),
  }),
  import: z.object({
    store: z.string(),
    isComplete: z.boolean(),
    unfinished: importCounts,
    finished: importCounts,
    topics: z.int(),
    imported: z.int().describe('By this run.'),
    durationMs: z.int(),
    problems: z.array(z.object({ gid: z.string(), problem: z.string() })).describe('Up to 1,000.'),
  }),
  /** The verification of each copy of the audit log: intact, broken, or not readable. */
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
  ? DeepReadonly<z.output<(typeof OUTPUTS)[N]>>
  : ResponseOf<Extract<N, EndpointName>>;
