// Decides what must happen before Helm may change the pods. Pure.
//
// Invariants
//   - No pod is scaled away while it may be a member.
//   - A rollout starts only if the cluster survives the restart of the first pod that it stops.
//   - The declared list changes only when nothing stands in the way of the upgrade.

/** From the values that are about to be applied. */
export interface DesiredState {
  /** The peer address of each possible pod, by ordinal. */
  readonly addresses: readonly string[];
  readonly replicas: number;
  readonly manage: boolean | 'auto';
  readonly guardsRollout: boolean;
  readonly guardsScaleDown: boolean;
}

interface Member {
  readonly address?: string;
  readonly role: string;
  readonly state: string;
}

export interface Cluster {
  readonly tolerance: number;
  readonly members: readonly Member[];
  /** Empty: it is not managed. */
  readonly declared: readonly string[];
}

type Pods = readonly { readonly ordinal: number; readonly isReady: boolean }[];

export type Step =
  | { readonly kind: 'proceed' | 'declare' | 'unmanage' }
  | { readonly kind: 'wait' | 'refuse'; readonly reason: string };

const FORCE_ROLLOUT = 'If this upgrade is the repair, set unsafeUpgrade';
const FORCE_SCALE_DOWN = 'If `assent member list` does not have it, set unsafeScaleDown';

export function nextStep(desired: DesiredState, pods: Pods, cluster: Cluster): Step {
  const isManaged = cluster.declared.length > 0;
  const manages = desired.manage === 'auto' ? isManaged : desired.manage;
  if (isManaged && !manages) return { kind: 'unmanage' };
  const staying = desired.addresses.slice(0, desired.replicas);
  const mustDeclare = manages && staying.toSorted().join() !== cluster.declared.toSorted().join();
  const { unhealthy, tolerance } = healthOf(desired, pods, cluster);
  const leaving = cluster.members.find(
    ({ address = '' }) => desired.addresses.indexOf(address) >= desired.replicas,
  );
  if (leaving !== undefined && desired.guardsScaleDown) {
    const isMember = `${leaving.address ?? ''} is still a member`;
    if (!manages) {
      const reason = `${isMember}: run \`assent member remove\` first, or set membership.manage`;
      return { kind: 'refuse', reason };
    }
    if (!mustDeclare) return { kind: 'wait', reason: isMember };
    const needed = unhealthy.filter(({ address = '' }) => staying.includes(address));
    if (needed.length === 0) return { kind: 'declare' };
    return { kind: 'wait', reason: `the members that stay must be healthy: ${statesOf(needed)}` };
  }
  // A rollout begins with the last pod, and waits for it. So a broken release can be rolled back.
  const isOnlyLastDown =
    unhealthy.length > 0 &&
    unhealthy.every(({ address }) => address === staying.at(-1)) &&
    !pods.some(({ ordinal, isReady }) => isReady && ordinal === desired.replicas - 1);
  if (desired.guardsRollout && tolerance < 1 && !isOnlyLastDown) {
    const why = statesOf(unhealthy) || 'it has too few voters';
    const reason = `the cluster would not survive a restart: ${why}. ${FORCE_ROLLOUT}`;
    return { kind: 'wait', reason };
  }
  return { kind: mustDeclare ? 'declare' : 'proceed' };
}

/** For a cluster that cannot be asked: it is new, down or in maintenance, or wants other credentials. */
export function blindStep(desired: DesiredState, pods: Pods, problem: string): Step {
  const last = pods.at(-1)?.ordinal ?? -1;
  if (last >= desired.replicas && desired.guardsScaleDown) {
    const pod = desired.addresses[last] ?? '';
    return { kind: 'wait', reason: `${pod} may be a member (${problem}). ${FORCE_SCALE_DOWN}` };
  }
  const ready = pods.filter(({ isReady }) => isReady).length;
  // Without a ready pod, an upgrade can stop nothing, and is likely to be the repair.
  if (!desired.guardsRollout || ready === 0) return { kind: 'proceed' };
  if (ready >= desired.replicas && desired.manage === 'auto') return { kind: 'proceed' };
  return { kind: 'wait', reason: `${problem}. ${FORCE_ROLLOUT}` };
}

/** A terminating pod still serves for a while, but its member is as good as down. */
function healthOf({ addresses }: DesiredState, pods: Pods, { members, tolerance }: Cluster) {
  const works = ({ state }: Member): boolean => state === 'well';
  const unready = pods.filter(({ isReady }) => !isReady).map(({ ordinal }) => addresses[ordinal]);
  const doomed = members.filter((member) => works(member) && unready.includes(member.address));
  return {
    tolerance: tolerance - doomed.filter(({ role }) => role === 'voter').length,
    unhealthy: [
      ...members.filter((member) => !works(member)),
      ...doomed.map((member) => ({ ...member, state: 'not ready' })),
    ],
  };
}

function statesOf(members: readonly Member[]): string {
  return members.map(({ address = '', state }) => `${address} is ${state}`).join(', ');
}
