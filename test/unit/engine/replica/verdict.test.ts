import { expect, test } from 'vitest';
import { compareChecksums } from '../../../../src/engine/replica/verdict.ts';
import type { Configuration } from '../../../../src/raft/index.ts';

const LEADER_ID = 2;

/** One digit for the checksum of each node, or a dash if it is silent. */
function verdictOf(checksums: string, more: Partial<Configuration> = {}): string | number {
  const voters = Array.from(checksums, (_, at) => at + 1);
  const answers = voters
    .filter((id) => checksums[id - 1] !== '-')
    .map((id) => [id, { checksum: BigInt(checksums.charAt(id - 1)) }] as const);
  const configuration = {
    voters,
    outgoing: [],
    learners: [],
    learnersNext: [],
    members: [],
    ...more,
  };
  const verdict = compareChecksums(new Map(answers), configuration, LEADER_ID);
  return verdict.kind === 'wrong' ? verdict.nodeId : verdict.kind;
}

test.each([
  ['silence is no difference', '00-', 'equal'],
  ['VD1: a follower is wrong against the two others', '007', 3],
  ['VD1: the leader is wrong against the two others', '070', 2],
  ['VD1: of three different answers none is believed', '123', 'undecided'],
  ['VD1: a half is no majority', '0012', 'undecided'],
  ['VD2: a majority is enough, although a node is silent', '0007-', 4],
  ['VD2: also against the leader', '0700-', 2],
  ['VD1: one against one names nobody', '07-', 'undecided'],
  ['VD3: of two that are wrong, one is named', '00077', 4],
  ['VD3: a leader that is wrong goes first', '77000', 2],
])('%s', (_what, checksums, expected) => {
  expect(verdictOf(checksums)).toBe(expected);
});

test('learners do not count towards a majority, and can be wrong', () => {
  const members = { voters: [1, 2, 3], learners: [4, 5] };
  expect(verdictOf('00777', members)).toBe(3);
  expect(verdictOf('00007', members)).toBe(5);
});

test('nobody is named while the members change', () => {
  expect(verdictOf('007', { outgoing: [1, 3] })).toBe('undecided');
});

test('a learner that does not answer holds up no verdict', () => {
  expect(verdictOf('007', { learners: [4] })).toBe(3);
});
