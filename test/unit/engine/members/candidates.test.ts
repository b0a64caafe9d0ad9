import { expect, it } from 'vitest';
import {
  type Candidate,
  candidatesOf,
  choose,
  type Voter,
} from '../../../../src/engine/members/candidates.ts';

const FIT: Voter = {
  id: 2,
  zone: 'east',
  preferredZone: 'east',
  bootId: 1,
  appliedIndex: 100,
  matchIndex: 100,
  clockOffsetMs: 500,
};

/** The choice at the last of these looks, which are 5 s apart. */
function choiceAfter(...looks: readonly (readonly Partial<Voter>[])[]) {
  let candidates: readonly Candidate[] = [];
  return looks
    .map((changes, at) => {
      const voters = changes.map((change) => ({ ...FIT, ...change }));
      const poll = {
        zone: 'east',
        voters,
        previousAppliedIndex: 100,
        nowMs: 5_000 * at,
        eligibleMsMin: 10_000,
      };
      candidates = candidatesOf(poll, candidates);
      return choose(poll, candidates);
    })
    .at(-1);
}

const UNSTEADY = { reason: 'node 2 must first stay healthy for 10 s' };

it('chooses the voter that has been fit for longest, once that is long enough (PZ2)', () => {
  expect(choiceAfter([{}], [{}])).toEqual(UNSTEADY);
  expect(choiceAfter([{ id: 3 }], [{}, { id: 3 }], [{}, { id: 3 }])).toEqual({ to: 3 });
});

it('counts anew after a restart that no look has seen (PZ2)', () => {
  expect(choiceAfter([{}], [{}], [{ bootId: 2 }])).toEqual(UNSTEADY);
});

it.each<[readonly Partial<Voter>[], string]>([
  [[], 'no voter of that zone responds'],
  [[{ zone: 'west' }], 'no voter of that zone responds'],
  [[{ preferredZone: 'west' }], 'node 2 has another cluster.preferredLeaderZone'],
  [[{ preferredZone: '' }], 'node 2 has another cluster.preferredLeaderZone'],
  [[{ matchIndex: 99 }], 'node 2 is behind'],
  [[{ clockOffsetMs: -501 }], 'node 2 has a clock that differs'],
  [
    [{ appliedIndex: 99 }, { id: 3, unfitness: 'is stopping' }],
    'node 2 is behind, and node 3 is stopping',
  ],
])('PZ3: passes over %j, and counts anew afterwards', (voters, reason) => {
  expect(choiceAfter([{}], [{}], voters)).toEqual({ reason });
  expect(choiceAfter([{}], [{}], voters, [{}], [{}])).toEqual(UNSTEADY);
});
