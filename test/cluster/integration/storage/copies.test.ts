// Real nodes whose directories are put back from file backups, or whose machines are reinstalled.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { assent } from '../../../support/command.ts';
import { LocalCluster, type LocalNode } from '../../../support/local-cluster.ts';
import { v1At } from '../../../support/v1.ts';

async function create(nodes: number): Promise<LocalCluster> {
  const extraConfig = 'log: { segmentBytes: 8MiB, ballastBytes: 0 }';
  const cluster = await LocalCluster.create({ nodes, extraConfig });
  onTestFinished(() => cluster.destroy());
  return cluster;
}

function shell({ directory }: LocalNode, command: string): void {
  execFileSync('sh', ['-ec', command], { cwd: directory });
}

const logOf = ({ directory }: LocalNode): string =>
  readFileSync(join(directory, 'node.log'), 'utf8');

async function tcc({ url }: LocalNode, route: string, gid: string): Promise<number> {
  const body = JSON.stringify({ gid, trans_type: 'tcc', timeout_to_fail: 3_600 });
  return (await fetch(`${url}/api/dtmsvr/${route}`, { method: 'POST', body })).status;
}

async function statusOf({ url }: LocalNode, gid: string): Promise<string | undefined> {
  const response = await fetch(`${url}/api/dtmsvr/query?gid=${gid}`);
  return ((await response.json()) as { transaction?: { status: string } }).transaction?.status;
}

/** Overwrites the files in place, so every inode stays. Only the state is replaced as a whole. */
const PUT_BACK = 'rm -r data/state-*; cp -a backup/. data/';

it('P1: a directory that is put back waits for the node that has the commit', async () => {
  const cluster = await create(3);
  await cluster.startAll();
  const [a, b, c] = cluster.nodes as [LocalNode, LocalNode, LocalNode];
  for (const { id } of [c, b]) await cluster.stop(id);
  shell(b, 'cp -a data backup');
  await cluster.start(b.id);
  await expect.poll(() => tcc(a, 'prepare', 'paid')).toBe(200);
  for (const { id } of [a, b]) await cluster.stop(id);
  shell(b, PUT_BACK);
  for (const { id } of [b, c]) await cluster.start(id);
  await expect.poll(() => logOf(b)).toContain('the data directory is a copy');
  await cluster.start(a.id);
  await cluster.whole();
  expect(await statusOf(c, 'paid')).toBe('prepared');
  expect(await tcc(b, 'prepare', 'new')).toBe(200);
});

it.each([
  [1, '--moved', 200],
  [3, '', 503],
])(
  'P3: copies that are a majority of %i start in quarantine; release %s',
  async (count, how, status) => {
    const cluster = await create(count);
    await cluster.startAll();
    const [first, last] = [cluster.node(1), cluster.node(count)];
    const copies = cluster.nodes.slice(0, 2);
    expect(await tcc(first, 'prepare', 'hold')).toBe(200);
    for (const { id } of cluster.nodes) await cluster.stop(id);
    for (const node of copies) shell(node, 'cp -a data backup');
    for (const { id } of copies) await cluster.start(id);
    await expect.poll(() => tcc(first, 'submit', 'hold')).toBe(200);
    for (const { id } of copies) await cluster.stop(id);
    for (const node of copies) shell(node, PUT_BACK);
    await cluster.startAll();
    expect(await v1At(last.url)('GET /v1/quarantine', {})).toMatchObject({
      quarantined: true,
      copied: true,
      unfinished: [{ gid: 'hold', status: 'prepared', uncertain: true }],
    });
    expect(await tcc(last, 'abort', 'hold')).toBe(503);
    const released = await assent(`quarantine release --yes ${how}`, {
      ASSENT_ENDPOINTS: last.url,
    });
    expect(released).toMatchObject({ code: 0 });
    expect(await tcc(last, 'prepare', 'new')).toBe(200);
    expect(await tcc(last, 'submit', 'hold')).toBe(status);
  },
);

/** Three empty nodes that bootstrap a cluster, as `assent init` sets them up. */
async function installed() {
  const cluster = await create(0);
  const nodes = [
    await cluster.makeWaiting(),
    await cluster.makeWaiting(),
    await cluster.makeWaiting(),
  ];
  const permit = ({ directory }: LocalNode): string => join(directory, 'permit');
  for (const node of nodes) {
    Object.assign(node.settings, {
      'cluster.expect': '3',
      'cluster.seeds': nodes.map(({ peerAddress }) => peerAddress).join(),
      'cluster.bootstrapFile': permit(node),
    });
    writeFileSync(permit(node), '');
  }
  const kill = async ({ id, child }: LocalNode): Promise<void> => {
    const exited = once(child!, 'exit');
    cluster.signal(id, 'SIGKILL');
    await exited;
    rmSync(join(cluster.node(id).directory, 'node.log'));
  };
  return { cluster, nodes: nodes as [LocalNode, LocalNode, LocalNode], permit, kill };
}

it('a rolling reinstall ends in no empty cluster, also after a restart with a new permit', async () => {
  const { cluster, nodes, permit, kill } = await installed();
  for (const { id } of nodes) await cluster.start(id);
  for (const node of nodes) await expect.poll(() => tcc(node, 'prepare', 'paid')).toBe(200);
  const [first, second, third] = nodes;
  for (const node of nodes) {
    await kill(node);
    shell(node, 'rm -r data; touch permit');
    await cluster.start(node.id);
    if (node !== third) await expect.poll(() => existsSync(permit(node))).toBe(false);
  }
  await expect.poll(() => logOf(third)).toContain('may not bootstrap a cluster');
  for (const node of [first, second, third]) {
    await kill(node);
    writeFileSync(permit(node), '');
  }
  for (const { id } of nodes) await cluster.start(id);
  await expect.poll(() => logOf(first)).toContain('it has met a cluster');
  await expect.poll(() => logOf(third)).toContain('may not bootstrap a cluster');
});

it('an image of a machine from while it waited does not get its id a second time', async () => {
  const { cluster, nodes, kill } = await installed();
  const [imaged, ...others] = nodes;
  await cluster.start(imaged.id);
  await expect.poll(() => logOf(imaged)).toContain('has no data, and waits');
  shell(imaged, 'cp -a data image');
  for (const { id } of others) await cluster.start(id);
  for (const node of nodes) await expect.poll(() => tcc(node, 'prepare', 'paid')).toBe(200);
  // A process that has met the node remembers that anyway.
  for (const node of nodes) await kill(node);
  for (const { id } of others) await cluster.start(id);
  for (const node of others) await expect.poll(() => tcc(node, 'prepare', 'paid')).toBe(200);
  shell(imaged, 'rm -r data; mv image data');
  await cluster.start(imaged.id);
  for (const node of others) await expect.poll(() => logOf(node)).toContain('"code":"waiting"');
  expect(existsSync(join(imaged.directory, 'data/identity'))).toBe(false);
});
