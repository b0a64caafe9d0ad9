// A real node, a program that verifies its signatures, and a provider that wants an API key, set up
// as docs/payments.md, docs/reference/credentials.md and docs/handlers.md say.

import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import express from 'express';
import { decodeProtectedHeader } from 'jose';
import { expect, it, onTestFinished } from 'vitest';
import {
  type AssentClient,
  branchHandler,
  createClient,
  createRouter,
  createWorkflow,
  FailureError,
  generateWorkerKeys,
  typed,
} from '../../../../src/client/index.ts';
import type { ResponseOf } from '../../../../src/contract/index.ts';
import { assent } from '../../../support/command.ts';
import { listen } from '../../../support/frameworks.ts';
import { LocalCluster } from '../../../support/local-cluster.ts';
import { ANY_2XX, WITH_KEY } from '../../../support/outcomes.ts';
import { masked } from '../../../support/wording.ts';
import { folderWith, service } from '../../../unit/server/participants/credentials/fixture.ts';

const LONG_WAIT = { timeout: 30_000 };
const newSecret = (): string => randomBytes(24).toString('hex');

/** It echoes the key that it gets, as some providers do. */
async function startProvider() {
  const account = { key: newSecret(), accepted: [] as string[] };
  const served = await service(({ headers: { authorization }, url, body }, response) => {
    const isValid = authorization === `Bearer ${account.key}`;
    if (isValid) account.accepted.push(`${url} ${body.toString()}`);
    response.writeHead(isValid ? 200 : 401).end(JSON.stringify({ id: 'ch_1', authorization }));
  });
  return { ...served, account };
}

async function startNode(providerUrl: string, key: string) {
  const files = folderWith({
    key,
    'credentials.yaml': `targets:
  - target: ${providerUrl}
    pathPrefix: /v1
    tokens: [shop]
    headers:
      Authorization: { prefix: Bearer, file: key }
`,
  });
  const cluster = await LocalCluster.create({ nodes: 1 });
  onTestFinished(() => cluster.destroy());
  const { url, settings, directory } = cluster.node(1);
  const adminToken = newSecret();
  const run = async (line: string): Promise<string> => {
    const ran = await assent(line, { ASSENT_ENDPOINTS: url, ASSENT_TOKEN: adminToken });
    expect(ran.code, `${line}: ${ran.stderr}`).toBe(0);
    return ran.stdout;
  };
  await run(`signing-key create ${files.path('keys.json')} --algorithm EdDSA`);
  Object.assign(settings, {
    'participants.credentialsFile': files.path('credentials.yaml'),
    'participants.signingKeysFile': files.path('keys.json'),
    'security.adminToken': adminToken,
    'logging.level': 'debug',
    'api.operationTimeoutMs': '30s',
    'transactions.requestTimeoutMs': '30s',
    'log.segmentBytes': '8MiB',
    'log.ballastBytes': '0',
  });
  await cluster.startAll();
  const tokenOf = async (name: string, role = 'service'): Promise<string> => {
    const made = await run(`token create ${name} --role ${role} --yes --json`);
    return (JSON.parse(made) as { secret: string }).secret;
  };
  const log = (): string => readFileSync(join(directory, 'node.log'), 'utf8');
  return { url, files, run, tokenOf, log };
}

/** The shop has a wallet of its own, and a workflow that takes money from it and from a card. */
async function startShop() {
  const provider = await startProvider();
  const node = await startNode(provider.url, provider.account.key);
  const { privateKeys, publicKeys } = generateWorkerKeys('shop');
  node.files.write({ 'worker.json': JSON.stringify(privateKeys) });
  const clientOf = async (name: string, more = {}): Promise<AssentClient> => {
    const made = createClient({ endpoints: [node.url], token: await node.tokenOf(name), ...more });
    onTestFinished(() => made.close());
    return made;
  };
  const headers = { Authorization: { prefix: 'Bearer', file: node.files.path('key') } };
  const client = await clientOf('shop', {
    signingKeys: { file: node.files.path('worker.json') },
    targets: [{ target: provider.url, pathPrefix: '/v1', headers }],
  });

  const app = express();
  const url = await listen(app);
  const order = createWorkflow({
    name: 'order',
    input: typed<{ cents: number }>(),
    signals: { shipped: typed<boolean>() },
    async run(flow, { cents }) {
      const refund = { url: `${url}/refund` };
      await flow.call('wallet', { url: `${url}/debit`, payload: { cents }, compensate: refund });
      await flow.call('card', {
        url: `${provider.url}/v1/charges`,
        ...WITH_KEY,
        encoding: 'form',
        payload: { amount: cents },
        result: typed<{ id: string }>(),
        compensate: {
          url: `${provider.url}/v1/refunds`,
          payload: {},
          inputs: { charge: '/id' },
          outcome: ANY_2XX,
        },
      });
      if (!(await flow.waitFor('shipped'))) throw new FailureError('lost in the post');
    },
  });
  const worker = client.worker({ callback: `${url}/callback`, workflows: [order] });
  onTestFinished(() => worker.halt());

  const booked: string[] = [];
  const book = (sign: number) =>
    branchHandler(typed<{ cents: number }>(), ({ gid, op }, { cents }) => {
      booked.push(`${gid} ${op} ${sign * cents}`);
    });
  const decline = branchHandler(() => {
    throw new FailureError('sold out');
  });
  const signatures = new Map<string, string>();
  app.use((request, _response, next) => {
    signatures.set(request.path, String(request.headers['assent-signature']));
    next();
  });
  app.use(
    createRouter(
      { '/debit': book(-1), '/refund': book(1), '/decline': decline, '/callback': worker },
      {
        signature: {
          keys: { url: `${node.url}/v1/signing-keys` },
          workerKeys: { shop: publicKeys },
          audience: url,
          callers: ['shop'],
        },
      },
    ).express,
  );
  /** What the transaction has recorded of its first call that was answered with 401. */
  const shown = async (gid: string): Promise<string> => {
    const rejected = async () => {
      const { rows } = JSON.parse(
        await node.run(`txn show ${gid} --json`),
      ) as ResponseOf<'GET /v1/transactions/{gid}'>;
      return rows
        .flatMap(({ attempts }) => attempts)
        .find(({ errorKind }) => errorKind === 'http_401');
    };
    await expect.poll(rejected, LONG_WAIT).toBeDefined();
    return masked((await rejected())?.answer);
  };
  return { provider, node, client, clientOf, url, order, worker, booked, signatures, shown };
}

async function post(url: string, headers: Record<string, string> = {}): Promise<string> {
  const response = await fetch(url, { method: 'POST', headers, body: '{"cents":1000000}' });
  return `${response.status} ${await response.text()}`;
}

it("the shop's own calls pass, and nobody else moves its money", async () => {
  const { provider, node, client, clientOf, url, booked, signatures, shown } = await startShop();
  const payload = { cents: 5 };
  const sale = await client
    .saga({ gid: 'sale' })
    .add({ action: `${url}/debit`, compensate: `${url}/refund`, payload })
    .add({ action: `${url}/decline`, compensate: '' })
    .run({ waitMs: LONG_WAIT.timeout });
  expect(sale).toMatchObject({ status: 'rolled-back' });

  const refund = `${url}/refund?branch_id=01&gid=sale&op=compensate&trans_type=saga`;
  const overheard = { 'assent-signature': String(signatures.get('/refund')) };
  expect(await post(refund)).toMatch(/^401 .*has no Assent-Signature/);
  expect(await post(refund, overheard)).toMatch(/^401 .*another body/);

  const ads = await clientOf('ads');
  const submit = (gid: string, action: string) =>
    ads.saga({ gid, branchHeaders: overheard }).add({ action, compensate: '', payload }).submit();
  await submit('ads-wallet', `${url}/refund`);
  expect(await shown('ads-wallet')).toMatchInlineSnapshot(
    `"POST /refund answered 401; only 200 means done: {"code":"SIGNATURE_REJECTED","message":"ads is not among the allowed callers"}"`,
  );
  await submit('ads-card', `${provider.url}/v1/refunds`);
  expect(await shown('ads-card')).toMatchInlineSnapshot(
    `"POST /v1/refunds answered 401 (the credentials of the target were withheld, because they are not for ads): {"id":"ch_1"}"`,
  );

  // An operator would choose whom the shop refunds.
  const step = { action: `${url}/nowhere`, compensate: `${url}/refund` };
  await client
    .saga({ gid: 'open' })
    .add({ ...step, compensateInputs: { cents: { path: '/cents' } } })
    .submit();
  const resolved = await fetch(`${node.url}/v1/transactions/open/resolve-branch`, {
    method: 'POST',
    headers: { authorization: `Bearer ${await node.tokenOf('ada', 'operator')}` },
    body: JSON.stringify({
      branchId: '01',
      op: 'action',
      outcome: 'succeeded',
      response: '{"cents":9}',
      reason: 'test',
    }),
  });
  expect(await resolved.text()).toContain('role admin');

  // It would be the shop's program that charges the card.
  const workflow = await fetch(`${node.url}/api/dtmsvr/prepareWorkflow`, {
    method: 'POST',
    headers: { authorization: `Bearer ${await node.tokenOf('mail')}` },
    body: JSON.stringify({
      gid: 'mail-order',
      trans_type: 'workflow',
      query_prepared: `${url}/callback`,
      custom_data: JSON.stringify({ name: 'order', data: btoa('{"cents":1}') }),
      timeout_to_fail: 1,
      retry_interval: 1,
    }),
  });
  expect(workflow.status).toBe(200);
  expect(await shown('mail-order')).toMatchInlineSnapshot(
    `"POST /callback answered 401; only 200 means done: {"code":"SIGNATURE_REJECTED","message":"mail is not among the allowed callers"}"`,
  );

  // The profile is `open`, so an unauthenticated client can subscribe.
  for (const [topic, target] of Object.entries({ wallet: url, card: `${provider.url}/v1` })) {
    const query = new URLSearchParams({ topic, url: `${target}/refund` }).toString();
    expect((await fetch(`${node.url}/api/dtmsvr/subscribe?${query}`)).status).toBe(200);
    await client.msg({ gid: topic }).addTopic(topic, payload).submit();
  }
  expect(await shown('wallet')).toMatchInlineSnapshot(
    `"POST /refund answered 401; only 200 means done: {"code":"SIGNATURE_REJECTED","message":":anonymous is not among the allowed callers"}"`,
  );
  expect(await shown('card')).toMatchInlineSnapshot(
    `"POST /v1/refund answered 401 (the credentials of the target were withheld, because they are not for shop together with :anonymous): {"id":"ch_1"}"`,
  );

  expect(booked).toEqual(['sale action -5', 'sale compensate 5']);
  expect(provider.account.accepted).toEqual([]);
}, 120_000);

it('a workflow is refunded after all secrets have rotated, and none has leaked', async () => {
  const { provider, node, client, url, order, worker, booked, signatures } = await startShop();
  const { account } = provider;
  const keysFile = node.files.path('keys.json');
  const signingKeys = () =>
    (JSON.parse(readFileSync(keysFile, 'utf8')) as { keys: { kid: string; d: string }[] }).keys;
  const secrets = [account.key, ...signingKeys().map(({ d }) => d)];
  const started = await worker.start(order, { cents: 7 }, { gid: 'order-1' });
  await expect.poll(async () => (await started.status()).waitingFor, LONG_WAIT).toMatch('shipped');

  account.key = newSecret();
  node.files.write({ key: account.key });
  await node.run(`signing-key rotate ${keysFile}`);
  await node.run('cert reload --yes');
  secrets.push(account.key, ...signingKeys().map(({ d }) => d));

  // The client's handle leaves it to the node to resume the workflow, by the callback.
  const handle = client.workflow(order, 'order-1');
  await handle.signal('shipped', false);
  await expect(handle.result()).rejects.toMatchObject({ kind: 'failed' });
  await expect.poll(() => booked, LONG_WAIT).toEqual(['order-1 action -7', 'order-1 compensate 7']);
  expect(account.accepted).toEqual(['/v1/charges amount=7', '/v1/refunds charge=ch_1']);
  expect(new Set(provider.sent('idempotency-key')).size).toBe(2);
  for (const path of ['/callback', '/refund'])
    expect(decodeProtectedHeader(String(signatures.get(path))).kid).toBe(signingKeys()[0]?.kid);

  // What the provider has got opens nothing at the shop, neither from the worker nor from the node.
  for (const { headers, url: path } of provider.seen) {
    const signature = { 'assent-signature': String(headers['assent-signature']) };
    const answer = await post(`${url}/refund`, signature);
    expect(answer, path).toMatch(/^401 /);
    expect(masked(answer), path).toMatchInlineSnapshot(
      `"401 {"code":"SIGNATURE_REJECTED","message":"the call was signed for http://127.0.0.1:PORT, which is not in the audience"}"`,
    );
  }
  expect(booked).toHaveLength(2);

  const read = async (path: string) => (await fetch(`${node.url}/api/dtmsvr/${path}`)).text();
  const texts = [
    await read('query?gid=order-1'),
    await read('all'),
    await node.run('txn show order-1 --json'),
  ];
  for (const text of texts) expect(text).toContain('order-1');
  const all = [...texts, node.log()].join();
  // dtm's query has payloads and results in base64.
  const decoded = all.replace(/[\w+/]{24,}=*/g, (word) => Buffer.from(word, 'base64').toString());
  expect(decoded).toContain('Bearer [redacted');
  const tokens = [...signatures.values()];
  expect([...secrets, ...tokens].filter((one) => (all + decoded).includes(one))).toEqual([]);
}, 120_000);
