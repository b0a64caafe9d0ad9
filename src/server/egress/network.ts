// What a node's own outgoing requests need: name resolution, the proxy, the CAs and the policy.

import type { Egress } from './egress.ts';

export type Network = Pick<
  Egress,
  'lookup' | 'services' | 'reading' | 'authorities' | 'secureContext' | 'guard' | 'refusal'
>;

/** Only for a URL that the node's own environment names, never for one that a request can choose. */
export function withoutPolicy(egress: Egress): Network {
  const { lookup, services, reading, authorities, secureContext } = egress;
  const open = { guard: (unguarded: Egress['lookup']) => unguarded, refusal: () => undefined };
  return { lookup, services, reading, authorities, secureContext, ...open };
}
