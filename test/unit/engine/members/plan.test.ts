// The planner's edges. The simulator's level `managed` runs it under faults.

import { expect, it } from 'vitest';
import { conflictOf } from '../../../../src/engine/members/declared.ts';
import { plan, timingFor } from '../../../../src/engine/members/plan.ts';

const LONG_MS = 60_000;
const range = (from: number, to: number) =>
  Array.from({ length: to - from + 1 }, (_, i) => from + i);
const at = (id: number) => `n${id}:1`;

interface Case {
  voters: number[];
  learners?: number[];
  declared: (number | string)[];
  down?: number[];
  /** By address: the birth id of the empty node there. */
  empty?: Record<string, string>;
  emptyMs?: number;
  stateMs?: number;
  addresses?: Record<number, string>;
  replacements?: { address: string; birthId: string; timeMs: number }[];
}

function planOf({ voters, learners = [], declared, down = [], empty = {}, ...more }: Case) {
  const members = [...voters, ...learners].map((nodeId) => ({
    nodeId,
    birthId: `b${nodeId}`,
    address: more.addresses?.[nodeId] ?? at(nodeId),
  }));
  return plan({
    configuration: { voters, learners, outgoing: [], learnersNext: [], members },
    declaration: {
      clusterId: 'c',
      generation: 1,
      addresses: declared.map((one) => (typeof one === 'number' ? at(one) : one)),
      replacements: more.replacements ?? [],
    },
    leaderId: voters.at(-1)!,
    nowMs: LONG_MS,
    timing: timingFor(1_000),
    viewOf: (id) => ({
      state: down.includes(id) ? 'unreachable' : 'well',
      stateMs: more.stateMs ?? LONG_MS,
      roleMs: LONG_MS,
    }),
    probeResultAt: (address) => {
      const birthId = empty[address];
      return birthId === undefined
        ? undefined
        : { kind: 'empty', birthId, clusterVersionMax: 7, forMs: more.emptyMs ?? LONG_MS };
    },
  });
}

const stepsOf = (given: Case) => planOf(given).flatMap(({ step }) => step?.request ?? []);

it('ML1: a declared member that is only unreachable stays, however long', () => {
  expect(planOf({ voters: [1, 2, 3], declared: [1, 2, 3], down: [1] })).toEqual([
    { address: 'n1:1', isDeclared: true, reason: 'node 1 is unreachable' },
  ]);
});

it('a member is replaced only when it has been silent, and the same empty node there, for 30 s', () => {
  const lost = { voters: [1, 2, 3], declared: [1, 2, 3], down: [1], empty: { 'n1:1': 'new' } };
  expect(stepsOf({ ...lost, emptyMs: 29_999 })).toEqual([]);
  expect(stepsOf({ ...lost, stateMs: 29_999 })).toEqual([]);
  expect(stepsOf({ ...lost, emptyMs: 30_000, stateMs: 30_000 })).toMatchObject([{ replaces: 1 }]);
});

it('a mistyped address removes no healthy voter, even from a list that is shorter', () => {
  expect(stepsOf({ voters: range(1, 5), declared: [1, 2, 'm3:1'] })).toEqual([]);
});

it('letter case and a final dot do not make another address', () => {
  expect(planOf({ voters: [1, 2, 3], declared: ['N1:1', 'n2.:1', 3] })).toEqual([]);
  expect(conflictOf({ kind: 'move', id: 1, address: 'N1.:1' }, ['n1:1'])).toBeUndefined();
});

it('the dead leave first, and the leader last', () => {
  expect(stepsOf({ voters: range(1, 7), declared: [1, 2, 3], down: [4] })).toMatchObject([
    { kind: 'remove', id: 4 },
    { kind: 'demote', id: 6 },
    { kind: 'demote', id: 5 },
    { kind: 'demote', id: 7 },
  ]);
});

it('ML4: five stay five while one of the three that are to stay is down', () => {
  expect(stepsOf({ voters: range(1, 5), declared: [1, 2, 3], down: [1] })).toEqual([]);
});

it('ML6: a replacement that has begun goes on, and another waits', () => {
  const lost = { voters: [1, 2, 3], declared: [1, 2, 3], down: [1] };
  const replacements = [{ address: 'n1:1', birthId: 'first', timeMs: 0 }];
  expect(stepsOf({ ...lost, replacements, empty: { 'n1:1': 'first' } })).toMatchObject([
    { kind: 'add', birthId: 'first', replaces: 1 },
  ]);
  expect(planOf({ ...lost, replacements, empty: { 'n1:1': 'second' } })).toEqual([
    { address: 'n1:1', isDeclared: true, reason: expect.stringContaining('in 59 min') as string },
  ]);
});

it('one empty node under two addresses is added once', () => {
  const empty = { 'n4:1': 'b4', 'alias:1': 'b4' };
  const declared = [1, 2, 3, 4, 'alias:1'];
  expect(stepsOf({ voters: [1, 2, 3], learners: [4], declared, down: [4], empty })).toEqual([]);
});

it('nine voters change by a swap, and sixteen members take no further learner', () => {
  const learners = range(10, 16);
  const steps = stepsOf({
    voters: range(1, 9),
    learners,
    declared: range(10, 18),
    empty: { 'n17:1': 'new' },
  });
  expect(steps).toMatchObject(learners.map((id) => ({ kind: 'add', id, replaces: 8 })));
});

it('the old voter at an address leaves when an operator has promoted its successor', () => {
  const addresses = { 4: 'n1:1' };
  expect(
    stepsOf({ voters: [1, 2, 3, 4], declared: [1, 2, 3], down: [1], addresses }),
  ).toMatchObject([{ kind: 'remove', id: 1 }]);
});
