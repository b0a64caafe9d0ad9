// Managed membership: the operator declares the addresses of the voters, and the cluster converges
// to them. On any node, this reports the declaration, the changes still pending, and whether the
// node should take clients. On the leader, it runs the reconciler while a declaration exists.

import type { Cancel } from '../../base/ports.ts';
import { type Configuration, highestId, membersOf } from '../../raft/index.ts';
import { DECLARATION, type Declaration, declarationOf, declareMembers } from '../admin/index.ts';
import { CLUSTER_ACTOR } from '../commands/index.ts';
import type { Identity } from '../log/index.ts';
import type { Admin, PeerRpc } from '../operations/index.ts';
import { differencesOf, type PendingAddress, validateAddressList } from './declared.ts';
import type { MembersConsensus } from './leader-steps.ts';
import { type PlanReport, Reconciler, type ReconcilerDeps } from './reconciler.ts';

/** The operators of a cluster that was bootstrapped below this cluster version change its members by hand. */
const MANAGEMENT_VERSION = 7;

export interface ManagementDeps extends Omit<ReconcilerDeps, 'nodeId' | 'declaration' | 'admin'> {
  readonly identity: Identity;
  readonly raft: MembersConsensus;
  readonly admin: Pick<Admin, 'state' | 'propose' | 'watch'>;
  readonly rpc: PeerRpc;
  /** The setting `cluster.manage`. */
  readonly declaresInitialMembers: boolean;
}

/** Managed membership: makes the voters converge to the addresses that the operator declared. */
export class Management {
  readonly #deps: ManagementDeps;
  #reconciler: Reconciler | undefined;
  #cancelRetry: Cancel | undefined;

  constructor(deps: ManagementDeps) {
    this.#deps = deps;
    deps.rpc.handle('plan', () => this.#reconciler?.report);
  }

  /** The declaration in this node's applied state. */
  get declaration(): Declaration {
    return declarationOf(this.#deps.admin.state, this.#deps.identity.clusterId);
  }

  /**
   * Calls `listener` now, and whenever the standby state may have changed. A learner of a managed
   * cluster is on standby: it is about to be removed or promoted. If it counted as a ready pod, a
   * Kubernetes drain could evict one voter too many.
   */
  watchStandby(listener: (isStandby: boolean) => void): void {
    const { admin, raft, identity } = this.#deps;
    const notify = (): void => {
      const isVoter = raft.members.view().committed.voters.includes(identity.nodeId);
      listener(!isVoter && this.declaration.addresses.length > 0);
    };
    admin.watch(DECLARATION, notify);
    raft.members.onView(notify);
  }

  /**
   * How `configuration` differs from the declaration. If the leader responds, this includes its
   * reasons, and the voters that it cannot reach.
   */
  async pending(
    { addresses, generation }: Declaration,
    configuration: Configuration,
  ): Promise<readonly PendingAddress[]> {
    const { raft, rpc, electionTimeoutMs } = this.#deps;
    const { leaderId } = raft.leadership();
    if (addresses.length === 0) return [];
    const report = (leaderId && (await rpc.call(leaderId, { kind: 'plan' }, electionTimeoutMs))) as
      | PlanReport
      | undefined;
    const planned = report?.generation === generation ? report.pending : [];
    const isPlanned = ({ address, isDeclared }: PendingAddress): boolean =>
      planned.some((item) => item.address === address && item.isDeclared === isDeclared);
    return [
      ...planned,
      ...differencesOf(addresses, configuration).filter((item) => !isPlanned(item)),
    ];
  }

  /** Starts the leader task. */
  start(): { stop(): void } {
    const { admin, identity } = this.#deps;
    const unwatch = admin.watch(DECLARATION, () => {
      if (this.declaration.addresses.length === 0) this.#stopReconciler();
      else {
        const declaration = (): Declaration => this.declaration;
        this.#reconciler ??= new Reconciler({
          ...this.#deps,
          nodeId: identity.nodeId,
          declaration,
        });
      }
    });
    this.#declareInitialMembers();
    return {
      stop: () => {
        unwatch();
        this.#cancelRetry?.();
        this.#stopReconciler();
      },
    };
  }

  #stopReconciler(): void {
    this.#reconciler?.stop();
    this.#reconciler = undefined;
  }

  /** Only for a cluster bootstrapped at `MANAGEMENT_VERSION` or later, and unchanged since. */
  #declareInitialMembers(): void {
    const { admin, raft, clock, identity, declaresInitialMembers, electionTimeoutMs } = this.#deps;
    if (!declaresInitialMembers || (identity.version ?? 1) < MANAGEMENT_VERSION) return;
    const { committed } = raft.members.view();
    const addresses = membersOf(committed).map(({ address = '' }) => address);
    const isUnchanged =
      committed.voters.length === identity.voters.length &&
      identity.voters.some(({ nodeId }) => nodeId === highestId(committed));
    if (this.declaration.generation > 0 || !isUnchanged) return;
    if (validateAddressList(addresses) !== undefined) return;
    const input = { clusterId: identity.clusterId, addresses, generation: 0 };
    void admin.propose(declareMembers, input, { actor: CLUSTER_ACTOR });
    this.#cancelRetry = clock.after(electionTimeoutMs, () => this.#declareInitialMembers());
  }
}
