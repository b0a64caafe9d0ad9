// cluster.secret on whole nodes.

import { expect, it, onTestFinished } from 'vitest';
import { send } from '../../../unit/server/access/clients.ts';
import { type RealNode, startCluster } from '../../../unit/server/real-nodes.ts';

const OURS = { 'cluster.secret': 'a'.repeat(32) };

async function single(flags: Record<string, string>) {
  const cluster = await startCluster([1], flags);
  onTestFinished(() => cluster.close());
  return { cluster, node: cluster.nodes[0] as RealNode };
}

it('a node that waits is admitted only by the cluster that has its secret', async () => {
  const { cluster, node } = await single(OURS);
  const waiting = await cluster.startAnother({ ...OURS, 'cluster.join': 'true' });
  const admit = (by: RealNode) =>
    send(by, 'POST /v1/members', {}, { address: `127.0.0.1:${waiting.config.listen.peerPort}` });
  for (const flags of [{}, { 'cluster.secret': 'b'.repeat(32) }]) {
    const refused = await admit((await single(flags)).node);
    expect([refused.status, refused.text]).toEqual([
      422,
      expect.stringContaining('cluster.secret'),
    ]);
  }
  expect(JSON.parse((await admit(node)).text)).toMatchObject({ voters: [1, 2] });
});

it('a node tells `assent check` what is open', async () => {
  const { node } = await single({ ...OURS, 'cluster.requireSecret': 'false' });
  expect((await node.v1('GET /v1/certificates')).warnings).toEqual([
    expect.stringContaining('cluster.requireSecret'),
  ]);
});
