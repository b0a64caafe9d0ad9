// An API key, an OAuth 2 client secret and the signing keys of three nodes are rotated under load, as
// docs/reference/credentials.md says. Services echo what they get, and no copy of the cluster's data may have it.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { importJWK, type JSONWebKeySet, jwtVerify } from 'jose';
import { expect, it, onTestFinished } from 'vitest';
import { assent } from '../../../support/command.ts';
import { LocalCluster } from '../../../support/local-cluster.ts';
import { eventually } from '../../../support/real-clock.ts';
import { folderWith, service } from '../../../unit/server/participants/credentials/fixture.ts';

const LANES = 8;
const secrets: string[] = [];

function newSecret(): string {
  const secret = randomBytes(24).toString('hex');
  secrets.push(secret);
  return secret;
}

function textsIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map((name) => join(folder, name))
    .filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile())
    .map((path) => readFileSync(path, 'latin1'));
}

/** A provider with an API key, a bank with OAuth 2, and a service of our own that verifies signatures. */
async function startServices() {
  const valid = {
    keys: [newSecret()],
    clientSecrets: [newSecret()],
    jwks: { keys: [] } as JSONWebKeySet,
  };
  const issued = new Map<string, string>();
  const last = { key: '', clientSecret: '', kid: '' };
  const rejected: string[] = [];
  const issuer = await service(({ headers }, response) => {
    const secret = atob(headers.authorization?.slice('Basic '.length) ?? '').replace('shop:', '');
    const token = newSecret();
    issued.set(`Bearer ${token}`, secret);
    response.end(JSON.stringify({ access_token: token, token_type: 'Bearer', expires_in: 4 }));
  });
  const provider = await service(({ headers, url = '' }, response) => {
    last.key = String(headers['x-api-key']);
    if (!valid.keys.includes(last.key)) rejected.push(`key of ${url}`);
    response.writeHead(url.startsWith('/v1/declined') ? 409 : 200).end(`{"key":"${last.key}"}`);
  });
  const bank = await service(({ headers: { authorization = '' }, url = '' }, response) => {
    last.clientSecret = issued.get(authorization) ?? '';
    if (!valid.clientSecrets.includes(last.clientSecret)) rejected.push(`token of ${url}`);
    response.writeHead(url.startsWith('/down') ? 500 : 200).end(`{"token":"${authorization}"}`);
  });
  const keyOf = ({ kid }: { kid?: string }) =>
    importJWK(valid.jwks.keys.find((key) => key.kid === kid) ?? {});
  const own = await service(({ headers, url = '' }, response) =>
    jwtVerify(String(headers['assent-signature']), keyOf, {
      audience: own.url,
      subject: 'shop',
    })
      .then(({ protectedHeader }) =>
        Object.assign(last, { kid: protectedHeader.kid?.split('.')[0] }),
      )
      .catch((error: unknown) => rejected.push(`signature of ${url}: ${String(error)}`))
      .finally(() => response.end('{}')),
  );
  return { valid, last, rejected, issuer, provider, bank, own };
}

it('no call is rejected while all secrets rotate, and no data, backup, query or log has one', async () => {
  const { valid, last, rejected, issuer, provider, bank, own } = await startServices();
  const { path, write } = folderWith({
    key: `${valid.keys.join()}\n`,
    secret: `${valid.clientSecrets.join()}\n`,
    'credentials.yaml': `targets:
  - target: ${provider.url}
    pathPrefix: /v1
    tokens: [shop]
    headers:
      X-API-Key: { file: key }
  - target: ${bank.url}
    tokens: [shop]
    oauth2: { tokenUrl: "${issuer.url}/token", clientId: shop, clientSecret: { file: secret } }
`,
  });
  const signingKeys = async (verb: string): Promise<string> => {
    expect(await assent(`signing-key ${verb} ${path('keys.json')}`)).toMatchObject({ code: 0 });
    const { keys } = JSON.parse(readFileSync(path('keys.json'), 'utf8')) as JSONWebKeySet;
    secrets.push(...keys.map(({ k }) => String(k)));
    return String(keys[0]?.kid);
  };
  await signingKeys('create');

  const cluster = await LocalCluster.create({ nodes: 3 });
  onTestFinished(() => cluster.destroy());
  const adminToken = randomBytes(32).toString('hex');
  for (const { settings } of cluster.nodes) {
    Object.assign(settings, {
      'participants.credentialsFile': path('credentials.yaml'),
      'participants.signingKeysFile': path('keys.json'),
      'security.adminToken': adminToken,
      'logging.level': 'debug',
      'api.operationTimeoutMs': '30s',
      'transactions.requestTimeoutMs': '30s',
      'log.segmentBytes': '8MiB',
      'log.ballastBytes': '0',
    });
  }
  await cluster.startAll();
  const { url } = await cluster.leader();
  const endpoints = cluster.nodes.map((node) => node.url).join();
  const run = async (line: string): Promise<string> => {
    const ran = await assent(line, { ASSENT_ENDPOINTS: endpoints, ASSENT_TOKEN: adminToken });
    expect(ran.code, `${line}: ${ran.stderr}`).toBe(0);
    return ran.stdout;
  };
  const { secret: token } = JSON.parse(
    await run('token create shop --role service --yes --json'),
  ) as { secret: string };
  const exportKeys = async (): Promise<void> => {
    const exported = await run(`signing-key export ${path('keys.json')} --audience ${own.url}`);
    valid.jwks = JSON.parse(exported) as JSONWebKeySet;
  };
  await exportKeys();
  expect(await (await fetch(`${url}/v1/signing-keys`)).json()).toEqual({ keys: [] });

  const submit = async (
    gid: string,
    actions: readonly string[],
    isAwaited = true,
  ): Promise<number> => {
    const steps = actions.map((action) => ({ action, compensate: '' }));
    const payloads = steps.map(() => '{}');
    const response = await fetch(`${url}/api/dtmsvr/submit`, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
      body: JSON.stringify({ gid, trans_type: 'saga', steps, payloads, wait_result: isAwaited }),
    });
    await response.text();
    return response.status;
  };
  const actions = [`${provider.url}/v1/charge`, `${bank.url}/pay`, `${own.url}/ship`];
  const statuses: number[] = [];
  const end = new AbortController();
  onTestFinished(() => end.abort());
  const load = Array.from({ length: LANES }, async (_, lane) => {
    for (let count = 0; !end.signal.aborted; count += 1)
      statuses.push(await submit(`load-${lane}-${count}`, actions));
  });
  const loadGoesOn = (): Promise<void> => {
    const count = statuses.length + 3 * LANES;
    return eventually(() => statuses.length >= count);
  };

  for (const isReloaded of [false, true]) {
    await loadGoesOn();
    const next = { key: newSecret(), clientSecret: newSecret(), kid: await signingKeys('rotate') };
    valid.keys.push(next.key);
    valid.clientSecrets.push(next.clientSecret);
    write({ key: '', secret: '' });
    await loadGoesOn();
    write({ key: `${next.key}\r\n`, secret: `\ufeff${next.clientSecret}` });
    if (isReloaded) await run('cert reload --yes');
    await expect.poll(() => last, { timeout: 30_000 }).toEqual(next);
    await loadGoesOn();
    Object.assign(valid, { keys: [next.key], clientSecrets: [next.clientSecret] });
    await exportKeys();
  }
  await loadGoesOn();
  end.abort();
  await Promise.all(load);
  expect([new Set(statuses), rejected]).toEqual([new Set([200]), []]);

  // The responses of these two are stored.
  expect(await submit('declined', [`${provider.url}/v1/declined`])).toBe(409);
  await submit('down', [`${bank.url}/down`], false);
  await expect.poll(() => run('txn show down --json'), { timeout: 30_000 }).toContain('[redacted]');
  const out = folderWith({});
  await run(`backup save ${out.path('backup')}`);
  await run(`debug bundle ${out.path('bundle.tar.gz')}`);
  const queries = [
    await run('txn show declined --json'),
    await run('txn show down --json'),
    await run('config list --json'),
    await run('cert show --json'),
  ];
  for (const { id } of cluster.nodes) await cluster.stop(id);
  const places = {
    queries,
    backup: [readFileSync(out.path('backup'), 'latin1')],
    data: cluster.nodes.flatMap(({ directory }) => textsIn(join(directory, 'data'))),
    logs: cluster.nodes.map(({ directory }) => readFileSync(join(directory, 'node.log'), 'latin1')),
    bundle: [
      execFileSync('tar', ['-xzOf', out.path('bundle.tar.gz')], { maxBuffer: 2 ** 28 }).toString(),
    ],
  };
  const having = (words: readonly string[]): string[] =>
    Object.entries(places).flatMap(([name, texts]) =>
      texts.some((text) => words.some((word) => text.includes(word))) ? [name] : [],
    );
  // The search does see stored responses and log lines.
  expect(having(['[redacted]'])).toEqual(expect.arrayContaining(['queries', 'backup', 'data']));
  expect(having(['this node uses new signing keys'])).toContain('logs');
  expect(having(secrets)).toEqual([]);
}, 180_000);
