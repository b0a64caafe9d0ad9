// Clients that ask for more than they may have, and web pages that borrow a browser.

import { describe, expect, it } from 'vitest';
import {
  authorizerWith,
  bearer,
  STRICT,
  type Texts,
} from '../../../unit/server/access/authorizers.ts';
import { ADMIN, loginAt, recordsAt, send, tokenAt } from '../../../unit/server/access/clients.ts';
import { dial, sagaOf, Victim } from './lib/victim.ts';

describe('under the strict profile', () => {
  const victim = new Victim(
    {
      ...STRICT,
      'security.allowedHosts': 'assent.example',
      'security.trustedProxies': '127.0.0.1',
    },
    ADMIN,
  );
  const ask = (route: string, headers?: Texts, body?: object) =>
    send(victim.node, route, headers, body);

  it('two Host headers and a whole URL get 400, and a foreign Host gets 421', async () => {
    const statusOf = async (target: string, ...hosts: string[]) => {
      const lines = [
        `GET ${target} HTTP/1.1`,
        ...hosts.map((host) => `hOst: ${host}`),
        'Connection: close',
      ];
      return (await dial(victim.ports.httpPort, `${lines.join('\r\n')}\r\n\r\n`).heard).split(
        ' ',
      )[1];
    };
    expect(await statusOf('/v1/login', 'Assent.example:443')).toBe('200');
    expect(await statusOf('/v1/login', 'assent.example', 'evil.example')).toBe('400');
    expect(await statusOf('http://evil.example/v1/login', 'assent.example')).toBe('400');
    expect(await statusOf('/v1/login', 'evil.example')).toBe('421');
  });

  it('a service cannot add a branch to the gid of another, nor learn whether it exists', async () => {
    const shop = await tokenAt(victim.node, { name: 'shop', role: 'service', gidPrefix: 'shop-' });
    for (const gid of ['bank-1', 'shop-1'])
      await ask('POST /api/dtmsvr/prepare', ADMIN, {
        gid,
        trans_type: 'xa',
        timeout_to_fail: 3_600,
      });
    const register = async (gid: string) => {
      const { status, text } = await ask('POST /api/dtmsvr/registerBranch', shop, {
        gid,
        trans_type: 'xa',
        branch_id: '01',
        url: 'http://127.0.0.1:8081/xa',
      });
      return { status, text };
    };
    expect(await register('shop-1')).toMatchObject({ status: 200 });
    expect(await register('bank-1')).toEqual({ ...(await register('bank-2')), status: 403 });
    expect((await ask('GET /api/dtmsvr/query?gid=bank-1', ADMIN)).text).toContain('"branches":[]');
  });

  it('a service finds no foreign gid, and a viewer sees no payload', async () => {
    const mail = await tokenAt(victim.node, { name: 'mail', role: 'service', gidPrefix: 'mail-' });
    const viewer = await tokenAt(victim.node, { name: 'viewer', role: 'viewer' });
    for (const gid of ['mail-1', 'pay-1'])
      await victim.submit(sagaOf('', { gid, payloads: ['"card"'] }));
    expect((await ask('GET /api/dtmsvr/query?gid=mail-1', mail)).text).toContain('card');
    // This is dtm's answer for a gid that does not exist.
    expect(await ask('GET /api/dtmsvr/query?gid=pay-1', mail)).toMatchObject({
      status: 200,
      text: '{"branches":[],"transaction":null}',
    });
    expect((await ask('GET /api/dtmsvr/all', mail)).status).toBe(403);
    for (const path of ['query?gid=pay-1', 'all?gid=pay-1', 'all']) {
      const { text } = await ask(`GET /api/dtmsvr/${path}`, viewer);
      expect(text).toMatch(/"gid":"pay-1".*"hidden":\["payloads"/);
      expect(text).not.toMatch(/card|"bin_data":/);
    }
    await victim.node.v1('GET /v1/transactions/{gid}', { gid: 'pay-1', payloads: true }, ADMIN);
    expect(await recordsAt(victim.node, { subject: 'pay-1' })).toMatchObject([
      { action: 'payload.read' },
    ]);
  });

  it('forceStop gets 401 without a token and 403 as a viewer, and all of it is audited', async () => {
    const { node } = victim;
    const [route, body] = [
      'POST /api/dtmsvr/forceStop',
      { gid: 'stop', trans_type: 'tcc', timeout_to_fail: 3_600 },
    ];
    await ask('POST /api/dtmsvr/prepare', ADMIN, body);
    expect((await ask(route, {}, body)).status).toBe(401);
    expect(
      (await ask(route, await tokenAt(node, { name: 'vic', role: 'viewer' }), body)).status,
    ).toBe(403);
    expect(
      (await ask(route, await tokenAt(node, { name: 'ada', role: 'operator' }), body)).status,
    ).toBe(200);
    await expect
      .poll(() => recordsAt(node, { subject: route }))
      .toMatchObject([
        { outcome: 'denied', actor: { name: 'anonymous', address: '127.0.0.1' } },
        { outcome: 'denied', actor: { name: 'vic' } },
      ]);
    expect(await recordsAt(node, { subject: 'stop' })).toMatchObject([
      { actor: { name: 'ada' }, before: { status: 'prepared' }, after: { status: 'failed' } },
    ]);
  });

  it('a change with a cookie needs the CSRF header of this login, our origin, and JSON', async () => {
    const [login, other] = [await loginAt(victim.node, ADMIN), await loginAt(victim.node, ADMIN)];
    const statusWith = async (headers: Texts) =>
      (
        await ask(
          'POST /v1/tokens',
          { 'content-type': 'application/json', origin: victim.url, ...headers },
          { name: 'forged', role: 'admin' },
        )
      ).status;
    expect(await statusWith({ cookie: login.cookie })).toBe(403);
    expect(await statusWith({ ...other, cookie: login.cookie })).toBe(403);
    expect(await statusWith({ ...login, origin: 'http://evil.example' })).toBe(403);
    expect(await statusWith({ ...login, 'content-type': 'text/plain' })).toBe(403);
    expect(await statusWith(login)).toBe(200);
  });

  it('a thousand bad logins get 429, are counted, leave few records, and hinder nobody else', async () => {
    const from = { 'x-forwarded-for': '10.6.6.6' };
    const request = (more: string) =>
      `POST /v1/login HTTP/1.1\r\nHost: localhost\r\nX-Forwarded-For: 10.6.6.6\r\nAuthorization: Bearer assent_wrong\r\n${more}\r\n`;
    let heard = '';
    for (let round = 0; round < 40; round += 1) {
      heard += await dial(
        victim.ports.httpPort,
        request('').repeat(24) + request('Connection: close\r\n'),
      ).heard;
    }
    expect(heard.match(/HTTP\/1.1 (401|429)/g)).toHaveLength(1_000);
    const limited = heard.match(/retry-after: \d/g)?.length ?? 0;
    expect(limited).toBeGreaterThan(800);
    expect((await ask('GET /metrics', ADMIN)).text).toContain(`"RATE_LIMITED"} ${limited}\n`);
    expect((await recordsAt(victim.node, { subject: 'POST /v1/login' })).length).toBeLessThan(10);
    expect((await ask('POST /v1/login', bearer('assent_wrong'))).status).toBe(401);
    expect((await ask('POST /v1/login', { ...from, ...ADMIN })).status).toBe(200);
  });
});

describe('with the defaults', () => {
  const victim = new Victim();

  it('an image on a foreign page cannot unsubscribe, and a form cannot submit', async () => {
    const query = 'topic=news&url=http://127.0.0.1:8081/in';
    const statusOf = async (route: string, headers?: Texts, body?: object) =>
      (await send(victim.node, route, headers, body)).status;
    expect(await statusOf(`GET /api/dtmsvr/subscribe?${query}`)).toBe(200);
    expect(
      await statusOf(`GET /api/dtmsvr/unsubscribe?${query}`, { 'sec-fetch-site': 'cross-site' }),
    ).toBe(403);
    expect(
      await statusOf(`GET /api/dtmsvr/%75nsubscribe?${query}`, { 'sec-fetch-site': 'same-site' }),
    ).toBe(403);
    for (const path of ['submit', 'submit?x']) {
      expect(
        await statusOf(`POST /api/dtmsvr/${path}`, { origin: 'http://evil.example' }, sagaOf('')),
      ).toBe(403);
    }
    expect(await statusOf(`GET /api/dtmsvr/unsubscribe?${query}`)).toBe(200);
  });
});

it('X-Forwarded-For of a stranger is ignored, and that of a proxy makes nobody local', async () => {
  const { ask } = authorizerWith({
    'security.allowedAddresses': '127.0.0.0/8',
    'security.trustedProxies': '10.0.0.1',
  });
  const claim = { 'x-forwarded-for': '127.0.0.1' };
  expect(await ask('POST /api/dtmsvr/submit', claim, '10.6.6.6')).toBe('FORBIDDEN');
  expect(await ask('POST /api/dtmsvr/submit', claim, '10.0.0.1')).toBe('UNAUTHENTICATED');
  expect(await ask('GET /v1/tokens', claim, '10.0.0.1')).toBe('UNAUTHENTICATED');
});
