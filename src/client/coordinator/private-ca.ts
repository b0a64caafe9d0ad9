// Lets a call to a service trust the CAs in SSL_CERT_FILE beside Node's own, as a node's call does.

import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { createSecureContext, rootCertificates } from 'node:tls';
import { certificatesInPem } from '../../shared/pem.ts';
import { serviceTrustOf } from '../../shared/service-trust.ts';

let loaded: { readonly path: string; readonly agent: Agent | undefined } | undefined;

/** Undefined: the file names no CA, so calls keep the application's agent. It is read once. */
export function privateCaAgent(): Agent | undefined {
  const path = process.env['SSL_CERT_FILE'] ?? '';
  if (loaded?.path !== path) loaded = { path, agent: agentTrusting(certificatesIn(path)) };
  return loaded.agent;
}

function agentTrusting(cas: readonly string[]): Agent | undefined {
  if (cas.length === 0) return undefined;
  // An explicit list of CAs replaces Node's, and also the extra ones.
  const extra = certificatesIn(process.env['NODE_EXTRA_CA_CERTS'] ?? '');
  const roots = [...new Set([...rootCertificates, ...extra, ...cas])];
  const secureContext = createSecureContext(serviceTrustOf(roots));
  return new Agent({ secureContext, keepAlive: true, timeout: 5_000 });
}

/** A file that cannot be used is ignored, as it may be meant for other programs. */
function certificatesIn(path: string): readonly string[] {
  try {
    return certificatesInPem(readFileSync(path)).blocks;
  } catch {
    return [];
  }
}
