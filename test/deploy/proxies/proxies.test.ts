// Both proxies before the same three nodes, on the machine of these, where a careless proxy would make admins.

import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { freshGid, NO_CALLS, SUCCESS_TEXT, saga } from '../../cluster/integration/lib/client.ts';
import { FAILURE, Participant } from '../../cluster/integration/lib/participant.ts';
import { ROOT } from '../../support/pattern-pages.ts';
import { startService } from '../../support/scheduler-http.ts';
import { type RealCluster, startCluster } from '../../unit/server/real-nodes.ts';
import { PROXIES, type ProxyName, type RunningProxy, startProxy } from './proxies.ts';

const token = randomUUID();
const authorization = `Bearer ${token}`;
const proxies = {} as Record<ProxyName, RunningProxy>;
let cluster: RealCluster;
let service: Participant;

beforeAll(async () => {
  service = await Participant.start();
  cluster = await startCluster([1, 2, 3], {
    'shutdown.drainDelayMs': '3s',
    'api.grpcConnectionAgeMs': '0',
    'api.operationTimeoutMs': '30s',
    'security.trustedProxies': '127.0.0.1',
    'security.adminToken': token,
  });
  const ports = cluster.nodes.map(({ config }) => config.listen);
  for (const name of PROXIES) proxies[name] = await startProxy(name, ports);
});
afterAll(async () => {
  await Promise.all(Object.values(proxies).map((proxy) => proxy.stop()));
  await cluster.close();
  await service.stop();
});

async function submit({ url }: RunningProxy, body: object): Promise<string> {
  const answer = await fetch(`${url}/api/dtmsvr/submit`, {
    method: 'POST',
    body: JSON.stringify(body),
  });
  return `${answer.status} ${await answer.text()}`;
}

function grpcSaga(action: string, payload = '{}'): object {
  return {
    Gid: freshGid(),
    TransType: 'saga',
    Steps: JSON.stringify([{ action, compensate: '' }]),
    BinPayloads: [Buffer.from(payload)],
    TransOptions: { WaitResult: action !== '' },
  };
}

it('HAProxy keeps an idle connection for as long as the header that it passes on says', async () => {
  const { headers } = await fetch(`${proxies.haproxy.url}/api/ping`);
  const announced = /timeout=(\d+)/.exec(headers.get('keep-alive')!)![1];
  const config = readFileSync(join(ROOT, 'deploy/proxies/haproxy.cfg'), 'utf8');
  const kept = /timeout http-keep-alive (\d+)s/.exec(config)![1];
  expect(Number(kept)).toBeGreaterThan(Number(announced));
});

describe.each(PROXIES)('%s', (name) => {
  it('passes sagas on over HTTP and gRPC, and brings back success and failure', async () => {
    const proxy = proxies[name];
    const [works, refuses] = [service.on(name, {}), service.on('refuses', FAILURE)];
    const waited = (action: string) =>
      saga(freshGid(), [{ action, compensate: '' }], { wait_result: true });
    expect(await submit(proxy, waited(works))).toBe(`200 ${SUCCESS_TEXT}`);
    expect(await submit(proxy, waited(refuses))).toMatch(/^409 .*FAILURE/);
    expect(await proxy.submitByGrpc(grpcSaga(works))).toBe('OK');
    expect(await proxy.submitByGrpc(grpcSaga(refuses))).toMatch(/ABORTED.*FAILURE/);
  });

  it("passes a node's 500 on, and responds with 503 when no node is live", async () => {
    expect(await submit(proxies[name], {})).toMatch(/^500 .*"message"/);
    const last = await startCluster([1]);
    const ports = last.nodes[0]!.config.listen;
    const proxy = await startProxy(name, [ports, ports, ports]).finally(() => last.close());
    onTestFinished(() => proxy.stop());
    await expect.poll(() => submit(proxy, saga(freshGid(), [NO_CALLS]))).toMatch(/^503 /);
    expect(await proxy.submitByGrpc(grpcSaga(''))).toMatch(/^14 UNAVAILABLE/);
  });

  it('takes a transaction of more than a megabyte', async () => {
    const payload = 'x'.repeat(1_100_000);
    const body = saga(freshGid(), [NO_CALLS], { payloads: [payload] });
    expect(await submit(proxies[name], body)).toBe(`200 ${SUCCESS_TEXT}`);
    expect(await proxies[name].submitByGrpc(grpcSaga('', payload))).toBe('OK');
  });

  it('makes no client an admin, and lets none choose its address', async () => {
    const { url } = proxies[name];
    expect((await cluster.nodes[0]?.get('/v1/tokens'))?.status).toBe(200);
    expect((await fetch(`${url}/v1/tokens`)).status).toBe(401);
    const headers = { authorization, 'x-forwarded-for': '192.0.2.1' };
    expect(await (await fetch(`${url}/v1/whoami`, { headers })).json()).toMatchObject({
      actor: { address: '127.0.0.1' },
    });
  });

  it('lets the console log in, and passes an event on while its stream is open', async () => {
    const { url } = proxies[name];
    const login = await fetch(`${url}/v1/login`, {
      method: 'POST',
      headers: { authorization, origin: url },
    });
    expect(login.status).toBe(200);
    const cookie = login.headers.get('set-cookie')?.split(';')[0] ?? '';
    const { body } = await fetch(`${url}/v1/events`, { headers: { cookie } });
    const gid = freshGid();
    await submit(proxies[name], saga(gid, [NO_CALLS]));
    let heard = '';
    for await (const text of body?.pipeThrough(new TextDecoderStream()) ?? []) {
      heard += text;
      if (heard.includes(gid)) break;
    }
    expect(heard).toContain(gid);
  });

  it('passes over a dead node, but never repeats a request that has arrived', async () => {
    const arrived: string[] = [];
    const breaking = await startService((_, response) => {
      const { method = '', url = '' } = response.req;
      if (!url.startsWith('/api/')) return void response.end();
      arrived.push(method);
      response.destroy();
    });
    onTestFinished(() => breaking.close());
    const { port } = breaking;
    const proxy = await startProxy(
      name,
      [port, 1, port].map((one) => ({ httpPort: one, grpcPort: one })),
    );
    onTestFinished(() => proxy.stop());
    const methods = ['GET', 'POST', 'DELETE'];
    for (const method of methods) {
      // HAProxy passes the end of a reused connection on as it is.
      const outcome = await fetch(`${proxy.url}/api/dtmsvr/subscribe`, { method }).then(
        ({ status }) => status,
        () => 'closed',
      );
      expect([502, 'closed']).toContain(outcome);
    }
    expect(arrived).toEqual(methods);
  });
});

describe('both proxies', () => {
  it('fail no request while the leader stops, nor afterwards', async () => {
    let hasStopped = false;
    const stopped = (await cluster.leader()).node.stop().finally(() => {
      hasStopped = true;
    });
    const answersOf = async (send: () => Promise<string>) => {
      const answers = new Set<string>();
      for (let later = 0; later < 10; later += Number(hasStopped)) answers.add(await send());
      return [...answers];
    };
    const clients = Object.values(proxies).flatMap((proxy) => [
      answersOf(() => submit(proxy, saga(freshGid(), [NO_CALLS]))),
      answersOf(() => proxy.submitByGrpc(grpcSaga(''))),
    ]);
    expect(await Promise.all(clients)).toEqual(
      PROXIES.flatMap(() => [[`200 ${SUCCESS_TEXT}`], ['OK']]),
    );
    await stopped;
  });

  it('serve the console when no node is ready', async () => {
    const { config, get } = await cluster.startAnother({ 'cluster.join': 'true' });
    expect((await get('/readyz')).status).toBe(503);
    for (const name of PROXIES) {
      const dead = { httpPort: 1, grpcPort: 1 };
      const proxy = await startProxy(name, [dead, config.listen, dead]);
      onTestFinished(() => proxy.stop());
      if (name === 'haproxy') await expect.poll(() => proxy.log()).toContain('Running on backup');
      await expect.poll(async () => (await fetch(proxy.url)).text()).toContain('<html');
    }
  });
});
