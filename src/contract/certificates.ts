// The endpoints for the certificates of the node that is asked (docs/operations/certificates.md).

import { z } from 'zod';
import { type Endpoints, NOTHING, reason } from './endpoint.ts';

const certificate = z.object({
  subject: z.string(),
  issuer: z.string(),
  names: z.array(z.string()).describe('Its alternative names: hosts, addresses and URIs.'),
  notBeforeMs: z.int(),
  notAfterMs: z.int(),
  fingerprint: z.string().describe('SHA-256, as openssl prints it.'),
});

const uses = z
  .array(
    z.object({
      use: z.enum(['api', 'peer', 'participants', 'etcd']),
      certificates: z.array(certificate).describe('That of this node, and then its chain.'),
      authorities: z.array(certificate).describe('Those by which the other side is checked.'),
      loadedAtMs: z.int().describe('By the clock of this node.'),
      problem: z
        .string()
        .nullable()
        .describe('Why the files cannot be used as they are now. What is shown stays in use.'),
    }),
  )
  .describe('What speaks plain text is left out.');

export const CERTIFICATES_ENDPOINTS = {
  'GET /v1/certificates': {
    summary: 'Shows the certificates and authorities that this node uses. It needs no leader.',
    input: NOTHING,
    answer: z.object({
      uses,
      warnings: z
        .array(z.string())
        .optional()
        .describe('What leaves the peer port of this node open to strangers, if anything does.'),
    }),
  },
  'POST /v1/certificates/reload': {
    summary: 'Makes this node read its certificates, keys and authorities now. It needs no leader.',
    input: z.strictObject({ reason: reason.optional() }),
    answer: z.object({ uses }),
  },
} as const satisfies Endpoints;
