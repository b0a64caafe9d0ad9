// The API that shows and sets the declared members: the list of addresses at each of which the
// leader keeps one voter (docs/reference/members.md). `generation` is the version of that list.

import { addressText } from '../../base/addresses.ts';
import type { ResponseOf } from '../../contract/index.ts';
import { declareMembers } from '../../engine/admin/index.ts';
import { validateAddressList } from '../../engine/members/index.ts';
import { ApiError, type Call, type Handlers } from './call.ts';
import { peerAddress } from './cluster.ts';
import { leaderLoadOf } from './leader-load.ts';

type Membership = ResponseOf<'GET /v1/membership'>;

export const membershipHandlers = {
  'GET /v1/membership': (_input, call) => membershipOf(call),

  'POST /v1/membership': async ({ addresses: rawAddresses, generation, reason }, call) => {
    const addresses = rawAddresses.map((address) => addressText(peerAddress(address)));
    const problem = validateAddressList(addresses);
    if (problem !== undefined) throw new ApiError('BAD_REQUEST', problem);
    const { clusterId } = call.replica.identity;
    await call.propose(declareMembers, { clusterId, addresses, generation }, reason);
    return appliedMembership(call);
  },

  'DELETE /v1/membership': async ({ reason }, call) => {
    const { clusterId } = call.replica.identity;
    await call.propose(declareMembers, { clusterId, addresses: [] }, reason);
    return appliedMembership(call);
  },
} satisfies Partial<Handlers>;

async function membershipOf(call: Call): Promise<Membership> {
  await call.read(() => undefined);
  const [membership, leaderLoad] = await Promise.all([
    appliedMembership(call),
    leaderLoadOf(call.replica),
  ]);
  return { ...membership, leaderLoad };
}

async function appliedMembership({ replica }: Call): Promise<Membership> {
  const { management, raft, quarantine } = replica;
  const { declaration } = management;
  const { generation, addresses } = declaration;
  const found = await management.pending(declaration, raft.members.view().committed);
  const pending = quarantine.isActive
    ? found.map((one) => ({ ...one, reason: `${one.reason}, and the cluster is in quarantine` }))
    : found;
  const managed = addresses.length > 0;
  return { managed, generation, addresses, settled: pending.length === 0, pending };
}
