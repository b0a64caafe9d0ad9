// Collects a response from every member, for requests that one node fans out to the others.

import type { Cluster } from './cluster.ts';
import { Failure } from './failure.ts';

export interface MemberResponse {
  readonly nodeId: number;
  readonly problem: string | null;
}

/**
 * Sends `query` to one node, which fans it out. A member that this node cannot reach is then
 * queried directly, if it is among the CLI's endpoints. @throws Failure
 */
export async function fromAllMembers<T extends MemberResponse>(
  cluster: Cluster,
  nodeIds: number[] | undefined,
  query: (at: Cluster, nodeIds: number[] | undefined) => Promise<{ readonly nodes: readonly T[] }>,
): Promise<{ readonly nodes: readonly T[] }> {
  const { nodes } = await query(cluster, nodeIds);
  const missing = new Set(nodes.flatMap(({ nodeId, problem }) => (problem === null ? [] : nodeId)));
  if (missing.size === 0 || cluster.endpoints.length === 1) return { nodes };
  const direct = await cluster
    .each(async (node) => {
      const { nodeId } = await node.call('GET /v1/node', {});
      return missing.delete(nodeId) ? (await query(node, [nodeId])).nodes : [];
    })
    .catch((error: unknown) => {
      if (error instanceof Failure && error.exit !== 'interrupted') return [];
      throw error;
    });
  const directResponses = direct.flatMap(({ response }) => response ?? []);
  return {
    nodes: nodes.map(
      (member) => directResponses.find(({ nodeId }) => nodeId === member.nodeId) ?? member,
    ),
  };
}
