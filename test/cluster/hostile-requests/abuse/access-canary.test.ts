// A word is put into every secret and into all that counts as payload, and then looked for wherever it must not be.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { inspect } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { RULES } from '../../../../src/server/access/index.ts';
import { printConfig } from '../../../../src/server/config/text.ts';
import { trap } from '../../../support/guarded-callers.ts';
import { IdentityProvider } from '../../../support/identity-provider.ts';
import { ADMIN_TOKEN, bearer } from '../../../unit/server/access/authorizers.ts';
import { ADMIN, loginAt, send, tokenAt } from '../../../unit/server/access/clients.ts';
import { configWith } from '../../../unit/server/fakes.ts';
import { startCluster, until } from '../../../unit/server/real-nodes.ts';
import { sagaOf } from './lib/victim.ts';

/** Also in base64, at each of the three places in which it can begin. */
const CANARY = /canary|Y2FuYXJ5|NhbmFye|jYW5hcn/i;
/** Typed workflows, by the events after their first step. */
const TYPED = {
  returned: [{ type: 'complete', result: '"canary"' }],
  thrown: [{ type: 'fail', reason: 'canary' }],
  broken: [{ type: 'error', detail: 'threw Error: canary' }],
};
const GIDS = ['failing', 'refused', 'unreachable', 'redirected', 'message', 'aborted', 'workflow'];
GIDS.push(...Object.keys(TYPED));

it('no secret and no payload is in a log, a metric, the printed settings, or an answer to an operator', async () => {
  const denied = `127.0.0.1:${(await trap()).port}`;
  // It answers with the status that the path begins with.
  const service = createServer(({ url = '' }, response) => {
    response
      .writeHead(Number(url.slice(1, 4)), { location: `http://${denied}/?key=canary` })
      .end('canary of the answer');
  });
  await once(service.listen(0, '127.0.0.1'), 'listening');
  const host = `127.0.0.1:${(service.address() as AddressInfo).port}`;
  const url = (status: number) => `http://canary:canary@${host}/${status}?key=canary`;
  const provider = await IdentityProvider.start();
  const { nodes, close } = await startCluster([1], {
    // The strict profile would refuse a password in the URL of a step.
    'security.adminToken': ADMIN_TOKEN,
    ...provider.flags,
    'egress.deny': denied,
    'alerts.webHook': `http://a:canary@${host}/500/canary`,
    'alerts.retryLimit': '1',
    'api.operationTimeoutMs': '30s',
  });
  onTestFinished(async () => {
    await close();
    await provider.close();
    service.close().closeAllConnections();
  });
  const node = nodes[0]!;
  const post = async (name: string, body: object): Promise<void> => {
    const { headers, text } = await send(node, `POST /api/dtmsvr/${name}`, ADMIN, body);
    expect(headers['assent-code'], text).toBeUndefined();
  };
  const fields = {
    payloads: ['"canary"'],
    custom_data: '{"a":"canary"}',
    branch_headers: { 'x-key': 'canary' },
    retry_interval: 1,
  };
  const actions = [url(500), url(409), url(500).replace(host, '127.0.0.1:8'), url(307)];
  for (const [at, action] of actions.entries())
    await post('submit', sagaOf(action, { ...fields, gid: GIDS[at] }));
  await send(
    node,
    'POST /api/dtmsvr/submit',
    ADMIN,
    sagaOf(`http://canary:canary@${denied}/?canary`),
  );
  await post(
    'prepare',
    sagaOf(url(200), { ...fields, gid: 'message', trans_type: 'msg', query_prepared: url(500) }),
  );
  const tcc = { gid: 'aborted', trans_type: 'tcc' };
  await post('prepare', { ...tcc, wait_result: true });
  await post('registerBranch', {
    ...tcc,
    branch_id: '01',
    confirm: url(200),
    cancel: url(500),
    data: 'canary',
  });
  await post('abort', { ...tcc, rollback_reason: 'canary' });
  const workflow = { gid: 'workflow', trans_type: 'workflow' };
  await post('prepareWorkflow', {
    ...workflow,
    query_prepared: url(200),
    custom_data: `{"name":"w","data":"${btoa('canary')}"}`,
  });
  await post('submit', {
    ...workflow,
    req_extra: { status: 'failed', rollback_reason: 'canary', result: btoa('canary') },
  });
  for (const [gid, events] of Object.entries(TYPED)) {
    const compensation = { url: url(500), payload: '"canary"' };
    await post('startWorkflow', {
      ...workflow,
      gid,
      query_prepared: url(500),
      custom_data: `{"name":"w","data":"${btoa('"canary"')}"}`,
      run: 'run',
      events: [
        { type: 'step', name: 'pay', url: url(200), compensation },
        { type: 'result', name: 'pay', status: 'succeed', data: '"canary"' },
        { type: 'progress', data: '"canary"' },
        ...events,
      ],
    });
  }
  await post('signalWorkflow', { gid: 'broken', name: 'approval', data: '"canary"' });
  await send(
    node,
    `GET /api/dtmsvr/subscribe?topic=news&url=${encodeURIComponent(url(200))}`,
    ADMIN,
  );
  await send(node, 'GET /v1/audit?canary', {
    ...bearer('assent_canary'),
    cookie: 'assent-login=canary',
  });
  await until(async () => (await node.v1('GET /v1/alerts', {}, ADMIN)).alerts.length > 0);
  for (const gid of GIDS)
    expect((await send(node, `GET /api/dtmsvr/query?gid=${gid}`, ADMIN)).text, gid).toMatch(CANARY);

  const operator = await tokenAt(node, { name: 'ada', role: 'operator' });
  const { cookie } = await loginAt(node, operator);
  const seen = new Map<string, string>();
  for (const gid of GIDS) {
    for (const verb of ['retry', 'abort', 'force-stop']) {
      const route = `POST /v1/transactions/${gid}/${verb}`;
      seen.set(
        route,
        (await send(node, route, operator, { dryRun: true, reason: 'to look' })).text,
      );
    }
  }
  const routes = [
    ...Object.keys(RULES),
    'GET /api/dtmsvr/query?gid={gid}',
    'GET /api/dtmsvr/queryWorkflow?gid={gid}',
    'GET /api/dtmsvr/all?gid={gid}',
  ]
    .filter((name) => name.startsWith('GET ') && name !== 'GET /v1/events')
    .map((name) =>
      name.replace('{name}', 'news').replace('{target}', encodeURIComponent(`http://${host}`)),
    )
    .flatMap((name) => GIDS.map((gid) => name.replace('{gid}', gid)));
  for (const route of new Set(routes)) seen.set(route, (await send(node, route, operator)).text);
  expect(seen.get('GET /v1/stuck')).toContain(host);
  seen.set('tokens', (await send(node, 'GET /v1/tokens', ADMIN)).text);
  seen.set('settings', printConfig({ config: node.config, origins: new Map(), warnings: [] }));
  for (const [at, record] of node.logger.records.entries())
    seen.set(`log ${at}`, inspect(record, { depth: 9 }));
  const secrets = [operator['authorization']!.slice(-64), cookie.slice(-64)];
  expect(
    [...seen].filter(
      ([, text]) => CANARY.test(text) || secrets.some((secret) => text.includes(secret)),
    ),
  ).toEqual([]);
});

it.each(['alerts.webHook', 'security.adminToken', 'security.oidcClientSecret'])(
  'the complaint about a wrong %s does not quote it',
  (name) => {
    expect(() => configWith({ [name]: 'canary' })).toThrow(name);
    expect(() => configWith({ [name]: 'canary' })).not.toThrow(CANARY);
  },
);
