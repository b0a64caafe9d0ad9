// Hono and Next.js against a real node, in processes that are frozen or killed after each response.

import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createClient, createWorkflow } from '../../../src/client/index.ts';
import { LocalCluster } from '../../support/local-cluster.ts';
import { ROOT } from '../../support/pattern-pages.ts';
import { install, newProject, outcomeOf, packedClient, SETUP_MS } from './project.ts';
import { type Deployment, listen, serverlessHost } from './serverless-host.ts';

const FRAMEWORKS = [
  ...['hono@4.13.28', '@hono/node-server@1.19.20'],
  ...['next@16.5.3', 'react@19.3.1', 'react-dom@19.3.1'],
];
const NEXT = 'node_modules/next/dist/bin/next';
const QUIET = { NEXT_TELEMETRY_DISABLED: '1' };
/** Longer than the cluster's `RequestTimeout`, which is the default. */
const SLOW_MS = 4_000;
const SLOWLY = { timeout: 90_000, interval: 50 };

const project = newProject('web');
const cluster = await LocalCluster.create({ nodes: 1, extraConfig: 'RequestTimeout: 3' });
const payout = createWorkflow({ name: 'payout', run: () => Promise.resolve() });

beforeAll(async () => {
  writeFileSync(join(project, 'package.json'), '{ "private": true, "type": "module" }');
  await install(project, await packedClient(project), ...FRAMEWORKS);
  cpSync(join(ROOT, 'test/support/fixtures/frameworks'), project, { recursive: true });
  await cluster.startAll();
}, SETUP_MS);
afterAll(() => cluster.destroy());

async function deployed(deployment: Deployment) {
  const calls: string[] = [];
  const BANK = await listen((request, response) => {
    const [path = ''] = request.url!.split('?');
    calls.push(path);
    setTimeout(
      () => response.writeHead(200, { 'assent-barrier': 'none' }).end('{}'),
      path === '/slow' ? SLOW_MS : 100,
    );
  });
  const ASSENT_URL = cluster.node(1).url;
  const host = await serverlessHost(project, deployment, { ...QUIET, ASSENT_URL, BANK });
  const client = createClient({ endpoints: [ASSENT_URL] });
  const gid = await client.newGid();
  const handle = client.workflow(payout, gid);
  const send = (method: string, body: string | null = null) =>
    fetch(`${host.url}/payouts/${gid}`, { method, body });
  return {
    ...host,
    calls,
    send,
    async start(cents: number): Promise<void> {
      expect((await send('PUT', JSON.stringify({ cents }))).status).toBe(202);
      await expect.poll(() => calls, SLOWLY).toEqual(['/hold']);
      const waiting = { waitingFor: 'the signal approval', error: undefined };
      await expect.poll(() => handle.status(), SLOWLY).toMatchObject(waiting);
    },
    async approve(): Promise<unknown> {
      expect((await send('POST')).status).toBe(202);
      return handle.result({ signal: AbortSignal.timeout(SLOWLY.timeout) });
    },
  };
}

function itRunsEachStepOnce(deployment: Deployment): void {
  it('runs each step once', async () => {
    const host = await deployed(deployment);
    await host.start(100);
    await host.approve();
    expect(host.calls).toEqual(['/hold', '/slow', '/notify']);
  });

  it("rolls back at its own handler's refusal", async () => {
    const host = await deployed(deployment);
    await host.start(20_000);
    await expect(host.approve()).rejects.toMatchObject({ reason: 'over the limit' });
    expect(host.calls).toEqual(['/hold', '/release']);
  });
}

describe.each(['SIGSTOP', 'SIGKILL'] as const)('Hono with %s', (signal) => {
  itRunsEachStepOnce({ args: ['hono.js'], signal });
});

describe.each(['turbopack', 'webpack'])('Next.js, built by %s', (bundler) => {
  const next = { args: [NEXT, 'start', '--hostname=127.0.0.1'], signal: 'SIGSTOP' } as const;

  beforeAll(async () => {
    const command = [process.execPath, NEXT, 'build', `--${bundler}`];
    expect(await outcomeOf(command, project, QUIET)).toMatch(/^exit 0\n/);
  }, SETUP_MS);

  itRunsEachStepOnce(next);

  it('resumes a workflow that unminified code has begun, and caches no response of the cluster', async () => {
    const host = await deployed({ args: ['hono.js'], signal: 'SIGKILL' });
    await host.start(100);
    host.deploy(next);
    expect(await (await host.send('GET')).json()).toBe('prepared');
    await host.approve();
    expect(await (await host.send('GET')).json()).toBe('succeed');
    expect(host.calls).toEqual(['/hold', '/slow', '/notify']);
  });
});
