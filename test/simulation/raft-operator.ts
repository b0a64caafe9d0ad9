// The changes of members that a simulated operator asks for. It does not look at which nodes are up, so the
// core has to refuse many of them.

import type { Configuration, MembersChange } from '../../src/raft/index.ts';
import type { Prng } from './prng.ts';

/** Every node costs time, and draws faults away from the others. */
const NODES_MAX = 12;
const MEMBERS_MAX = 7;

export function drawChange(
  random: Prng,
  { voters, learners, members }: Configuration,
  votersMin: number,
): MembersChange {
  const highestId = Math.max(...members.map((member) => member.nodeId));
  const room = Math.min(NODES_MAX - highestId, MEMBERS_MAX - voters.length - learners.length);
  const length = Math.min(room, random.pick([0, 0, 0, 1, 1, 3]));
  const added = Array.from({ length }, (_, i) => highestId + 1 + i);
  const promote = [...learners, ...added].filter(() => random.chance(0.6));
  const leavingMax = Math.max(0, voters.length + promote.length - votersMin);
  const leaving = random
    .shuffle(voters)
    .slice(0, Math.min(leavingMax, random.pick([0, 1, 1, 2, 5])));
  // When no new node is left, nobody is removed any more, so that roles can change until the end.
  const remove = [...leaving, ...learners.filter((id) => !promote.includes(id))].filter(
    () => highestId < NODES_MAX && random.chance(0.5),
  );
  return {
    add: added.map((nodeId) => ({ nodeId, birthId: `birth${nodeId}` })),
    promote,
    demote: leaving.filter((id) => !remove.includes(id)),
    remove,
    catchUpMsMax: random.pick([300, 3_000]),
    acceptsNoTolerance: random.chance(0.7),
  };
}
