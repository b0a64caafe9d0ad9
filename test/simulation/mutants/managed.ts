// Mutants in the leader's management of declared members.

import type { Mutant } from './types.ts';

export const MANAGED_MUTANTS: readonly Mutant[] = [
  {
    name: 'removeSilentMember',
    level: 'managed',
    what: 'a declared member that is only unreachable is removed (plan.ts ML1)',
    knownSeed: 21,
    edits: [
      {
        file: 'engine/members/plan.ts',
        replace: "  if (found?.kind !== 'empty') {",
        by: "  if (found?.kind !== 'empty') { if (current && context.viewOf(current.nodeId).stateMs > 3_000) return { reason: '', step: { action: 'member.remove', request: { kind: 'remove', id: current.nodeId, acceptsNoTolerance: false } } };",
      },
    ],
  },
  {
    name: 'replaceAtOnce',
    level: 'managed',
    what: 'an empty node replaces a member that was heard a moment ago',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/members/plan.ts',
        replace: 'viewOf(id).stateMs) < timing.replaceAfterMs)',
        by: 'viewOf(id).stateMs) < 0)',
      },
    ],
  },
  {
    name: 'removeBeforeSuccessor',
    level: 'managed',
    what: 'a voter that has lost its data is removed before its successor has caught up (plan.ts ML2)',
    knownSeed: 7,
    edits: [
      {
        file: 'engine/members/plan.ts',
        replace: 'MembershipRequest = configuration.voters.includes(id)',
        by: 'MembershipRequest = id < 0',
      },
    ],
  },
  {
    name: 'shrinkBelowList',
    level: 'managed',
    what: 'dead members that are not declared are removed before their successors vote (plan.ts ML3)',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/members/plan.ts',
        replace: 'voters.length <= slots.length || isAwaited',
        by: 'isAwaited',
      },
    ],
  },
  {
    name: 'removeForMistypedAddress',
    level: 'managed',
    what: 'a healthy voter leaves although a declared address has no voter',
    knownSeed: 4,
    edits: [
      {
        file: 'engine/members/plan.ts',
        replace: 'voters.length <= slots.length || isAwaited',
        by: 'voters.length <= slots.length',
      },
    ],
  },
  {
    name: 'lowerTolerance',
    level: 'managed',
    what: 'a list is shortened although a member that stays is down (plan.ts ML4)',
    knownSeed: 20,
    edits: [
      {
        file: 'engine/members/plan.ts',
        replace: 'toleranceOf(staying, isHealthy) >= needed',
        by: 'toleranceOf(staying, isHealthy) >= 0',
      },
      {
        file: 'engine/members/plan.ts',
        replace: 'request: { kind, id, acceptsNoTolerance: false }',
        by: 'request: { kind, id, acceptsNoTolerance: true }',
      },
    ],
  },
  {
    name: 'promoteAtOnce',
    level: 'managed',
    what: 'a learner is promoted the moment that it has caught up (plan.ts ML5)',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/members/plan.ts',
        replace: 'stateMs < timing.promoteAfterMs',
        by: 'stateMs < 0',
      },
    ],
  },
  {
    name: 'replaceAgainAndAgain',
    level: 'managed',
    what: 'a machine that keeps losing its disk is replaced without a pause (plan.ts ML6)',
    knownSeed: 80,
    edits: [
      {
        file: 'engine/members/plan.ts',
        replace: 'if (remainingMs > 0) {',
        by: 'if (remainingMs > 1e9) {',
      },
    ],
  },
  {
    name: 'removeWithoutDraining',
    level: 'managed',
    what: 'a demoted member is removed at once (plan.ts ML7)',
    knownSeed: 3,
    edits: [
      {
        file: 'engine/members/plan.ts',
        replace: 'roleMs < timing.removeAfterMs',
        by: 'roleMs < 0',
      },
    ],
  },
  {
    name: 'stepByOldList',
    level: 'managed',
    what: 'a step goes on although another list was declared meanwhile (reconciler.ts RC1)',
    knownSeed: 20,
    edits: [
      {
        file: 'engine/members/reconciler.ts',
        replace: 'this.#deps.declaration().generation === generation',
        by: 'generation > 0',
      },
    ],
  },
  {
    name: 'stepWithoutAudit',
    level: 'managed',
    what: 'a demotion is not audited (reconciler.ts RC2)',
    knownSeed: 4,
    edits: [
      {
        file: 'engine/members/reconciler.ts',
        replace: 'if (!attempt.isRecorded) {',
        by: "if (!attempt.isRecorded && action !== 'member.demote') {",
      },
    ],
  },
];
