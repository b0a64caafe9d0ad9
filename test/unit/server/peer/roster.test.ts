import { describe, expect, it } from 'vitest';
import type { Configuration } from '../../../../src/raft/index.ts';
import { Roster } from '../../../../src/server/peer/roster.ts';

const member = (nodeId: number) => ({ nodeId, birthId: `b${nodeId}`, address: `host${nodeId}:1` });
const founding = { voters: [1, 2, 3].map(member) };

function of(voters: readonly number[], version = 2): Configuration {
  return {
    voters,
    outgoing: [],
    learners: [],
    learnersNext: [],
    members: voters.map(member),
    version,
  };
}

function rosterOf(
  committed: Configuration,
  current = committed,
  overrides = new Map<number, string>(),
) {
  const roster = new Roster(1, { founding, fallbacks: new Map([[2, 'setting:1']]), overrides });
  roster.follow({ committed, current });
  const { origin } = roster;
  return {
    roster,
    hello: (id: number, more: object = {}) => ({
      ...member(id),
      clusterId: 'c',
      bootId: 1,
      clusterVersionMax: 2,
      origin,
      ...more,
    }),
    contact: (id: number) => roster.contacts().find(({ nodeId }) => nodeId === id),
  };
}

describe('a node that waits', () => {
  it('is told who it is only when the configuration that adds it is committed', () => {
    const grown = { ...of([1, 4]), voters: [1], learners: [4] };
    expect(rosterOf(of([1]), grown).contact(4)).toMatchObject({ founding: undefined });
    expect(rosterOf(grown).contact(4)).toMatchObject({ founding });
  });

  it('is not told so again once it has got a vote by catching up', () => {
    const { contact } = rosterOf(of([1, 2, 4]));
    expect([contact(2)?.founding, contact(4)?.founding]).toEqual([founding, undefined]);
  });
});

describe('a node that connects', () => {
  it('must have the birth id of the committed configuration', () => {
    const { roster, hello } = rosterOf(of([1, 2, 3]));
    expect(roster.birthIdFor(hello(3, { birthId: 'wiped' }))).toBe('b3');
  });

  it('is believed if it is newer than that, also against an entry that is not committed', () => {
    const { roster, hello, contact } = rosterOf(of([1, 2, 3]), of([1, 2, 3, 4]));
    const real = hello(4, { birthId: 'real' });
    expect(roster.birthIdFor(real)).toBe('real');
    roster.recordHello(real);
    expect(contact(4)?.birthId).toBe('real');
    expect(roster.birthIdFor(hello(4, { birthId: 'third' }))).toBe('real');
  });

  it('is neither believed nor called removed if its cluster had other founders', () => {
    const { roster, hello } = rosterOf(of([1, 3]));
    expect(roster.birthIdFor(hello(4, { origin: 1 }))).toBeUndefined();
    expect(roster.exclusionOf(hello(2, { origin: 1 }))).toBeUndefined();
  });

  it('is told of its removal, and forgotten, only when that is committed', () => {
    const { roster, hello, contact } = rosterOf(of([1, 2, 3]), of([1, 3]));
    expect(contact(2)).toBeDefined();
    expect(roster.exclusionOf(hello(2))).toBeUndefined();
    roster.recordHello(hello(2));
    roster.follow({ committed: of([1, 3]), current: of([1, 3]) });
    expect(roster.exclusionOf(hello(2))?.code).toBe('removed');
    expect(contact(2)).toBeUndefined();
  });

  it('is too old only when the higher cluster version is committed', () => {
    const { roster, hello } = rosterOf(of([1, 2], 1), of([1, 2]));
    const old = hello(2, { clusterVersionMax: 1 });
    expect(roster.exclusionOf(old)).toBeUndefined();
    expect(rosterOf(of([1, 2])).roster.exclusionOf(old)?.message).toContain('upgrade it');
  });

  it('is one of at most 32 that the configuration does not know', () => {
    const { roster, hello } = rosterOf(of([1]));
    for (let id = 2; id < 100; id += 1) {
      if (roster.birthIdFor(hello(id)) !== undefined) roster.recordHello(hello(id));
    }
    expect(roster.contacts()).toHaveLength(32);
  });
});

describe('a member is looked for', () => {
  it.each([
    [
      'where the configuration says, where it says itself, and by the settings',
      [],
      ['host2', 'moved', 'setting'],
    ],
    ['only where an override says', [[2, 'proxy:1']], ['proxy']],
  ] as const)('%s', (_where, overrides, hosts) => {
    const { roster, hello, contact } = rosterOf(of([1, 2]), of([1, 2]), new Map(overrides));
    roster.recordHello(hello(2, { address: 'moved:1' }));
    expect(contact(2)?.addresses.map(({ host }) => host)).toEqual(hosts);
  });

  it('where the settings say, while the configuration has no addresses', () => {
    const { contact } = rosterOf({ ...of([2], 1), members: [{ nodeId: 2, birthId: 'b2' }] });
    expect(contact(2)?.addresses).toEqual([{ host: 'setting', port: 1 }]);
  });
});
