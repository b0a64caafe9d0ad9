// The presets with a real node, in workflows and in sagas. The mock responds in the form of each
// provider's specification. The Go SDK plays the same scenes.

import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, it } from 'vitest';
import * as sdk from '../../../../src/client/index.ts';
import type { ProviderName } from '../../../../src/client/providers/data.ts';
import type { CompensatedCall } from '../../../../src/client/providers/types.ts';
import { LocalCluster } from '../../../support/local-cluster.ts';

interface Scene {
  readonly what: string;
  readonly provider: ProviderName;
  /** `idOfFirst` points to the step's id in the first step's response. */
  readonly steps: readonly { readonly operation: string; readonly idOfFirst?: string }[];
  /** A later step is refused. */
  readonly isRolledBack?: true;
  /** In `body`, KEY stands for the call's key. */
  readonly calls: readonly { path: string; body?: object; status: number; response: object }[];
  /** `open`: the last call is repeated. */
  readonly end: 'succeed' | 'failed' | 'open';
}
type Operations<Step> = Readonly<Record<string, (options: object) => Step>>;

const SCENES = JSON.parse(
  readFileSync(
    new URL('../../../../sdk/go/providers/testdata/scenes.json', import.meta.url),
    'utf8',
  ),
) as readonly Scene[];
const PRESETS = { stripe: sdk.stripe, adyen: sdk.adyen, paypal: sdk.paypal, square: sdk.square };
const WAIT = { timeout: 60_000, interval: 200 };
const PATTERNS = ['workflow', 'saga'] as const;

/** The calls by gid, which is the first segment of the provider's base URL. */
const seen = new Map<string, { path: string; body: object; key: string }[]>();
const sceneOf = (gid: string): Scene => SCENES[Number.parseInt(gid, 10)]!;
const presetOf = (gid: string): unknown => PRESETS[sceneOf(gid).provider].at(`${origin}/${gid}`);
let origin: string;
let cluster: LocalCluster;
let client: sdk.AssentClient;
let worker: sdk.Worker;

const payment = sdk.createWorkflow({
  name: 'payment',
  retryInterval: '1s',
  async run(flow) {
    const { steps, isRolledBack } = sceneOf(flow.gid);
    const preset = presetOf(flow.gid) as Operations<CompensatedCall<Record<string, string>>>;
    let first: Record<string, string> | undefined;
    for (const { operation, idOfFirst, ...options } of steps) {
      const id = idOfFirst === undefined ? {} : { id: first?.[idOfFirst.slice(1)] };
      const result = await flow.call(operation, preset[operation]!({ ...options, ...id }));
      first ??= result;
    }
    if (isRolledBack) throw new sdk.FailureError('sold out');
  },
});

function submitSaga(gid: string): Promise<void> {
  const { steps, isRolledBack } = sceneOf(gid);
  const preset = (presetOf(gid) as { saga: Operations<sdk.SagaStep> }).saga;
  const saga = client.saga({ gid, retryIntervalSeconds: 1 });
  for (const { operation, idOfFirst: path, ...options } of steps) {
    const id = path === undefined ? {} : { id: { step: steps[0]?.operation, path } };
    saga.add(preset[operation]!({ name: operation, ...options, ...id }));
  }
  if (isRolledBack) saga.add({ action: `${origin}/sold-out`, compensate: '' });
  return saga.submit();
}

const server = createServer((request, response) => {
  void text(request).then(async (sent) => {
    const { url = '', headers } = request;
    if (url.startsWith('/sold-out'))
      return response.writeHead(409, { 'assent-barrier': 'none' }).end();
    if (url.startsWith('/callback')) {
      const answer = await worker.serveCallback(url, Buffer.from(sent));
      return response.writeHead(answer.status, answer.headers).end(answer.body);
    }
    const [, gid = '', path = ''] = /^\/([^/]+)(.*)/.exec(url) ?? [];
    const { provider, calls } = sceneOf(gid);
    const key = headers[provider === 'paypal' ? 'paypal-request-id' : 'idempotency-key'] as string;
    const body =
      provider === 'stripe' || request.method === 'GET'
        ? Object.fromEntries(new URLSearchParams(sent))
        : (JSON.parse(sent.replace(key, 'KEY')) as object);
    const call = calls[Math.min(seen.get(gid)!.push({ path, body, key }), calls.length) - 1]!;
    return response.writeHead(call.status).end(JSON.stringify(call.response));
  });
});

beforeAll(async () => {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  cluster = await LocalCluster.create({ nodes: 1 });
  await cluster.startAll();
  client = sdk.createClient({ endpoints: [cluster.node(1).url] });
  const options = {
    callback: `${origin}/callback`,
    verifyCallback: false,
    onError: () => undefined,
  };
  worker = client.worker({ ...options, workflows: [payment] });
  // All at once, because they mostly wait for retries.
  for (const gid of PATTERNS.flatMap((pattern) => SCENES.map((_, at) => `${at}-${pattern}`))) {
    seen.set(gid, []);
    await (gid.endsWith('saga') ? submitSaga(gid) : worker.start(payment, undefined, { gid }));
  }
});

afterAll(async () => {
  await cluster.destroy();
  server.closeAllConnections();
  server.close();
});

describe.for(PATTERNS)('in a %s', (pattern) => {
  it.for(SCENES)('$provider: $what', async (scene, { expect }) => {
    const { calls, end } = scene;
    const gid = `${SCENES.indexOf(scene)}-${pattern}`;
    const got = seen.get(gid)!;
    const status = async (): Promise<unknown> => (await client.query(gid))?.status;
    if (end === 'open') {
      await expect.poll(() => got.length, WAIT).toBeGreaterThan(calls.length);
      expect(await status()).not.toMatch(/succeed|failed/);
    } else await expect.poll(status, WAIT).toBe(end);
    const due = end === 'open' ? [...calls, calls.at(-1)!] : calls;
    expect(end === 'open' ? got.slice(0, due.length) : got).toEqual(
      due.map(({ path, body }): unknown =>
        expect.objectContaining({ path, ...(body && { body }) }),
      ),
    );
    // A repeat has the same key, and any other call has its own, or none if it is a GET.
    const count = (field: 'key' | 'path'): number => new Set(got.map((one) => one[field])).size;
    expect([count('key'), got[0]?.key.length]).toEqual([count('path'), 36]);
  });
});
