// What the pages of targets, queues, topics and webhooks say must be true, and what they show can be settled.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { assent } from '../../support/command.ts';
import { button, confirm, confirmAndClose, shows } from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';

const cli = (line: string) => assent(line, { ASSENT_ENDPOINTS: stage.url });

it('a pause whose path prefix matches no route warns before and after', async () => {
  const stock = await stage.service();
  await stage.seed.saga('prefix-1', [`${stock.url}/reserve`]);
  await expect.poll(() => stock.calls.length).toBe(1);
  const page = await open(`/target?name=${stock.url}`, { as: 'operator' });
  await button(page, 'Pause').click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Path prefix').fill('/reserve');
  await shows(dialog.locator('.preview'), 'Only calls under /reserve are held back');
  expect(await dialog.locator('.notice').count()).toBe(0);

  const warning = 'No known route matches /res, so the calls to /reserve go on.';
  await dialog.getByLabel('Path prefix').fill('/res');
  await shows(dialog.locator('.preview'), warning);
  await confirm(page, 'Pause');
  await shows(dialog, warning);
  expect((await cli(`target pause ${stock.url} --path /res --dry-run`)).stdout).toContain(warning);
  await stage.v1('POST /v1/targets/{target}/resume', { target: stock.url, path: '/res' });
});

it('the target of a queue without a worker says so, also in Chinese, and has no egress check', async () => {
  await stage.seed.queued('unstaffed');
  onTestFinished(() => stage.seed.dtm('forceStop', { gid: 'queued-unstaffed' }));
  const page = await open('/queues', { locale: 'zh-CN' });
  await page.getByRole('link', { name: 'queue:unstaffed' }).click();
  await shows(page.locator('main'), /无工作进程\s+在能够执行这些任务的工作进程/);
  expect(await page.locator('main').textContent()).not.toMatch(/空闲|gRPC|节点能否调用/);
  expect((await cli('target show queue:unstaffed')).stdout).toMatch(/health\W+no worker/);
});

it('a paused queue is listed while it is empty, and shows its whole backlog as waiting', async () => {
  await stage.v1('POST /v1/targets/{target}/pause', { target: 'queue:held', force: true });
  const page = await open('/queues', { as: 'operator', width: 390 });
  const rowIn = (name: string) =>
    page.getByRole('table', { name }).locator('tbody tr', { hasText: /^held/ });
  await shows(rowIn('Queues'), /Paused\s+0\s+0/);

  for (const gid of ['held-1', 'held-2']) {
    await stage.seed.dtm('startWorkflow', {
      gid,
      trans_type: 'workflow',
      query_prepared: 'queue:held',
      custom_data: '{"name":"order"}',
    });
    onTestFinished(() => stage.seed.dtm('forceStop', { gid }));
  }
  await shows(rowIn('Queues'), /Paused\s+0\s+2/);
  // The work meets the pause when a worker has room for it.
  const poll = { queue: 'held', worker: 'w', workflows: ['order'], room: 2 };
  const polled = stage.seed.dtm('pollQueue', poll);
  await shows(rowIn('Waiting work'), /^held\s+Held back by a pause or a limit\s+–\s+2/);
  await shows(rowIn('Queues'), /Paused\s+\d\s+2/);
  await polled;
  await button(rowIn('Queues'), 'Resume').click();
  await confirmAndClose(page, 'Resume');
  await shows(rowIn('Queues'), /Healthy|No worker/);
});

it('an operator removes one of two subscribers that differ only in their hidden query', async () => {
  const [name, { url }] = ['twins', await stage.service()];
  for (const query of ['?key=first', '?key=second'])
    await stage.v1('POST /v1/topics/{name}/subscribe', { name, url: url + query });
  onTestFinished(async () => {
    await stage.v1('DELETE /v1/topics/{name}', { name });
  });
  const [stale] = (await stage.v1('GET /v1/topics/{name}', { name })).subscribers;
  const page = await open('/topics', { as: 'operator' });
  const card = page.getByRole('region', { name });
  await shows(card, 'Subscriber 2. It differs from another only in a query');
  await button(card, 'Unsubscribe').first().click();
  await shows(page.locator('.command-line'), `--ref ${stale!.ref!}`);
  await confirmAndClose(page, 'Unsubscribe');
  const removal = { name, url, ref: stale!.ref };
  await expect(stage.v1('POST /v1/topics/{name}/unsubscribe', removal)).rejects.toThrow(
    'refs change with the topic',
  );
  expect((await stage.v1('GET /v1/topics/{name}', { name })).subscribers).toMatchObject([
    { url: `${url}?key=second` },
  ]);
});

it('a space at the end of a name makes no second topic, and shows where a client has made one', async () => {
  const { url } = await stage.service();
  await stage.v1('POST /v1/topics/{name}/subscribe', { name: 'spaced', url: `${url}/a` });
  const page = await open('/topics');
  await button(page, 'New topic').click();
  await page.getByRole('textbox', { name: 'Topic' }).fill('spaced ');
  await page.getByLabel('Subscriber URL').fill(`${url}/b`);
  await confirmAndClose(page, 'Subscribe');
  await shows(page.getByRole('region', { name: 'spaced', exact: true }), /\/a\b.*\/b\b/s);
  await expect(
    stage.v1('POST /v1/topics/{name}/subscribe', { name: 'spaced ', url }),
  ).rejects.toThrow('must not begin or end with a space');

  await fetch(`${stage.url}/api/dtmsvr/subscribe?topic=spaced%20&url=${url}`);
  await page.getByRole('region', { name: 'spaced‹U+0020›' }).waitFor();
  for (const name of ['spaced', 'spaced ']) await stage.v1('DELETE /v1/topics/{name}', { name });
});

it('a webhook that Retry-After holds says why and until when, and can be sent at once', async () => {
  let status = 429;
  const receiver = createServer((_request, response) => {
    response.writeHead(status, { 'retry-after': '1800' }).end();
  }).listen(0, '127.0.0.1');
  await once(receiver, 'listening');
  const [name, bank] = ['delayed', await stage.service()];
  const url = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`;
  await stage.v1('POST /v1/webhooks', { name, url, gidPrefix: name });
  onTestFinished(async () => {
    await stage.v1('DELETE /v1/webhooks/{name}', { name });
    receiver.close().closeAllConnections();
  });
  await stage.seed.saga(name, [`${bank.url}/pay`]);
  const page = await open('/webhooks', { as: 'operator' });
  const card = page.getByRole('region', { name });
  await shows(card, /by Retry-After.*Next attempt: [\d-]+ [\d:]+ UTC · in \d+ min/s);
  status = 200;
  await button(card, 'Send now').click();
  await confirmAndClose(page, 'Resume');
  await shows(card, /Waiting\s+0 .*Delivered\s+2/s);
  expect(await card.textContent()).not.toContain('Retry-After');
});

it('the preview of a webhook says that its hidden query is replaced or removed', async () => {
  const [name, { url }] = ['queried', await stage.service()];
  await stage.v1('POST /v1/webhooks', { name, url: `${url}/in?key=s3cret`, gidPrefix: name });
  onTestFinished(async () => {
    await stage.v1('DELETE /v1/webhooks/{name}', { name });
  });
  const page = await open('/webhooks');
  await button(page.getByRole('region', { name }), 'Edit').click();
  const preview = page.locator('.preview');
  await page.getByLabel('New URL').fill(`${url}/in?key=new`);
  await shows(preview, /are replaced.*Before\s+\S+\/in \(with a hidden.*After\s+\S+\/in\?key=new/s);
  await page.getByLabel('New URL').fill(`${url}/in`);
  await shows(preview, 'The old query or credentials are removed.');
  expect(await page.content()).not.toContain('s3cret');
});
