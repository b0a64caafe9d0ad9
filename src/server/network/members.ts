// The addresses and ports of the cluster's members. The peer handshake exchanges them, and the
// egress policy blocks service calls to them.

import type { HostPort } from '../../base/addresses.ts';

/** Where a node listens, so that no peer calls it as a service. Version 0.5 does not send this. */
export interface Listeners {
  /** The IP addresses of the node's machine. */
  readonly hosts: readonly string[];
  readonly httpPort: number;
  readonly grpcPort: number;
  readonly peerPort: number;
}

/** Everything that is known about a member's addresses. */
export interface MemberAddresses {
  /** The addresses of the member's peer port. */
  readonly addresses: readonly HostPort[];
  readonly listeners: Listeners | undefined;
}
