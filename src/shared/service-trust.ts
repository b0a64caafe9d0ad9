// The TLS options that verify a service, as opposed to a peer or a client of the cluster. Pure.

import type { SecureContextOptions } from 'node:tls';

/**
 * A configured CA is a trust anchor even if it is an intermediate, as in Go and curl. OpenSSL would
 * otherwise demand its root too. Without `ca`, Node's own roots apply.
 */
export function serviceTrustOf(
  ca: SecureContextOptions['ca'],
): Pick<SecureContextOptions, 'ca' | 'allowPartialTrustChain'> {
  return ca === undefined ? {} : { ca, allowPartialTrustChain: true };
}
