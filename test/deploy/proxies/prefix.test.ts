// What the console asks of a node, through nginx with the block of docs/reference/console.md.

import { randomUUID } from 'node:crypto';
import { request } from 'undici';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freshGid, saga } from '../../cluster/integration/lib/client.ts';
import { Participant } from '../../cluster/integration/lib/participant.ts';
import { freePort } from '../../support/free-ports.ts';
import { type RealCluster, startCluster } from '../../unit/server/real-nodes.ts';
import { type PrefixProxy, startPrefixProxy } from './prefix.ts';

const token = randomUUID();
const authorization = `Bearer ${token}`;
const port = await freePort();
const url = `http://127.0.0.1:${port}/assent`;

describe('under a path prefix', () => {
  let cluster: RealCluster;
  let service: Participant;
  let proxy: PrefixProxy;

  beforeAll(async () => {
    service = await Participant.start();
    cluster = await startCluster([1], {
      'security.trustedProxies': '127.0.0.1',
      'security.adminToken': token,
    });
    proxy = await startPrefixProxy(port, { '/assent': cluster.nodes[0]!.config.listen.httpPort });
  });
  afterAll(async () => {
    await proxy.stop();
    await cluster.close();
    await service.stop();
  });

  it('a browser logs in over plain HTTP under a host name', async () => {
    const host = `ops.example:${port}`;
    const headers = { authorization, host, origin: `http://${host}` };
    const { statusCode, body } = await request(`${url}/v1/login`, { method: 'POST', headers });
    expect(statusCode, await body.text()).toBe(200);
  });

  it("a target's path and a query reach the node as they were sent", async () => {
    const action = service.on('pay', {});
    const gid = freshGid();
    const body = JSON.stringify(saga(gid, [{ action, compensate: '' }], { wait_result: true }));
    expect((await fetch(`${url}/api/dtmsvr/submit`, { method: 'POST', body })).status).toBe(200);
    const get = async (path: string) =>
      (await fetch(`${url}${path}`, { headers: { authorization } })).json();
    const target = new URL(action).origin;
    expect(await get(`/v1/targets/${encodeURIComponent(target)}`)).toMatchObject({ target });
    expect(await get(`/api/dtmsvr/query?gid=${gid}`)).toMatchObject({ transaction: { gid } });
  });

  it('no client is a local admin, or chooses its address', async () => {
    expect((await cluster.nodes[0]!.get('/v1/tokens')).status).toBe(200);
    expect((await fetch(`${url}/v1/tokens`)).status).toBe(401);
    const headers = { authorization, 'x-forwarded-for': '192.0.2.1' };
    expect(await (await fetch(`${url}/v1/whoami`, { headers })).json()).toMatchObject({
      actor: { address: '127.0.0.1' },
    });
  });
});
