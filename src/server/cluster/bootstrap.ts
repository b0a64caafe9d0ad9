// Bootstrap: empty nodes (without data) discover each other through `cluster.seeds`. One formats
// its directory, starts, and admits the others like any new member (peer/join-listener.ts).
//
// Invariants
//   BT1. A cluster is bootstrapped only if the seeds are exactly `cluster.expect` nodes, and all
//        are empty and expect as many. So nodes that have lost their data bootstrap nothing while a
//        seed has data, or is unreachable.
//   BT2. Only the node with the lowest birth id (the random id of its data directory) bootstraps
//        it, after two rounds of probes with the same results. Between the rounds all were empty at
//        the same moment, so none of them has served another cluster.
//   BT3. A node that has met a member of a cluster never bootstraps one, whatever becomes of that
//        member (joining.ts). Its clients would mistake the empty cluster for the one they know.

import { addressText, type HostPort } from '../../base/addresses.ts';
import type { Member } from '../../raft/index.ts';
import { CLUSTER_VERSION_MIN } from '../../raft/index.ts';
import type { JoiningNode, Probe } from '../peer/index.ts';

export interface BootstrapDeps {
  /** The IP addresses of a name, or none if it does not resolve at the moment. */
  readonly resolve: (host: string) => Promise<readonly string[]>;
  readonly probe: (address: HostPort) => Promise<Probe>;
}

/** The result of probing all seeds once. `found` is the verb: to found a cluster. */
export type Round =
  /** This node is to bootstrap the cluster, with these voters and this cluster version. */
  | { readonly kind: 'found'; readonly voters: readonly Member[]; readonly version: number }
  | { readonly kind: 'wait'; readonly reason: string }
  /** A seed belongs to a cluster (BT3). */
  | { readonly kind: 'exists'; readonly reason: string };

/** Bounds the probes, because a name may resolve to any number of addresses. */
const PROBES_MAX = 32;

/** Probes the seeds, once per `next`, to decide whether this node bootstraps a cluster. */
export class BootstrapRounds {
  readonly #deps: BootstrapDeps;
  readonly #seeds: readonly HostPort[];
  readonly #self: JoiningNode;
  #previous = '';

  constructor(deps: BootstrapDeps, seeds: readonly HostPort[], self: JoiningNode) {
    this.#deps = deps;
    this.#seeds = seeds;
    this.#self = self;
  }

  async next(): Promise<Round> {
    const round = await this.#probeSeeds();
    const previous = this.#previous;
    this.#previous = JSON.stringify(round);
    if (round.kind !== 'found' || previous === this.#previous) return round;
    return wait('all seeds have answered, and are asked once more');
  }

  async #probeSeeds(): Promise<Round> {
    const { expect } = this.#self;
    const addresses = (await Promise.all(this.#seeds.map((seed) => this.#expand(seed)))).flat();
    const results = await Promise.all(
      addresses.slice(0, PROBES_MAX).map(async (one) => ({
        address: addressText(one),
        ...(await this.#deps.probe(one)),
      })),
    );
    const member = results.find(({ kind }) => kind === 'formatted');
    if (member !== undefined) {
      const reason = `${member.address} belongs to a cluster already, which must admit this node`;
      return { kind: 'exists', reason };
    }
    if (addresses.length !== expect) {
      return wait(`cluster.expect is ${expect}, but cluster.seeds stands for ${addresses.length}`);
    }
    return this.#decide(results.filter((one) => one.kind !== 'formatted'));
  }

  #decide(
    results: readonly (Exclude<Probe, { kind: 'formatted' }> & { readonly address: string })[],
  ): Round {
    const { expect, birthId } = this.#self;
    const voters: Member[] = [];
    let version = this.#self.clusterVersionMax;
    for (const result of results) {
      const { address } = result;
      if (result.kind === 'unreachable')
        return wait(`${address} does not answer: ${result.reason}`);
      if (result.node.expect === 0) {
        return wait(`${address} may not bootstrap a cluster, and waits to be added to one`);
      }
      if (result.node.expect !== expect) {
        return wait(`cluster.expect is ${expect} here, and ${result.node.expect} at ${address}`);
      }
      if (result.node.clusterVersionMax < CLUSTER_VERSION_MIN)
        return wait(`${address} runs a release that cannot run beside this one`);
      voters.push({
        nodeId: voters.length + 1,
        birthId: result.node.birthId,
        address: result.node.address ?? address,
      });
      version = Math.min(version, result.node.clusterVersionMax);
    }
    const birthIds = [...new Set(voters.map((voter) => voter.birthId))].sort();
    if (birthIds.length < expect) return wait('two of cluster.seeds lead to the same node');
    if (new Set(voters.map(({ address }) => address)).size < expect) {
      return wait('two nodes have the same listen.advertisedAddress');
    }
    if (!birthIds.includes(birthId)) return wait('none of cluster.seeds leads to this node');
    if (birthIds[0] !== birthId)
      return wait('all seeds have answered, and another one bootstraps the cluster');
    return { kind: 'found', voters, version };
  }

  /**
   * Resolves a seed's host name to one address per node. A name with a single address is kept as a
   * name, so that the node may get another IP address later.
   */
  async #expand(seed: HostPort): Promise<readonly HostPort[]> {
    const all = [...new Set(await this.#deps.resolve(seed.host))].sort();
    // Prefer IPv4, so that a machine with both IPv4 and IPv6 addresses does not count twice.
    const version4 = all.filter((host) => !host.includes(':'));
    const hosts = version4.length > 0 ? version4 : all;
    return hosts.length <= 1 ? [seed] : hosts.map((host) => ({ host, port: seed.port }));
  }
}

function wait(reason: string): Round {
  return { kind: 'wait', reason };
}
