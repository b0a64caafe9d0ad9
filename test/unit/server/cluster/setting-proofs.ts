// For settings.adapter.test.ts: the settings by which real nodes form a cluster and find each other.

import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { freePort, freePorts } from '../../../support/free-ports.ts';
import { newSeedDirectory } from '../../../support/seed-directory.ts';
import { type RealCluster, startCluster, until } from '../real-nodes.ts';

async function withCluster(
  ids: readonly number[],
  use: (cluster: RealCluster) => Promise<void>,
): Promise<void> {
  const cluster = await startCluster(ids);
  await use(cluster).finally(cluster.close);
}

export function waitsOnlyWith(path: string): Promise<void> {
  return withCluster([], async ({ startAnother }) => {
    await expect(startAnother({})).rejects.toThrow('is not formatted');
    const { get } = await startAnother({ [path]: 'true' });
    expect(JSON.parse((await get('/v1/node')).text)).toMatchObject({ phase: 'waiting' });
  });
}

export function foundsFromSeeds(): Promise<void> {
  return withCluster([], async ({ startAnother, nodes }) => {
    const ports = await freePorts(2);
    const seeds = {
      'cluster.expect': '2',
      'cluster.seeds': ports.map((port) => `127.0.0.1:${port}`).join(),
    };
    for (const port of ports)
      await startAnother({ ...seeds, ...newSeedDirectory(), 'listen.peerPort': String(port) });
    await until(async () => (await nodes[0]?.metric('assent_peer_connected{peer="2"}')) === 1);
    expect(nodes.map(({ id }) => id)).toEqual([1, 2]);
  });
}

export function bootstrapsOnce(path: string): Promise<void> {
  return withCluster([], async ({ startAnother, nodes }) => {
    const ports = await freePorts(2);
    const folder = mkdtempSync(join(tmpdir(), 'assent-bootstrap-'));
    const startBoth = async () => {
      const seeds = ports.map((port) => `127.0.0.1:${port}`).join();
      for (const port of ports) {
        const own = { 'listen.peerPort': String(port), [path]: join(folder, String(port)) };
        await startAnother({ 'cluster.expect': '2', 'cluster.seeds': seeds, ...own });
      }
    };
    for (const port of ports) writeFileSync(join(folder, String(port)), '');
    await startBoth();
    await until(async () => (await nodes[0]?.metric('assent_peer_connected{peer="2"}')) === 1);
    expect(readdirSync(folder)).toEqual([]);
    await Promise.all(nodes.map(({ node }) => node.stop()));
    // One permit is not enough.
    writeFileSync(join(folder, String(ports[0])), '');
    await startBoth();
    const says = (at: number, words: string) =>
      until(async () => (await nodes[at]?.get('/v1/node'))?.text.includes(words) === true);
    await says(2, 'may not bootstrap a cluster');
    await says(3, 'bootstraps none without the file');
    rmSync(folder, { recursive: true });
  });
}

export async function reachesByOverride(): Promise<void> {
  const ports = await freePorts(2);
  await withCluster([1, 2], async ({ startAnother, nodes }) => {
    const overrides = {
      'cluster.peerOverrides': ports.map((port, at) => `${at + 1}=127.0.0.1:${port}`).join(),
    };
    await Promise.all(nodes.map(({ node }) => node.stop()));
    for (const [at, port] of ports.entries()) {
      await startAnother({ ...overrides, 'listen.peerPort': String(port) }, nodes[at]);
    }
    await until(async () => (await nodes[2]?.metric('assent_peer_connected{peer="2"}')) === 1);
  });
}

export async function isFoundWhereItSays(): Promise<void> {
  const port = String(await freePort());
  await withCluster([1, 2], async ({ startAnother, nodes }) => {
    await nodes[1]?.node.stop();
    const moved = { 'listen.peerPort': port, 'listen.advertisedAddress': `127.0.0.1:${port}` };
    const { get } = await startAnother(moved, nodes[1]);
    await until(async () => (await get('/readyz')).status === 200);
  });
}
