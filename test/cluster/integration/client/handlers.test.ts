// A real node calls branches and callbacks in real frameworks, and checks a callback URL at the start.

import { describe, expect, it, onTestFinished } from 'vitest';
import {
  type AssentClient,
  branchHandler,
  createClient,
  newGid,
  UsageError,
  type WorkflowEngine,
} from '../../../../src/client/index.ts';
import { listen, MOUNTS, type Mount, PREFIX } from '../../../support/frameworks.ts';
import { freePort } from '../../../support/free-ports.ts';
import { threeNodes } from '../lib/fixture.ts';

const on = threeNodes('', 1);
const mountOf = (name: string): Mount => new Map(MOUNTS).get(name)!;

function newClient(protocol: 'http' | 'grpc' = 'http'): AssentClient {
  const { url, grpcAddress } = on.cluster.node(1);
  const client = createClient({ endpoints: [protocol === 'http' ? url : grpcAddress], protocol });
  onTestFinished(() => client.close());
  return client;
}

/** `callback` makes the engine's URL from the right one. */
async function deploy(
  mount: Mount,
  client: AssentClient,
  callback = (url: string) => url,
): Promise<WorkflowEngine> {
  const origin = await listen((request, response) => listener(request, response));
  const engine = client.workflows({ callback: callback(`${origin}${PREFIX}/callback`) });
  const listener = await mount({ '/callback': engine });
  return engine;
}

async function unfinished(): Promise<unknown> {
  const answer = await fetch(`${on.cluster.node(1).url}/api/dtmsvr/all?status=prepared`);
  return ((await answer.json()) as { readonly transactions: unknown }).transactions;
}

describe.each([
  'Fetch',
  'Fastify',
  'Express 4 behind express.json()',
  'Express 5 behind express.json()',
])('%s', (name) => {
  it('serves a saga whose results contain the reserved words, and a step without a payload', async () => {
    const payloads: unknown[] = [];
    const step = branchHandler((_branch, payload) => {
      payloads.push(payload);
      return { note: 'FAILURE is ONGOING' };
    });
    const action = `${await listen(await mountOf(name)({ '/step': step }))}${PREFIX}/step`;
    await newClient()
      .saga({ waitResult: true })
      .add({ action, compensate: '', payload: { a: 1 } })
      .add({ action, compensate: '' })
      .submit();
    expect(payloads).toEqual([{ a: 1 }, null]);
  });

  it('resumes a workflow with the exact bytes of any input', async () => {
    const client = newClient();
    const engine = await deploy(mountOf(name), client);
    const interrupted = new Set<string>();
    engine.register(
      'echo',
      async ({ gid }, data) => {
        if (interrupted.has(gid)) return data;
        interrupted.add(gid);
        throw new Error('interrupted');
      },
      { transaction: { retryIntervalSeconds: 1 } },
    );
    const inputs = ['{ "id": 12345678901234567890 }', '', 'null', 'text', '1'.repeat(200_000)];
    const resumed = [...inputs, Uint8Array.of(0xff, 0)].map(async (input) => {
      const gid = newGid();
      await expect(engine.execute('echo', gid, input)).rejects.toThrow('interrupted');
      await expect.poll(() => client.queryStatus(gid), { interval: 100 }).toBe('succeed');
      expect(Buffer.from(await engine.execute('echo', gid, input))).toEqual(Buffer.from(input));
    });
    await Promise.all([...resumed, engine.verify()]);
  });
});

it('a callback without a body does not create a workflow', async () => {
  const client = newClient();
  const engine = client
    .workflows({ callback: on.participant.url('unused') })
    .register('w', async () => '');
  const { status, body } = await engine.serveCallback(
    'gid=no&trans_type=workflow&branch_id=00&op=w',
  );
  expect(status).toBe(500);
  expect(body).toMatchInlineSnapshot(`"{"message":"the coordinator has no workflow no"}"`);
  expect(await client.query('no')).toBeUndefined();
});

it('verify works over gRPC', async () => {
  const engine = await deploy(mountOf('Fastify'), newClient('grpc'));
  await expect(engine.verify()).resolves.toBeUndefined();
});

it('verify names what is wrong with a callback, and leaves nothing unfinished', async () => {
  const client = newClient();
  const closed = `http://127.0.0.1:${await freePort()}/callback?secret=s3cret`;
  const engines = [
    await deploy(mountOf('Fetch'), client, (url) => `${url}s`),
    client.workflows({ callback: closed }),
  ];
  const errors = await Promise.all(
    engines.map((engine) => engine.verify().catch((error: unknown) => error)),
  );
  for (const error of errors) expect(error).toBeInstanceOf(UsageError);
  expect(errors.map(String)).toEqual([
    expect.stringMatching(/http:.*\/callbacks: .*404/),
    expect.stringMatching(/refused/i),
  ]);
  expect(errors.join()).not.toContain('s3cret');
  expect(await unfinished()).toEqual([]);
});
