// The endpoints for one node's certificates (docs/operations/certificates.md).

import { z } from 'zod';
import { type Endpoints, NO_INPUT, reason } from './endpoint.ts';

const certificate = z.object({
  subject: z.string(),
  issuer: z.string(),
  names: z.array(z.string()).describe('Subject alternative names: hosts, addresses and URIs.'),
  notBeforeMs: z.int(),
  notAfterMs: z.int(),
  fingerprint: z.string().describe('SHA-256, as openssl prints it.'),
});

const uses = z
  .array(
    z.object({
      use: z.enum(['api', 'peer', 'participants', 'etcd', 'credentials', 'signing']),
      certificates: z.array(certificate).describe("The node's certificate, followed by its chain."),
      authorities: z.array(certificate).describe('The CAs that verify the other side.'),
      loadedAtMs: z.int().describe('By the clock of this node.'),
      problem: z
        .string()
        .nullable()
        .describe('Why the files on disk cannot be loaded. The certificates shown remain in use.'),
    }),
  )
  .describe('Plaintext listeners are omitted.');

export const CERTIFICATES_ENDPOINTS = {
  'GET /v1/certificates': {
    needs: 'status:read',
    summary: "Get this node's certificates and CAs. Works without a leader.",
    input: NO_INPUT,
    response: z.object({
      uses,
      warnings: z
        .array(z.string())
        .optional()
        .describe("Why this node's peer port is unprotected, if it is."),
    }),
  },
  'GET /v1/signing-keys': {
    needs: 'nothing',
    summary: "Get the public keys that verify this node's calls, as a JWKS. Needs no credentials.",
    input: NO_INPUT,
    response: z.object({
      keys: z
        .array(
          z.object({
            kty: z.literal('OKP'),
            crv: z.literal('Ed25519'),
            alg: z.literal('EdDSA'),
            use: z.literal('sig'),
            kid: z.string(),
            x: z.string(),
          }),
        )
        .describe('The one that signs comes first. Empty if calls are not signed, or with HS256.'),
    }),
  },
  'POST /v1/certificates/reload': {
    needs: 'cluster:operate',
    summary: "Reload this node's certificates, keys and CAs. Works without a leader.",
    input: z.strictObject({ reason: reason.optional() }),
    response: z.object({ uses }),
  },
} as const satisfies Endpoints;
