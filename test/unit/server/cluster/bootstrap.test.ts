import { describe, expect, it } from 'vitest';
import { CLUSTER_VERSION_MAX, CLUSTER_VERSION_MIN } from '../../../../src/raft/index.ts';
import { BootstrapRounds } from '../../../../src/server/cluster/bootstrap.ts';
import type { Probe } from '../../../../src/server/peer/index.ts';

function waiting(birthId: string, more: object = {}): Probe {
  return {
    kind: 'waiting',
    node: { birthId, clusterVersionMax: CLUSTER_VERSION_MAX, expect: 3, ...more },
  };
}

function world(birthId: string, seeds = ['nodes']) {
  const dns = new Map([['nodes', ['10.0.0.3', '10.0.0.1', '10.0.0.2', 'fd00::1']]]);
  const nodes = new Map([
    ['10.0.0.1', waiting('b')],
    ['10.0.0.2', waiting('a')],
    ['10.0.0.3', waiting('c')],
  ]);
  const rounds = new BootstrapRounds(
    {
      resolve: async (host) => dns.get(host) ?? [host],
      probe: async ({ host }) =>
        nodes.get(dns.get(host)?.[0] ?? host) ?? { kind: 'unreachable', reason: 'silence' },
    },
    seeds.map((host) => ({ host, port: 7 })),
    { birthId, clusterVersionMax: CLUSTER_VERSION_MAX, expect: 3 },
  );
  const second = () => rounds.next().then(() => rounds.next());
  return { dns, nodes, rounds, second };
}

describe('a cluster is founded', () => {
  it('from all addresses of a name, by the node with the lowest birth id alone', async () => {
    expect(await world('a').second()).toEqual({
      kind: 'found',
      version: CLUSTER_VERSION_MAX,
      voters: [
        { nodeId: 1, birthId: 'b', address: '10.0.0.1:7' },
        { nodeId: 2, birthId: 'a', address: '10.0.0.2:7' },
        { nodeId: 3, birthId: 'c', address: '10.0.0.3:7' },
      ],
    });
    for (const other of ['b', 'c', '0']) expect((await world(other).second()).kind).toBe('wait');
  });

  it('in the order of the seeds, and keeps the name of a single node', async () => {
    const { dns, second } = world('a', ['third', '10.0.0.1', '10.0.0.2']);
    dns.set('third', ['10.0.0.3']);
    expect(await second()).toMatchObject({
      voters: [{ birthId: 'c', address: 'third:7' }, {}, {}],
    });
  });

  it('with the highest cluster version that all of its nodes know', async () => {
    const { nodes, second } = world('a');
    nodes.set('10.0.0.3', waiting('c', { clusterVersionMax: CLUSTER_VERSION_MAX + 1 }));
    expect(await second()).toMatchObject({ version: CLUSTER_VERSION_MAX });
    nodes.set('10.0.0.1', waiting('b', { clusterVersionMax: CLUSTER_VERSION_MIN }));
    expect(await second()).toMatchObject({ version: CLUSTER_VERSION_MIN });
    nodes.set('10.0.0.1', waiting('b', { clusterVersionMax: CLUSTER_VERSION_MIN - 1 }));
    expect((await second()).kind).toBe('wait');
  });

  it('BT2: only after two rounds with the same answers', async () => {
    const { nodes, rounds } = world('a');
    expect((await rounds.next()).kind).toBe('wait');
    nodes.set('10.0.0.3', waiting('d'));
    expect((await rounds.next()).kind).toBe('wait');
    expect((await rounds.next()).kind).toBe('found');
  });
});

describe('no cluster is founded', () => {
  it.each<[string, Probe]>([
    ['does not answer', { kind: 'unreachable', reason: 'silence' }],
    ['is 3 here, and 5', waiting('c', { expect: 5 })],
    ['lead to the same node', waiting('b')],
  ])('BT1: by a majority of empty nodes, and they say why: %s', async (text, third) => {
    const { nodes, second } = world('a');
    nodes.set('10.0.0.3', third);
    expect(await second()).toEqual({
      kind: 'wait',
      reason: expect.stringContaining(text) as string,
    });
  });

  it.each([2, 3, 4])(
    'BT3: if one of %i seeds has a cluster, even behind a silent one',
    async (count) => {
      const { dns, nodes, rounds } = world('a');
      nodes.delete('10.0.0.1');
      nodes.set(`10.0.0.${count}`, { kind: 'formatted' });
      dns.set(
        'nodes',
        [1, 2, 3, 4].slice(0, count).map((last) => `10.0.0.${last}`),
      );
      expect(await rounds.next()).toEqual({
        kind: 'exists',
        reason: expect.stringContaining(`10.0.0.${count}:7 belongs to a cluster already`) as string,
      });
    },
  );

  it.each([2, 4])('BT1: while the name stands for %i nodes', async (count) => {
    const { dns, nodes, second } = world('a');
    nodes.set('10.0.0.4', waiting('d'));
    dns.set('nodes', [...nodes.keys()].slice(0, count));
    expect((await second()).kind).toBe('wait');
  });
});
