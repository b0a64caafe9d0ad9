// Pruning a barrier's table, with real databases and a real node.

import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { type AssentClient, Branch, createClient, UsageError } from '../../../src/client/index.ts';
import { LocalCluster } from '../../support/local-cluster.ts';
import { type SqlServer, startMariaDb, startMeasuredPostgreSql, startMySql } from './index.ts';
import { type FakeCluster, fakeCluster } from './lib/fake-cluster.ts';
import { type Ledger, openLedger } from './lib/ledger.ts';

const ADMIN_TOKEN = 'a-token-for-the-tests-of-pruning-0123456789';
const TABLE = 'dtm_barrier.barrier';
let cluster: LocalCluster;
let clusterId: string;
let admin: AssentClient;
let viewer: AssentClient;
let service: AssentClient;

beforeAll(async () => {
  cluster = await LocalCluster.create({ nodes: 1 });
  const { url, settings } = cluster.node(1);
  settings['security.adminToken'] = ADMIN_TOKEN;
  await cluster.startAll();
  const headers = { authorization: `Bearer ${ADMIN_TOKEN}`, 'content-type': 'application/json' };
  const clientOf = async (token: object): Promise<AssentClient> => {
    const response = await fetch(`${url}/v1/tokens`, {
      method: 'POST',
      headers,
      body: JSON.stringify(token),
    });
    const { secret } = (await response.json()) as { secret: string };
    return createClient({ endpoints: [url], token: secret });
  };
  admin = createClient({ endpoints: [url], token: ADMIN_TOKEN });
  viewer = await clientOf({ name: 'pruner', role: 'viewer' });
  service = await clientOf({ name: 'shop', role: 'service', gidPrefix: 'shop-' });
  ({ clusterId } = (await (await fetch(`${url}/v1/members`, { headers })).json()) as {
    clusterId: string;
  });
  await admin.msg({ gid: 'open', delaySeconds: 86_400 }).add({ action: '' }).submit();
});
afterAll(() => cluster.destroy());

describe.each([
  ['PostgreSQL', startMeasuredPostgreSql],
  ['MariaDB', startMariaDb],
  ['MySQL', startMySql],
])('pruning on %s', (name, start) => {
  let server: SqlServer;
  let ledger: Ledger;

  beforeAll(async () => {
    const started = await start();
    if (started.kind === 'skipped') throw new Error(started.reason);
    server = started;
    ledger = await openLedger(server, 0);
  });
  afterAll(() => ledger.close().then(() => server.stop()));
  beforeEach(() => ledger.query(`DELETE FROM ${TABLE}`));

  const record = (gid: string, op = 'action', branchId = '01'): Promise<unknown> =>
    ledger.barrier.call(new Branch({ gid, op, branchId, transactionType: 'saga' }), async () => 0);
  async function recordOld(...gids: readonly string[]): Promise<void> {
    for (const gid of gids) await record(gid);
    await ledger.query(`UPDATE ${TABLE} SET create_time = '2001-01-01'`);
  }
  const left = async (): Promise<unknown[]> =>
    (await ledger.query(`SELECT gid FROM ${TABLE} ORDER BY id`)).map(({ gid }) => gid);

  it('keeps open transactions, their children, and all rows of a gid with a young one (BN2)', async () => {
    await recordOld('gone', "o'\\é&~x", 'gone~child', 'open', 'open~child~2.item', 'late');
    await record('late', 'compensate');
    await record('young');
    expect(await viewer.pruneBarrier(ledger.barrier, { clusterId })).toEqual({
      deletedRows: 3,
      keptGids: 2,
      next: undefined,
    });
    expect(await left()).toEqual(['open', 'open~child~2.item', 'late', 'late', 'young']);
  });

  it('goes through the table in batches, and resumes', async () => {
    const rows = Array.from({ length: 450 }, (_, at) => `('g${at}', '2001-01-01')`);
    await ledger.query(`INSERT INTO ${TABLE} (gid, create_time) VALUES ${rows.join()}`);
    const first = await viewer.pruneBarrier(ledger.barrier, { clusterId, gidsMax: 210 });
    const rest = await viewer.pruneBarrier(ledger.barrier, { clusterId, after: first.next });
    expect([first.deletedRows, rest.deletedRows, rest.next]).toEqual([210, 240, undefined]);
  });

  if (name === 'PostgreSQL')
    it.each(['C', 'da-x-icu', 'default'])(
      'misses no gid, and uses the index, with the collation %s',
      async (collation) => {
        await ledger.query(
          `ALTER TABLE ${TABLE} ALTER gid TYPE varchar(128) COLLATE "${collation}"`,
        );
        await recordOld('a', 'B', 'c', 'D', 'aa', '_e', 'Z');
        const prune = (after?: string) =>
          viewer.pruneBarrier(ledger.barrier, { clusterId, gidsMax: 1, after });
        let { next } = await prune();
        while (next !== undefined) ({ next } = await prune(next));
        expect(await left()).toEqual([]);
        await recordOld('z');
        await ledger.query(`VACUUM ${TABLE}`);
        await ledger.query('SELECT fill_barrier()');
        await prune('y');
        expect(await ledger.query('SELECT barrier_scans() AS scans')).toEqual([{ scans: '' }]);
        expect(await left()).toEqual([]);
      },
    );

  it('rejects a service token, another cluster and bad options (BN1)', async () => {
    await recordOld('open', 'gone');
    await expect(service.pruneBarrier(ledger.barrier, { clusterId })).rejects.toThrow(
      'the role viewer',
    );
    for (const options of [
      { clusterId: 'before' },
      { clusterId, olderThan: 90 },
      { clusterId, gidsMax: 0 },
    ])
      await expect(viewer.pruneBarrier(ledger.barrier, options)).rejects.toThrow(UsageError);
    expect(await left()).toEqual(['open', 'gone']);
  });

  it.each<[string, (fake: FakeCluster) => void, RegExp]>([
    [
      'is restored',
      ({ responses }) => Object.assign(responses, { '/v1/members': { clusterId: 'new' } }),
      /restored/,
    ],
    [
      'is put back',
      ({ responses }) =>
        Object.assign(responses, {
          '/v1/overview': { stale: false, cluster: { quarantined: true } },
        }),
      /quarantine/,
    ],
    [
      'loses its quorum',
      ({ responses }) =>
        Object.assign(responses, {
          '/v1/overview': { stale: true, cluster: { quarantined: false } },
        }),
      /quorum/,
    ],
  ])('deletes nothing if the cluster %s meanwhile (BN1)', async (_, change, error) => {
    await recordOld('g');
    const fake = await fakeCluster();
    fake.query = () => {
      change(fake);
      return null;
    };
    await expect(fake.client.pruneBarrier(ledger.barrier, { clusterId: 'c' })).rejects.toThrow(
      error,
    );
    expect(await left()).toEqual(['g']);
  });

  it('deletes nothing if a query gets no response (BN1)', async () => {
    await recordOld('g');
    const [fake, stop] = [await fakeCluster(), new AbortController()];
    let attempts = 0;
    fake.query = () => {
      attempts += 1;
      if (attempts === 2) stop.abort();
      throw new Error('down');
    };
    await expect(
      fake.client.pruneBarrier(ledger.barrier, { clusterId: 'c', signal: stop.signal }),
    ).rejects.toMatchObject({ code: 'CANCELLED' });
    expect(await left()).toEqual(['g']);
  });

  it('keeps a remembered gid only if effects of it may remain', async () => {
    const records: Record<string, object> = {
      succeeded: { expired: true, status: 'succeed' },
      undone: { expired: true, status: 'failed', outcome: 'none' },
      stands: { expired: true, status: 'failed', outcome: 'unknown' },
      recent: { status: 'succeed' },
    };
    await recordOld(...Object.keys(records));
    const fake = await fakeCluster();
    fake.query = (gid) => records[gid] ?? null;
    await fake.client.pruneBarrier(ledger.barrier, { clusterId: 'c' });
    expect(await left()).toEqual(['stands', 'recent']);
  });

  if (name !== 'PostgreSQL')
    it('keeps a gid that only the collation takes for an unknown one', async () => {
      await ledger.query(
        `ALTER TABLE ${TABLE} CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci`,
      );
      await record('open', 'action', '02');
      await recordOld('OPEN');
      await viewer.pruneBarrier(ledger.barrier, { clusterId });
      expect(await left()).toEqual(['open']);
    });
});
