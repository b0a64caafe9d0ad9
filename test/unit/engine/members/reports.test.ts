// What the leader concludes from the members' reports. The simulator's level `health` has the effects.

import { expect, it } from 'vitest';
import { clockErrorsOf } from '../../../../src/engine/members/clocks.ts';
import { lacksDiskQuorum } from '../../../../src/engine/members/disk-quorum.ts';

/** A letter for each member: its disk is `l`ow or `o`k, or its report is missing. */
const reports = (disks: string) =>
  disks.split('').map((letter, at) => ({
    id: at + 1,
    disk: letter === '-' ? undefined : { freeBytes: 0, logBytes: 0, isLow: letter === 'l' },
  }));

it.each([
  ['ool', [1, 2, 3], [], false],
  ['oll', [1, 2, 3], [], true],
  ['ol-', [1, 2, 3], [], false],
  ['o--', [1, 2, 3], [], false],
  ['ooll', [1, 2, 3], [], false],
  ['ooll', [1, 2, 3, 4], [], true],
  ['oooll', [1, 2, 3], [3, 4, 5], true],
])(
  'DQ1: the disks %s, with the voters %j and the outgoing %j',
  (disks, voters, outgoing, lacks) => {
    expect(lacksDiskQuorum({ voters, outgoing }, reports(disks))).toBe(lacks);
  },
);

const sample = (offsetMs: number, errorMs = 1) => ({ offsetMs, errorMs });

it('finds the same wrong clock, whichever member polls', () => {
  const errors = [undefined, undefined, -5_000];
  expect(clockErrorsOf([sample(0), sample(10), sample(-5_000)])).toEqual(errors);
  expect(clockErrorsOf([sample(5_000), sample(5_010), sample(0)])).toEqual(errors);
});

it('takes neither a slow response nor one of two clocks for a wrong clock', () => {
  const none = [undefined, undefined, undefined];
  expect(clockErrorsOf([sample(0), sample(0), sample(900, 450)])).toEqual(none);
  expect(clockErrorsOf([sample(0), sample(5_000), undefined])).toEqual(none);
});
