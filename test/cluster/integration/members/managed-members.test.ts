// Managed membership with real processes: nobody adds, replaces or removes a node by hand.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { ResponseOf } from '../../../../src/contract/index.ts';
import { assent } from '../../../support/command.ts';
import { LocalCluster, type LocalNode } from '../../../support/local-cluster.ts';
import { v1At } from '../../../support/v1.ts';

const SECRET = 's'.repeat(32);
const SETTINGS = {
  'cluster.manage': 'true',
  'cluster.secret': SECRET,
  'raft.electionTimeoutMs': '400',
  'log.segmentBytes': '8MiB',
  'log.ballastBytes': '0',
};
const LONG_WAIT = { timeout: 90_000, interval: 50 };

async function managedCluster(settings: Record<string, string> = {}) {
  const cluster = await LocalCluster.create({ nodes: 3 });
  onTestFinished(() => cluster.destroy());
  for (const node of cluster.nodes) Object.assign(node.settings, SETTINGS, settings);
  await cluster.startAll();
  const first = [...cluster.nodes] as [LocalNode, LocalNode, LocalNode];
  const run = (line: string) =>
    assent(line, { ASSENT_ENDPOINTS: first.map(({ url }) => url).join() });
  const json = async (line: string) =>
    JSON.parse((await run(`${line} --json`)).stdout || '{}') as Partial<
      ResponseOf<'GET /v1/members'> & ResponseOf<'GET /v1/membership'>
    >;
  await expect.poll(() => json('member status'), LONG_WAIT).toMatchObject({ managed: true });
  return {
    cluster,
    first,
    run,
    json,
    apply: (nodes: readonly LocalNode[], options = '') =>
      run(`member apply ${nodes.map((one) => one.peerAddress).join(' ')} --yes ${options}`),
    voters: async () =>
      ((await json('member list')).members ?? []).map((one) => `${one.role} ${one.id}`),
    startEmpty: async (own: Record<string, string> = {}) => {
      const node = await cluster.makeWaiting();
      Object.assign(node.settings, SETTINGS, settings, own);
      await cluster.start(node.id);
      return node;
    },
  };
}

const readiness = async ({ url }: LocalNode) => (await fetch(`${url}/readyz`)).status;
const filesOf = ({ directory }: LocalNode) => readdirSync(join(directory, 'data'));

it('grows, shrinks, takes removed nodes back and replaces a lost disk', async () => {
  const { cluster, first, run, json, apply, voters, startEmpty } = await managedCluster();
  const gid = 'kept';
  const body = JSON.stringify({ gid, trans_type: 'tcc', timeout_to_fail: 3_600 });
  await fetch(`${first[0].url}/api/dtmsvr/prepare`, { method: 'POST', body });
  const [fourth, fifth] = [await startEmpty(), await startEmpty()];
  expect(await apply([...first, fourth, fifth])).toMatchObject({ code: 0 });
  expect(await voters()).toEqual([1, 2, 3, 4, 5].map((id) => `voter ${id}`));

  // One is down during its removal, and learns of it from the others.
  await cluster.stop(fifth.id);
  await apply(first, '--until declared');
  await expect.poll(() => readiness(fourth), LONG_WAIT).toBe(503);
  const draining = await fetch(`${fourth.url}/api/dtmsvr/query?gid=${gid}`);
  expect([draining.status, draining.headers.get('connection')]).toEqual([200, 'close']);
  expect(await apply(first, '--until removed')).toMatchObject({ code: 0 });
  expect(await voters()).toEqual(['voter 1', 'voter 2', 'voter 3']);
  await cluster.start(fifth.id);
  for (const node of [fourth, fifth]) {
    await expect
      .poll(() => v1At(node.url)('GET /v1/node'), LONG_WAIT)
      .toMatchObject({
        phase: 'waiting',
        reason: expect.stringContaining('was removed') as unknown,
      });
    expect(await readiness(node)).toBe(503);
    expect(filesOf(node)).toContain('identity');
  }

  expect(await apply([...first, fourth, fifth])).toMatchObject({ code: 0 });
  expect(await voters()).toEqual([1, 2, 3, 6, 7].map((id) => `voter ${id}`));
  for (const node of [fourth, fifth]) {
    await expect.poll(() => readiness(node), LONG_WAIT).toBe(200);
    await expect.poll(() => filesOf(node).filter((name) => /^removed/.test(name))).toEqual([]);
  }

  await cluster.start((await cluster.wipe(1)).id);
  await expect
    .poll(async () => (await run('member list')).stdout, LONG_WAIT)
    .toMatch(/voter +empty/);
  await expect.poll(voters, LONG_WAIT).toEqual([2, 3, 6, 7, 8].map((id) => `voter ${id}`));
  await expect.poll(() => readiness(first[0]), LONG_WAIT).toBe(200);
  expect(await (await fetch(`${first[0].url}/api/dtmsvr/query?gid=${gid}`)).text()).toContain(
    '"status":"prepared"',
  );
  expect((await run('audit list --limit 100')).stdout).toMatch(/cluster +member\.replace/);

  // A second loss within the hour is left to an operator.
  await cluster.start((await cluster.wipe(1)).id);
  await expect
    .poll(async () => (await json('member status')).pending?.[0]?.reason, LONG_WAIT)
    .toContain('soon after the last replacement');
  expect(await run('member replace 8 --yes')).toMatchObject({ code: 0 });
}, 400_000);

it('adds no stranger, and refuses what the leader would undo', async () => {
  // The secret is optional here, so an operator could add a node that lacks it.
  const lenient = { 'cluster.requireSecret': 'false' };
  const { first, run, json, apply, voters, startEmpty } = await managedCluster(lenient);
  const stranger = await startEmpty({ 'cluster.secret': 'x'.repeat(32) });
  const naive = await startEmpty({ 'cluster.secret': '' });
  await apply([first[0], first[1], stranger, naive], '--until declared');
  const reasons = async () => (await json('member status')).pending?.map((one) => one.reason);
  await expect
    .poll(reasons, LONG_WAIT)
    .toEqual([
      expect.stringContaining('no secret in common'),
      expect.stringContaining('no secret in common'),
      'node 3 keeps its vote until every declared address has a voter',
    ]);
  expect(await voters()).toEqual(['voter 1', 'voter 2', 'voter 3']);
  expect(await run('check')).toMatchObject({
    code: 5,
    stdout: expect.stringMatching(/is\s+declared/) as unknown,
  });

  for (const line of ['member demote 2', 'member move 2 127.0.0.1:1 --accept-unreachable']) {
    expect((await run(`${line} --yes`)).stderr).toMatch(/the\s+leader\s+would\s+undo\s+this/);
  }
  for (const [list, problem] of [
    ['a:1 b:1', 'declare 3 to 9 addresses'],
    ['a:1 b:1 A.:1', 'is named twice'],
    ['a:1 b:1 c', 'must be the host:port'],
    ['a:1 b:1 127.0.0.1:1', 'loopback'],
  ] as const) {
    expect(await run(`member apply ${list} --yes --json`)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining(problem) as unknown,
    });
  }
}, 200_000);
