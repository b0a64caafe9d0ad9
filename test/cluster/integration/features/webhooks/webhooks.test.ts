// Web hooks on real nodes. The library of Standard Webhooks checks the signatures.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { Webhook } from 'standardwebhooks';
import { expect, it, onTestFinished } from 'vitest';
import { assent } from '../../../../support/command.ts';
import { LocalCluster, until } from '../../../../support/local-cluster.ts';
import { v1At } from '../../../../support/v1.ts';
import { thrownBy } from '../../../../support/wording.ts';
import { startCluster } from '../../../../unit/server/real-nodes.ts';
import { NO_CALLS, saga } from '../../lib/client.ts';
import { ERROR, FAILURE, Participant, type ReceivedCall } from '../../lib/participant.ts';

const LONG_WAIT = { timeout: 60_000, interval: 50 };
const PACE_MS = 20;
const name = 'ledger';

function verified(secret: string | null, { body, headers }: ReceivedCall) {
  return new Webhook(secret!).verify(body, headers as Record<string, string>) as {
    id: string;
    data: { gid: string; status: string };
  };
}

async function service(): Promise<Participant> {
  const participant = await Participant.start();
  onTestFinished(() => participant.stop());
  return participant;
}

async function oneNode() {
  const [cluster, receiver] = await Promise.all([
    startCluster([1], { 'logging.level': 'debug' }),
    service(),
  ]);
  onTestFinished(cluster.close);
  const node = cluster.nodes[0]!;
  const becomes = (figures: object) =>
    expect
      .poll(() => node.v1('GET /v1/webhooks', {}), LONG_WAIT)
      .toMatchObject({ webhooks: [figures] });
  return { node, receiver, becomes };
}

it('every change of status arrives with a valid signature, although the leader is killed under load', async () => {
  const [cluster, bank, receiver] = await Promise.all([
    LocalCluster.create({ nodes: 3 }),
    service(),
    service(),
  ]);
  onTestFinished(() => cluster.destroy());
  await cluster.startAll();
  const leader = await cluster.leader();
  const { url } = cluster.nodes.find((node) => node !== leader)!;
  const v1 = v1At(url);
  const { secret } = await v1('POST /v1/webhooks', { name, url: receiver.url('events') });
  const owed: string[] = [];
  const loaded = new AbortController();
  onTestFinished(() => loaded.abort());
  const clients = Array.from({ length: 8 }, async (_, client) => {
    const fails = client % 2 === 0;
    const steps = [
      { action: fails ? bank.on('no', FAILURE) : bank.url('yes'), compensate: bank.url('undo') },
    ];
    for (let at = 0; !loaded.signal.aborted; at += 1) {
      const gid = `g${client}-${at}`;
      for (const status of ['submitted', ...(fails ? ['aborting', 'failed'] : ['succeed'])])
        owed.push(`${gid} ${status}`);
      await until(`${gid} is accepted`, LONG_WAIT.timeout, async () => {
        const answer = await fetch(`${url}/api/dtmsvr/submit`, {
          method: 'POST',
          body: JSON.stringify(saga(gid, steps)),
        });
        return /SUCCESS|FAILURE/.test(await answer.text()) || undefined;
      });
      await pause(PACE_MS);
    }
  });
  await receiver.called('events', 300, LONG_WAIT.timeout);
  // The requests that the leader has open at its death do not count as arrived.
  receiver.on('events', { hang: true });
  const hungFrom = receiver.calls.length;
  await receiver.called('events', hungFrom + 20, LONG_WAIT.timeout);
  cluster.signal(leader.id, 'SIGKILL');
  const hung = receiver.calls.splice(hungFrom);
  receiver.on('events', {});
  await receiver.called('events', hungFrom + 500, LONG_WAIT.timeout);
  loaded.abort();
  await Promise.all(clients);

  await expect
    .poll(() => v1('GET /v1/webhooks', {}).catch(() => undefined), LONG_WAIT)
    .toMatchObject({
      webhooks: [{ waiting: 0, delivered: owed.length, deadLetters: 0, dropped: 0 }],
    });
  const events = receiver.calls.map((call) => verified(secret, call));
  const byId = new Map(events.map(({ id, data }) => [id, `${data.gid} ${data.status}`]));
  expect([...byId.values()].sort()).toEqual(owed.sort());
  const bodies = new Set(receiver.calls.map(({ body }) => body));
  expect(hung.filter(({ body }) => !bodies.has(body))).toEqual([]);
}, 180_000);

it('a dead letter comes again with its id and with both secrets of a rotation, and no secret is shown twice', async () => {
  const { node, receiver, becomes } = await oneNode();
  const url = `${receiver.on('events', { ...ERROR, body: 'canary' }, {}).replace('//', '//a:canary@')}?key=canary`;
  const first = await node.v1('POST /v1/webhooks', {
    name,
    url,
    statuses: ['succeed'],
    attemptsMax: 1,
  });
  await node.submit(saga('g', [NO_CALLS], { payloads: ['"canary"'] }));
  await becomes({ deadLetters: 1, lastFailure: { reason: 'status 500' } });
  expect(await node.metric('assent_webhook_dead_letters{hook="ledger"}')).toBe(1);
  const { deadLetters } = await node.v1('GET /v1/webhooks/{name}/dead-letters', { name });
  const second = await node.v1('POST /v1/webhooks/{name}/rotate', { name });
  await node.v1('POST /v1/webhooks/{name}/redeliver', { name });
  await becomes({ deadLetters: 0, delivered: 1 });
  const time: unknown = expect.stringMatching(/^\d{4}-.*Z$/);
  for (const { secret } of [first, second]) {
    expect(verified(secret, receiver.calls[1]!)).toEqual({
      id: deadLetters[0]!.id,
      type: 'transaction.succeed',
      timestamp: time,
      data: {
        gid: 'g',
        type: 'saga',
        status: 'succeed',
        previousStatus: 'submitted',
        forced: false,
        createdAt: time,
      },
    });
  }

  const third = await node.v1('POST /v1/webhooks/{name}/rotate', { name, graceMs: 1 });
  await expect.poll(() => Date.now()).toBeGreaterThan(third.webhook.previousExpiresAtMs!);
  await node.v1('POST /v1/webhooks/{name}/test', { name });
  expect(verified(third.secret, receiver.calls[2]!)).toMatchObject({ type: 'webhook.test' });
  expect(() => verified(second.secret, receiver.calls[2]!)).toThrow('No matching signature');

  const seen = JSON.stringify([
    deadLetters,
    await node.v1('POST /v1/webhooks', { name: 'b', url: 'ftp://canary' }).catch(String),
    await node.v1('GET /v1/webhooks', {}),
    await node.v1('DELETE /v1/webhooks/{name}', { name }),
    await node.v1('GET /v1/audit', {}),
    node.logger.records,
  ]);
  for (const action of ['add', 'rotate', 'redeliver', 'test', 'remove'])
    expect(seen).toContain(`"webhook.${action}"`);
  expect(seen).not.toMatch(/canary|whsec_/);
}, 120_000);

it('the command check warns of dead letters, and fails when a hook has lost an event', async () => {
  const { node, receiver, becomes } = await oneNode();
  const check = async () => {
    const ASSENT_ENDPOINTS = `http://127.0.0.1:${node.config.listen.httpPort}`;
    const { code, stdout } = await assent('check', { ASSENT_ENDPOINTS });
    return `${code} ${stdout}`;
  };
  await node.v1('POST /v1/webhooks', {
    name,
    url: receiver.on('events', ERROR),
    statuses: ['succeed'],
    attemptsMax: 1,
    eventsMax: 1,
  });
  expect(await check()).toMatch(/ok +webhooks/);
  await node.submit(saga('dead', [NO_CALLS]));
  await becomes({ deadLetters: 1 });
  expect(await check()).toMatch(/warning +webhooks +ledger has 1 dead letter/);
  await node.submit(saga('lost', [NO_CALLS]));
  await becomes({ dropped: 1 });
  expect(await check()).toMatch(
    /^5 .*problem +webhooks +ledger has dropped 1 event.*webhook list/s,
  );
}, 120_000);

it('the egress policy holds when a hook is added, and for a connection that is open already', async () => {
  const { node, receiver, becomes } = await oneNode();
  await expect(
    node.v1('POST /v1/webhooks', {
      name,
      url: `http://127.0.0.1:${node.config.listen.httpPort}/v1/node`,
    }),
  ).rejects.toThrow('egress');
  await node.v1('POST /v1/webhooks', {
    name,
    url: receiver.url('events'),
    attemptsMax: 1,
    inflightMax: 1,
  });
  await node.submit(saga('before', [NO_CALLS]));
  await becomes({ delivered: 2 });
  await node.v1('POST /v1/settings', { values: { 'egress.deny': '127.0.0.0/8' } });
  await node.submit(saga('after', [NO_CALLS]));
  await becomes({
    deadLetters: 2,
    lastFailure: { reason: expect.stringContaining('egress') as unknown },
  });
  expect(receiver.calls).toHaveLength(2);
}, 120_000);

it('410 pauses a webhook, whose events reach its new URL with the old secret after Retry-After', async () => {
  const { node, receiver, becomes } = await oneNode();
  const old = createServer((request, response) => {
    response.writeHead(request.url === '/gone' ? 410 : 503, { 'retry-after': '3600' }).end();
  });
  onTestFinished(() => old.close().closeAllConnections());
  await once(old.listen(0, '127.0.0.1'), 'listening');
  const origin = `http://127.0.0.1:${(old.address() as AddressInfo).port}`;
  const hook = { name, url: `${origin}/gone`, statuses: ['succeed' as const], attemptsMax: 2 };
  const { secret } = await node.v1('POST /v1/webhooks', hook);
  await node.submit(saga('g', [NO_CALLS]));
  await becomes({ paused: { gone: true }, waiting: 1 });
  expect(
    await thrownBy(node.v1('POST /v1/webhooks/{name}', { name }), { code: 'BAD_REQUEST' }),
  ).toMatchInlineSnapshot(`"an edit needs at least one field to change"`);
  await expect(node.v1('POST /v1/webhooks/{name}', { name, url: 'ftp://a' })).rejects.toThrow(
    'url must',
  );

  await node.v1('POST /v1/webhooks/{name}', { name, url: `${origin}/busy` });
  await node.v1('POST /v1/webhooks/{name}/resume', { name });
  await becomes({
    lastFailure: { reason: 'status 503' },
    notBeforeMs: expect.any(Number) as number,
  });
  await node.v1('POST /v1/webhooks/{name}', { name, url: receiver.url('events') });
  await becomes({ paused: null, waiting: 0, delivered: 1, deadLetters: 0 });
  expect(verified(secret, receiver.calls.at(-1)!).data.gid).toBe('g');
  const { records } = await node.v1('GET /v1/audit', { action: 'webhook.' });
  expect(
    records
      .map(({ action }) => action)
      .sort()
      .join(),
  ).toBe('webhook.add,webhook.edit,webhook.edit,webhook.pause,webhook.resume');
});
