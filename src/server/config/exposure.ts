// Warnings about settings that leave the peer port unprotected. A node logs them at startup, and
// `assent check` shows them.

import { isLoopback } from './checks.ts';
import type { Config } from './schema.ts';

export function exposureWarnings({ cluster, listen, peerTls }: Config): readonly string[] {
  const warnings: string[] = [];
  const hasTls = peerTls.certificatesFile !== '';
  if (cluster.secret !== '' && !cluster.requireSecret) {
    warnings.push('cluster.requireSecret is false, so nodes without cluster.secret are accepted');
  }
  if (isLoopback(listen.peerHost)) return warnings;
  if (hasTls && !peerTls.requireBinding) {
    warnings.push(
      'peerTls.requireBinding is false, so a certificate that is not bound to a node can impersonate others',
    );
  }
  return warnings;
}
