// Stops a node whose clients an upgrade would lock out, until its operator has decided about them.

import { isLoopback } from './checks.ts';
import type { Config } from './schema.ts';

/** The first cluster version whose releases serve no other machine without credentials. */
const CLOSED_VERSION = 20;

interface Origin {
  /** The cluster's version when it was created. */
  readonly version?: number;
  readonly hasJoinedClosed?: true;
}

/**
 * Undefined: the node has never served other machines without credentials, or its settings say
 * which clients it serves.
 */
export function formerlyOpenProblem(
  { security, listen }: Config,
  { version = 1, hasJoinedClosed }: Origin,
): string | undefined {
  const wasReachable = !isLoopback(listen.host) || security.trustedProxies !== '';
  const wasOpen = version < CLOSED_VERSION && hasJoinedClosed !== true && wasReachable;
  if (!wasOpen || security.profile === 'strict' || security.trustedNetworks !== '')
    return undefined;
  const before = security.allowedAddresses || '0.0.0.0/0,::/0';
  return [
    'an earlier release has served other machines without credentials on this node, and this release would reject them. No data was changed. To serve the same clients, add this line to the settings, or better list only their networks:',
    `security.trustedNetworks: "${before}"`,
    'In YAML it goes below "security:", and its variable is ASSENT_SECURITY__TRUSTED_NETWORKS. If all clients on other machines have tokens, set it to "none". Remove it again before a rollback',
  ].join('\n');
}
