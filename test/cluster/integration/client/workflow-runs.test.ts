// Workflows of the TypeScript client on a real cluster: one live run at a time, across processes and changes
// of leader, and what an operator sees of a deploy that changed the steps.

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import {
  type AssentClient,
  createClient,
  newGid,
  type WorkflowEngine,
  type WorkflowFunction,
} from '../../../../src/client/index.ts';
import { until } from '../../../support/local-cluster.ts';
import { threeNodes } from '../lib/fixture.ts';

const on = threeNodes();
/** With a retry interval of 1 s. */
const LEASE_MS = 5_000;

let server: Server;
let callback: string;
/** Stands for another process: it shares nothing with the engine that a test starts the workflow in. */
let calledBack: WorkflowEngine;
const clients: AssentClient[] = [];
let child: ChildProcess | undefined;

beforeAll(async () => {
  server = createServer((request, response) => {
    void buffer(request)
      .then((body) => calledBack.serveCallback(request.url ?? '', body))
      .then(({ status, headers, body }) => response.writeHead(status, headers).end(body));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  callback = `http://127.0.0.1:${(server.address() as AddressInfo).port}/resume`;
});
afterAll(() => {
  server.closeAllConnections();
  server.close();
});
afterEach(async () => {
  child?.kill('SIGKILL');
  for (const client of clients.splice(0)) client.close();
  for (const node of on.cluster.nodes) {
    if (node.child === undefined) await on.cluster.start(node.id);
  }
}, 60_000);

const urls = () => on.cluster.nodes.map(({ url }) => url);

function deploy(execute: WorkflowFunction, protocol: 'http' | 'grpc' = 'http'): WorkflowEngine {
  const endpoints = protocol === 'http' ? urls() : on.cluster.nodes.map((node) => node.grpcAddress);
  const client = createClient({ endpoints, protocol });
  clients.push(client);
  return client
    .workflows({ callback })
    .register('w', execute, { transaction: { retryIntervalSeconds: 1 } });
}

async function shown(gid: string) {
  const { url } = await on.cluster.leader();
  const answer = await fetch(`${url}/api/dtmsvr/query?gid=${gid}`);
  return ((await answer.json()) as { transaction?: Record<string, string> }).transaction ?? {};
}

const succeeded = (gid: string) =>
  until(`${gid} succeeds`, 60_000, async () =>
    (await shown(gid))['status'] === 'succeed' ? true : undefined,
  );

it.each([
  ['http', 'nothing fails'],
  ['grpc', 'the leader is killed'],
] as const)(
  'over %s a step that outlasts two leases runs once, when %s',
  async (protocol, fault) => {
    const gid = newGid();
    let entered = 0;
    let finish = () => {};
    const finished = new Promise<void>((resolve) => {
      finish = resolve;
    });
    const slow: WorkflowFunction = async (run) => {
      const reply = await run.newBranch().do(async () => {
        entered += 1;
        await finished;
        return `run ${entered}`;
      });
      return reply.text;
    };
    calledBack = deploy(slow);
    const runs = [
      deploy(slow, protocol).execute('w', gid),
      deploy(slow, protocol).execute('w', gid),
    ];
    await until('the step runs', 30_000, async () => (entered > 0 ? true : undefined));
    if (fault === 'the leader is killed')
      on.cluster.signal((await on.cluster.leader()).id, 'SIGKILL');
    // The callback is due when the lease ends, so its time shows how far the heartbeats have carried it.
    await until('the lease was renewed beyond two periods', 60_000, async () => {
      const { create_time: created = '', next_cron_time: due = '' } = await shown(gid);
      return Date.parse(due) - Date.parse(created) > 3 * LEASE_MS ? true : undefined;
    });
    const query = `?gid=${gid}&trans_type=workflow&branch_id=00&op=w`;
    expect((await calledBack.serveCallback(query, new Uint8Array())).status).toBe(425);
    finish();
    expect((await Promise.all(runs)).map(String)).toEqual(['run 1', 'run 1']);
    expect(entered).toBe(1);
  },
  120_000,
);

it.each(['SIGKILL', 'SIGSTOP'] as const)(
  'is resumed when its process gets %s, which then takes no step',
  async (signal) => {
    const gid = newGid();
    const steps: unknown[] = [];
    calledBack = deploy(async (run) => {
      for (const name of ['first', 'second']) {
        await run
          .newBranch({ name })
          .do(() => Promise.resolve(String(steps.push(`resumed ${name}`))));
      }
      return 'resumed';
    });
    const program = new URL('../lib/workflow-program.ts', import.meta.url);
    child = fork(program, [urls().join(), callback, gid], { execArgv: ['--import', 'tsx'] });
    child.on('message', (message) => steps.push(message));
    await once(child, 'message');
    child.kill(signal);
    await succeeded(gid);
    expect(steps.splice(0)).toEqual(['first', 'resumed first', 'resumed second']);
    if (signal === 'SIGKILL') return;
    child.kill('SIGCONT');
    child.send('go on');
    await once(child, 'disconnect');
    expect(steps).toEqual(['LEASE_LOST']);
  },
  120_000,
);

it('shows a deploy that inserts a step as its error, and goes on when the old code is back', async () => {
  const gid = newGid();
  const effects: string[] = [];
  const version =
    (...names: readonly string[]): WorkflowFunction =>
    async (run) => {
      for (const name of names) {
        if (name === 'crash') throw new Error('crash');
        await run.newBranch({ name }).do(() => Promise.resolve(String(effects.push(name))));
      }
      return 'done';
    };
  calledBack = deploy(version('reserve', 'charge'));
  await expect(deploy(version('charge', 'crash')).execute('w', gid)).rejects.toThrow('crash');
  const stopped = await until('the error is stored', 30_000, async () => {
    const transaction = await shown(gid);
    return JSON.stringify(transaction).includes('nondeterminism') ? transaction : undefined;
  });
  expect(stopped['status']).toBe('prepared');
  calledBack = deploy(version('charge', 'ship'));
  await succeeded(gid);
  expect(effects).toEqual(['charge', 'ship']);
}, 120_000);

it.each(['http', 'grpc'] as const)(
  'over %s says that a gid is taken by other data',
  async (protocol) => {
    const gid = newGid();
    const workflows = deploy(() => Promise.resolve('done'), protocol);
    await workflows.execute('w', gid, '30');
    await expect(workflows.execute('w', gid, '99')).rejects.toMatchObject({
      code: 'GID_TAKEN',
      outcome: 'none',
    });
  },
);
