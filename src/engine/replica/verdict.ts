// Decides from the checksums of the nodes' states which node has diverged, and must rebuild its
// state from another node. Pure.
//
// Invariants
//   VD1. A node is wrong only if a majority of all voters agrees on another checksum. The leader
//       counts like any other.
//   VD2. A node that does not respond blocks no verdict. A node that responds is not rebuilding, so
//        the majority that agrees keeps the cluster available during the rebuild.
//   VD3. A verdict names only one node. If the leader is wrong it is named first, because the
//        others would rebuild from its state.

import { type Configuration, memberIds, type NodeId } from '../../raft/index.ts';

export type Checksums = ReadonlyMap<NodeId, { readonly checksum: bigint }>;

export type Verdict =
  | { readonly kind: 'equal' }
  | { readonly kind: 'wrong'; readonly nodeId: NodeId }
  | { readonly kind: 'undecided'; readonly reason: string };

export function compareChecksums(
  responses: Checksums,
  configuration: Configuration,
  leaderId: NodeId,
): Verdict {
  const { voters, outgoing } = configuration;
  const members = memberIds(configuration).filter((id) => responses.has(id));
  const checksumOf = (id: NodeId): bigint | undefined => responses.get(id)?.checksum;
  const checksums = members.map(checksumOf).filter((checksum) => checksum !== undefined);
  if (new Set(checksums).size <= 1) return { kind: 'equal' };
  if (outgoing.length > 0) return undecided('the members are changing');
  const agreed = checksums.find(
    (checksum) => 2 * voters.filter((id) => checksumOf(id) === checksum).length > voters.length,
  );
  if (agreed === undefined) return undecided('no majority of the voters agrees');
  const wrong = members.filter((id) => checksumOf(id) !== agreed);
  return { kind: 'wrong', nodeId: wrong.includes(leaderId) ? leaderId : Math.min(...wrong) };
}

function undecided(reason: string): Verdict {
  return { kind: 'undecided', reason };
}
