// The addresses and ports of the cluster's members. `peer` learns them, and `egress` blocks them.

import type { HostPort } from '../../base/addresses.ts';

/** Where a node listens, so that no peer calls it as a service. Unknown to version 0.5. */
export interface Listeners {
  /** The addresses of its machine. */
  readonly hosts: readonly string[];
  readonly httpPort: number;
  readonly grpcPort: number;
  readonly peerPort: number;
}

/** All that is known of where a member is. */
export interface Whereabouts {
  /** Of its peer port. */
  readonly addresses: readonly HostPort[];
  readonly listeners: Listeners | undefined;
}
