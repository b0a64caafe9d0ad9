import { describe, expect, it } from 'vitest';
import type { Configuration } from '../../../../src/raft/index.ts';
import { PeerTable } from '../../../../src/server/peer/peer-table.ts';

const member = (nodeId: number) => ({ nodeId, birthId: `b${nodeId}`, address: `host${nodeId}:1` });
const initialConfig = { voters: [1, 2, 3].map(member) };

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

function peerTableOf(
  committed: Configuration,
  current = committed,
  overrides = new Map<number, string>(),
) {
  const peerTable = new PeerTable(1, {
    initialConfig,
    fallbacks: new Map([[2, 'setting:1']]),
    overrides,
  });
  peerTable.follow({ committed, current });
  const { origin } = peerTable;
  return {
    peerTable,
    hello: (id: number, more: object = {}) => ({
      ...member(id),
      clusterId: 'c',
      bootId: 1,
      clusterVersionMax: 2,
      origin,
      ...more,
    }),
    contact: (id: number) => peerTable.contacts().find(({ nodeId }) => nodeId === id),
  };
}

describe('a node that waits', () => {
  it('is told who it is only when the configuration that adds it is committed', () => {
    const grown = { ...of([1, 4]), voters: [1], learners: [4] };
    expect(peerTableOf(of([1]), grown).contact(4)).toMatchObject({ initialConfig: undefined });
    expect(peerTableOf(grown).contact(4)).toMatchObject({ initialConfig });
  });

  it('is not told so again once it has got a vote by catching up', () => {
    const { contact } = peerTableOf(of([1, 2, 4]));
    expect([contact(2)?.initialConfig, contact(4)?.initialConfig]).toEqual([
      initialConfig,
      undefined,
    ]);
  });
});

describe('a node that connects', () => {
  it('must have the birth id of the committed configuration', () => {
    const { peerTable, hello } = peerTableOf(of([1, 2, 3]));
    expect(peerTable.birthIdFor(hello(3, { birthId: 'wiped' }))).toBe('b3');
  });

  it('is believed if it is newer than that, also against an entry that is not committed', () => {
    const { peerTable, hello, contact } = peerTableOf(of([1, 2, 3]), of([1, 2, 3, 4]));
    const real = hello(4, { birthId: 'real' });
    expect(peerTable.birthIdFor(real)).toBe('real');
    peerTable.recordHello(real);
    expect(contact(4)?.birthId).toBe('real');
    expect(peerTable.birthIdFor(hello(4, { birthId: 'third' }))).toBe('real');
  });

  it('is neither believed nor called removed if its cluster had other founders', () => {
    const { peerTable, hello } = peerTableOf(of([1, 3]));
    expect(peerTable.birthIdFor(hello(4, { origin: 1 }))).toBeUndefined();
    expect(peerTable.exclusionOf(hello(2, { origin: 1 }))).toBeUndefined();
  });

  it('is told of its removal, and forgotten, only when that is committed', () => {
    const { peerTable, hello, contact } = peerTableOf(of([1, 2, 3]), of([1, 3]));
    expect(contact(2)).toBeDefined();
    expect(peerTable.exclusionOf(hello(2))).toBeUndefined();
    peerTable.recordHello(hello(2));
    peerTable.follow({ committed: of([1, 3]), current: of([1, 3]) });
    expect(peerTable.exclusionOf(hello(2))?.code).toBe('removed');
    expect(contact(2)).toBeUndefined();
  });

  it('is too old only when the higher cluster version is committed', () => {
    const { peerTable, hello } = peerTableOf(of([1, 2], 1), of([1, 2]));
    const old = hello(2, { clusterVersionMax: 1 });
    expect(peerTable.exclusionOf(old)).toBeUndefined();
    expect(peerTableOf(of([1, 2])).peerTable.exclusionOf(old)?.message).toContain('upgrade it');
  });

  it('is one of at most 32 that the configuration does not know', () => {
    const { peerTable, hello } = peerTableOf(of([1]));
    for (let id = 2; id < 100; id += 1) {
      if (peerTable.birthIdFor(hello(id)) !== undefined) peerTable.recordHello(hello(id));
    }
    expect(peerTable.contacts()).toHaveLength(32);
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
    const { peerTable, hello, contact } = peerTableOf(of([1, 2]), of([1, 2]), new Map(overrides));
    peerTable.recordHello(hello(2, { address: 'moved:1' }));
    expect(contact(2)?.addresses.map(({ host }) => host)).toEqual(hosts);
  });

  it('where the settings say, while the configuration has no addresses', () => {
    const { contact } = peerTableOf({ ...of([2], 1), members: [{ nodeId: 2, birthId: 'b2' }] });
    expect(contact(2)?.addresses).toEqual([{ host: 'setting', port: 1 }]);
  });
});
