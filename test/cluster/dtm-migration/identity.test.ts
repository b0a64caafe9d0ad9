// A store and a cluster that do not belong together, on real servers. It needs no dtm.

import { existsSync } from 'node:fs';
import { createServer } from 'node:http';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { OutputOf } from '../../../src/contract/command.ts';
import { assent, launch } from '../../support/command.ts';
import { recordedBolt } from '../../support/dtm-bolt.ts';
import { freePorts } from '../../support/free-ports.ts';
import { served } from '../../support/guarded-callers.ts';
import { LocalCluster } from '../../support/local-cluster.ts';
import { v1At } from '../../support/v1.ts';
import { SERVERS, type Stored, type StoreServer, startStoreServer } from './filled-stores.ts';

/** Nobody listens there, so what is unfinished stays so. */
const DOWN = 'http://127.0.0.1:1';

function saga(gid: string, status: string, path = 'pay'): Stored {
  const rows = [
    ['01', 'compensate', `${DOWN}/${path}/undo`, 'prepared'],
    ['01', 'action', `${DOWN}/${path}`, status === 'succeed' ? 'succeed' : 'prepared'],
  ] as const;
  return { gid, type: 'saga', status, rows };
}

function tcc(gid: string, status = 'prepared'): Stored {
  const rows = ['cancel', 'confirm'].map((op) => ['01', op, `${DOWN}/${op}`, 'prepared'] as const);
  return { gid, type: 'tcc', status, rows };
}

async function startAssent() {
  const cluster = await LocalCluster.create({ nodes: 1 });
  onTestFinished(() => cluster.destroy());
  await cluster.startAll();
  const { url, grpcAddress } = cluster.node(1);
  const environment = { ASSENT_ENDPOINTS: url };
  const run = (line: string) => assent(line, environment);
  return {
    url,
    run,
    v1: v1At(url),
    async import(store: { readonly options: string }, more = '') {
      const { code, stdout, stderr } = await run(
        `import dtm ${store.options} --yes --json ${more}`,
      );
      const report = JSON.parse(stdout || '{}') as Partial<OutputOf<'import'>>;
      return { code, said: stdout + stderr, ...report };
    },
    async router(store: { readonly options: string }) {
      const dtm = await served(createServer((_request, response) => response.end('from dtm')));
      const [port, grpcPort] = await freePorts(2);
      const router = launch(
        `cutover serve ${store.options} --dtm ${dtm.url} --dtm-grpc ${dtm.url} --grpc-endpoints ${grpcAddress} --host 127.0.0.1 --port ${port} --grpc-port ${grpcPort}`,
        environment,
      );
      onTestFinished(async () => {
        await router.interrupt();
      });
      await expect.poll(() => router.seen.stdout + router.seen.stderr).not.toBe('');
      const query = async (gid: string) =>
        (await fetch(`http://127.0.0.1:${port}/api/dtmsvr/query?gid=${gid}`)).text();
      return { ...router, query };
    },
  };
}

const COMPLETE = { code: 0, isComplete: true, problems: [] };
const refusal = (text: string) => ({
  code: expect.toSatisfy((code: number) => code > 0) as number,
  said: expect.stringContaining(text) as string,
});

describe.each(SERVERS)('on %s', (kind) => {
  let server: StoreServer;
  beforeAll(async () => {
    server = await startStoreServer(kind);
  }, 120_000);
  afterAll(() => server.stop());

  it('a rehearsal with another store does not make the router skip dtm', async () => {
    const cluster = await startAssent();
    const rehearsal = await server.fill([saga('test', 'succeed')]);
    const live = await server.fill([saga('paid', 'succeed'), tcc('hold')]);
    expect(await cluster.import(rehearsal)).toMatchObject(COMPLETE);
    const router = await cluster.router(live);
    await expect.poll(() => router.seen.stdout).toContain('another store');
    expect(await router.query('hold')).toBe('from dtm');
    expect(await cluster.import(live)).toMatchObject(refusal('another store'));
    expect(await live.statusOf('hold')).toBe('prepared');

    expect(await cluster.run('cutover reset --yes')).toMatchObject({ code: 0 });
    for (const phase of ['split', 'hold'])
      expect(await cluster.run(`cutover ${phase}`)).toMatchObject({ code: 0 });
    expect(await cluster.import(live)).toMatchObject({ ...COMPLETE, imported: 2 });
    expect(await router.query('hold')).toContain('"status":"prepared"');
    expect(await cluster.import(rehearsal)).toMatchObject(refusal('does not know'));
  });

  it('a new cluster does not trust what an earlier one has moved', async () => {
    const [first, second] = await Promise.all([startAssent(), startAssent()]);
    const store = await server.fill([saga('debited', 'submitted'), saga('old', 'succeed')]);
    expect(await first.import(store)).toMatchObject({ ...COMPLETE, imported: 2 });
    const again = await first.import(store);
    expect(again).toMatchObject({ ...COMPLETE, imported: 0, unfinished: { inAssent: 1 } });
    expect(await second.import(store)).toMatchObject(refusal('does not know'));
    const router = await second.router(store);
    expect((await router.ended).stderr).toContain('does not know');

    await store.deleteMark();
    expect(await second.import(store)).toMatchObject({
      isComplete: false,
      problems: [
        { gid: 'debited', problem: expect.stringContaining('does not have it') as string },
      ],
    });
  });

  it('an interrupted import goes on only in its own cluster, unless another adopts it', async () => {
    const [wrong, right] = await Promise.all([startAssent(), startAssent()]);
    // A finished record is checked only after the fence.
    const store = await server.fill([tcc('hold'), saga('own', 'succeed')]);
    await fetch(`${wrong.url}/api/dtmsvr/prepare`, {
      method: 'POST',
      body: JSON.stringify({ gid: 'own', trans_type: 'tcc' }),
    });
    expect(await wrong.import(store)).toMatchObject({ isComplete: false, imported: 1 });
    expect(await store.statusOf('hold')).toBe('moving-prep');
    expect(await right.import(store)).toMatchObject(refusal('does not know'));
    await store.deleteMark();
    expect(await right.import(store)).toMatchObject(refusal('does not know'));
    const lookUp = { gids: ['hold'] };
    expect(await right.v1('POST /v1/migration/lookup', lookUp)).toEqual({ found: ['absent'] });

    expect(await right.import(store, '--adopt')).toMatchObject({ ...COMPLETE, imported: 2 });
    expect(await wrong.import(store, '--skip-invalid')).toMatchObject(refusal('does not know'));
  });

  it('a second store with the same gids is refused, and after a reset compared', async () => {
    const cluster = await startAssent();
    const one = await server.fill([saga('order-1', 'succeed'), saga('order-2', 'succeed')]);
    const open = await server.fill([saga('order-1', 'submitted')]);
    const other = await server.fill([
      saga('order-1', 'succeed'),
      saga('order-2', 'succeed', 'ship'),
    ]);
    expect(await cluster.import(one)).toMatchObject(COMPLETE);
    expect(await cluster.import(open)).toMatchObject(refusal('another store'));
    await cluster.run('cutover reset --yes');
    expect(await cluster.import(open)).toMatchObject({
      isComplete: false,
      problems: [{ gid: 'order-1' }],
    });
    expect(await open.statusOf('order-1')).toBe('submitted');
    expect(await cluster.import(other)).toMatchObject({
      isComplete: false,
      problems: [
        { gid: 'order-2', problem: expect.stringContaining('its work differs') as string },
      ],
    });
  });

  it('a migration that was begun without an id goes on, and gets one', async () => {
    const cluster = await startAssent();
    const store = await server.fill([tcc('hold', 'moving-prep'), saga('old', 'succeed')]);
    await cluster.v1('POST /v1/migration/phase', { phase: 'import' });
    expect(await cluster.import(store)).toMatchObject({ ...COMPLETE, imported: 2 });
    expect((await cluster.v1('GET /v1/migration', {})).id).toMatch(/^[0-9a-f]{32}$/);
    expect(await store.statusOf('hold')).toBe('moved-prep');
  });
});

it('on bolt, a store belongs to one cluster, which can also adopt it when it is sealed', async () => {
  const [first, second] = await Promise.all([startAssent(), startAssent()]);
  const path = recordedBolt();
  const [store, other] = [path, recordedBolt()].map((one) => ({ options: `--bolt-file ${one}` }));
  expect(await first.import(store!, '--dry-run')).toMatchObject({ code: 0, problems: [] });
  expect(existsSync(`${path}.assent`)).toBe(false);
  expect(await first.import(store!)).toMatchObject({ ...COMPLETE, imported: 451 });
  expect(await first.import(other!)).toMatchObject(refusal('another store'));
  expect(await (await first.router(other!)).query('open')).toBe('from dtm');
  expect(await second.import(store!)).toMatchObject(refusal('does not know'));
  expect(await second.import(store!, '--adopt')).toMatchObject({ ...COMPLETE, imported: 451 });
});
