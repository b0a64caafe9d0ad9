// On recorded data of an earlier version, a newer feature is refused until the upgrade is finalized.

import { expect, it } from 'vitest';
import { DtmClient } from '../../../../src/client/index.ts';
import { v1At } from '../../../support/v1.ts';
import { openRecorded } from '../lib/recorded-data.ts';

it('the defaults of 1.0 are refused until the upgrade is finalized', async () => {
  const { node } = await openRecorded('1.0.0-rc.4');
  const client = new DtmClient({ endpoints: [node.node(1).url], defaults: '1.0' });
  const submit = () => client.msg().add({ action: '' }).submit();
  await expect(submit()).rejects.toThrow(/defaults of 1\.0.*cluster version 19/);
  await v1At(node.node(1).url)('POST /v1/upgrade/finalize');
  await submit();
});

it('a concurrency key is refused until the upgrade is finalized', async () => {
  const { node } = await openRecorded('0.23.0');
  const client = new DtmClient({ endpoints: [node.node(1).url] });
  const submit = () => client.msg({ concurrencyKey: 'k' }).add({ action: '' }).submit();
  await expect(submit()).rejects.toThrow('cluster version 15');
  await v1At(node.node(1).url)('POST /v1/upgrade/finalize');
  await submit();
});

it('a start on commit is refused until the upgrade is finalized', async () => {
  const { node, client } = await openRecorded('1.0.0-rc.4');
  const body = { gid: 'order', trans_type: 'saga', steps: [{}], payloads: [''] };
  const message = { gid: 'order.attempt', query_prepared: 'http://127.0.0.1:9/' };
  const prepare = () =>
    client.post('prepareStart', { ...message, start: { route: 'submit', body } });
  expect((await prepare()).text).toContain('cluster version 19');
  await v1At(node.node(1).url)('POST /v1/upgrade/finalize');
  expect((await prepare()).status).toBe(200);
});

it('a queue is refused until the upgrade is finalized', async () => {
  const { node, client } = await openRecorded('1.0.0-rc.4');
  const v1 = v1At(node.node(1).url);
  const transaction = { trans_type: 'workflow', query_prepared: 'queue:shop', custom_data: '{}' };
  const requests = [
    ['startWorkflow', { gid: 'order', ...transaction }],
    ['prepare', { gid: 'mail', trans_type: 'msg', query_prepared: 'queue:shop?barrier=db' }],
    ['pollQueue', { queue: 'shop', worker: 'w' }],
  ] as const;
  const declare = () => v1('POST /v1/schedules/{id}', { id: 's', cron: '0 0 29 2 *', transaction });
  for (const [route, body] of requests)
    expect((await client.post(route, body)).text).toContain('cluster version 19');
  await expect(declare()).rejects.toThrow('cluster version 19');
  expect(await v1('GET /v1/queues')).toEqual({ queues: [] });
  await v1('POST /v1/upgrade/finalize');
  for (const [route, body] of requests) expect((await client.post(route, body)).status).toBe(200);
  await declare();
});

it('erasure is refused until the upgrade is finalized', async () => {
  const { node } = await openRecorded('0.27.0');
  const erase = () => v1At(node.node(1).url)('POST /v1/erasures', { gids: ['told-1'] });
  await expect(erase()).rejects.toThrow('cluster version 16');
  await v1At(node.node(1).url)('POST /v1/upgrade/finalize');
  expect(await erase()).toMatchObject({ count: 1 });
});
