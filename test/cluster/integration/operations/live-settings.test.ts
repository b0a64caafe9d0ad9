// Settings that change while the cluster runs, and the audit log that tells of it, on real processes.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { status as Status } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { grpcCallOf, grpcMethods } from '../../../support/dtm-grpc.ts';
import { LocalCluster } from '../../../support/local-cluster.ts';
import { v1At } from '../../../support/v1.ts';
import { grpcAt } from '../../../unit/server/access/clients.ts';
import { startCluster } from '../../../unit/server/real-nodes.ts';

const IDS = [1, 2, 3];
const PURGE = 'retention.purgeBatchMax';
const SAGA = {
  gid: 'g',
  trans_type: 'saga',
  steps: [{ action: '', compensate: '' }],
  payloads: ['{}'],
  wait_result: true,
};

let cluster: LocalCluster;
const at = (id: number) => v1At(cluster.node(id).url);
const set = (id: number, values: Record<string, string | number | boolean | null>) =>
  at(id)('POST /v1/settings', { values });

async function settingAt(id: number, wanted: string) {
  const { settings } = await at(id)('GET /v1/settings');
  return settings.find(({ name }) => name === wanted);
}

/** The status with which a node answers the same saga again, which `compat.strictResubmit` decides. */
async function resubmit(id: number): Promise<number> {
  const response = await fetch(`${cluster.node(id).url}/api/dtmsvr/submit`, {
    method: 'POST',
    body: JSON.stringify(SAGA),
  });
  await response.text();
  return response.status;
}

beforeAll(async () => {
  cluster = await LocalCluster.create({ nodes: 3 });
  await cluster.startAll();
});
afterAll(() => cluster.destroy());

describe('a setting', () => {
  it('takes effect on all nodes, and a rollback takes it back', async () => {
    expect([await resubmit(1), await resubmit(2)]).toEqual([200, 200]);
    await set(2, { 'compat.strictResubmit': true, 'retention.finishedMs': '3d' });
    for (const id of IDS) await expect.poll(() => resubmit(id)).toBe(409);
    expect(await settingAt(3, 'retention.finishedMs')).toMatchObject({
      value: 259_200_000,
      source: 'cluster',
    });

    await at(3)('POST /v1/settings/rollback', { version: 0 });
    for (const id of IDS) await expect.poll(() => resubmit(id)).toBe(200);
    expect((await at(1)('GET /v1/settings/history')).versions).toMatchObject([
      { version: 2, reason: 'back to version 0', changes: [{ before: true, after: null }, {}] },
      { version: 1, changes: [{ name: 'compat.strictResubmit', before: null, after: true }, {}] },
    ]);
  });

  it('counts for calls over gRPC too', async () => {
    const alone = await startCluster([1], { 'api.operationTimeoutMs': '30s' });
    onTestFinished(alone.close);
    const node = await alone.leader();
    const call = grpcAt(node);
    const { path, requestSerialize } = grpcMethods('dtmgimp.proto', 'dtmgimp.Dtm')['Submit']!;
    const submit = () => call(path, {}, requestSerialize(grpcCallOf('submit', SAGA).message));
    await expect.poll(submit).toBeNull();
    expect(await submit()).toBeNull();
    await node.v1('POST /v1/settings', { values: { 'compat.strictResubmit': true } });
    expect(await submit()).toMatchObject({ code: Status.ABORTED });
  });

  it('reaches the log of the process', async () => {
    const quiet = await set(1, { 'logging.level': 'error' });
    const loud = await set(1, { 'logging.level': 'info' });
    const log = () => readFileSync(join(cluster.node(1).directory, 'node.log'), 'utf8');
    // The lines with voters have the version of the members, not of the settings.
    const linesOf = ({ version }: typeof loud) =>
      log()
        .split('\n')
        .filter((line) => line.includes(`"version":${version},`) && !line.includes('"voters":'));
    await expect.poll(() => linesOf(loud)).not.toEqual([]);
    expect(linesOf(quiet)).toEqual([]);
  });

  it.each([
    [
      { 'logging.level': 'loud' },
      'logging.level must be one of debug, info, warn, error, not "loud"',
    ],
    [{ 'retention.finishedMs': '1h' }, 'retention.finishedMs must be an integer from 86400000'],
    [{ 'transactions.retryIntervalMs': '1m' }, 'transactions.timeoutToFailMs is 35000'],
    [{ 'listen.httpPort': 80 }, 'listen.httpPort cannot be changed while a node runs'],
    [{ 'logging.levle': 'info' }, 'can be changed are logging.level'],
  ])('%j is refused with the reason, and so is all that comes with it', async (values, reason) => {
    await expect(set(1, { [PURGE]: 7, ...values })).rejects.toThrow(reason);
    expect(await settingAt(1, PURGE)).toMatchObject({ source: 'default' });
  });

  it('is not changed by a dry run, nor on the ground of an older preview', async () => {
    const values = { [PURGE]: 7 };
    const preview = await at(1)('POST /v1/settings', { values, dryRun: true });
    expect(preview).toMatchObject({ changes: [{ after: 7 }], index: null });
    await set(2, { 'logging.level': null });
    await expect(
      at(1)('POST /v1/settings', { values, basedOn: preview.version }),
    ).rejects.toMatchObject({ status: 422 });
    expect(await settingAt(1, PURGE)).toMatchObject({ source: 'default' });
  });
});

it('a killed leader leaves no gap in the audit log, and has all changes when it is back', async () => {
  const leader = (await cluster.leader()).id;
  const other = (leader % 3) + 1;
  const values = Array.from({ length: 60 }, (_, count) => count + 1);
  for (const value of values) {
    // To set the same value again changes nothing, so an unknown outcome can be repeated.
    const isSet = () =>
      set(other, { [PURGE]: value }).then(
        () => true,
        () => false,
      );
    if (value === 20) setTimeout(() => cluster.signal(leader, 'SIGKILL'), 3);
    await expect.poll(isSet).toBe(true);
  }
  await cluster.start(leader);
  await cluster.whole();
  await expect.poll(() => settingAt(leader, PURGE)).toMatchObject({ value: 60 });

  const all = { order: 'oldest', limit: 1_000 } as const;
  const { records } = await at(other)('GET /v1/audit', all);
  expect(records.map(({ seq, previousHash }) => [seq, previousHash])).toEqual(
    records.map((_, position) => [position + 1, records[position - 1]?.hash ?? '']),
  );
  expect(records.filter(({ subject }) => subject === PURGE).map(({ after }) => after)).toEqual(
    values.map((value) => ({ [PURGE]: value })),
  );
  expect((await at(leader)('GET /v1/audit', all)).records).toEqual(records);
  expect(await at(leader)('GET /v1/audit', { subject: PURGE, limit: 2 })).toMatchObject({
    records: records.slice(-2).reverse(),
    next: records.length - 2,
  });
});
