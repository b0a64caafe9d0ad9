// The repairs of restored data. They need a cluster of their own.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { expect, it, onTestFinished } from 'vitest';
import { assent } from '../../support/command.ts';
import { LocalCluster } from '../../support/local-cluster.ts';
import { restoreDamaged } from '../../support/restored-data.ts';
import { v1At } from '../../support/v1.ts';
import { button, confirmAndClose, shows } from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';
import { barriers, overflows } from './lib/inspection.ts';
import { seedsAt } from './lib/seed.ts';

/** `tcc` and `xa` are undecided, the rollback of `doubt` may be uncommitted, and `torn` lacks a record. */
async function restored(bankUrl: string): Promise<string> {
  const cluster = await LocalCluster.create({ nodes: 1 });
  onTestFinished(() => cluster.destroy());
  await cluster.startAll();
  const node = cluster.node(1);
  const seed = seedsAt(node.url);
  for (const gid of ['tcc', 'doubt']) await seed.tcc(gid, [`${bankUrl}/pay`], { end: 'open' });
  await seed.xa('xa', [`${bankUrl}/pay`], { end: 'open' });
  const file = join(cluster.directory, 'backup');
  expect(await assent(`backup save ${file}`, { ASSENT_ENDPOINTS: node.url })).toMatchObject({
    code: 0,
  });
  await cluster.stop(1);
  const directory = join(node.directory, 'data');
  rmSync(directory, { recursive: true });
  await restoreDamaged(file, {
    directory,
    peerAddress: node.peerAddress,
    segmentBytes: 1 << 20,
    uncertainGid: 'doubt',
    incompleteGid: 'torn',
  });
  await cluster.start(1);
  await cluster.leader();
  await v1At(node.url)('POST /v1/quarantine/abort', { gid: 'doubt' });
  return node.url;
}

/** Returns the command of the dialog. */
async function repair(
  page: Page,
  label: string,
  preview: string | RegExp,
  fields: Record<string, string> = {},
) {
  const dialog = page.getByRole('dialog');
  await button(page, label).click();
  for (const [name, value] of Object.entries(fields)) await dialog.getByLabel(name).fill(value);
  await shows(dialog.locator('.preview'), preview);
  expect(await button(dialog, label).isDisabled()).toBe(true);
  await dialog.getByLabel('Reason').fill('restored');
  expect([...(await overflows(page)), ...(await barriers(page))]).toEqual([]);
  return (await confirmAndClose(page, label)).join(' ');
}

it('an admin on a phone adds lost branches, reverses, releases and discards', async () => {
  const bank = await stage.service();
  const base = await restored(bank.url);
  const v1 = v1At(base);
  const page = await open('/transaction?gid=tcc', { base, width: 360 });
  const dialog = page.getByRole('dialog');
  const [confirm, cancel] = [`${bank.url}/book`, `${bank.url}/unbook`];
  const lost = {
    'Branch id': ' 02 ',
    'Confirm URL': confirm,
    'Cancel URL': cancel,
    Payload: '[7]',
  };

  await button(page, 'Add a branch').click();
  for (const [name, value] of Object.entries({ ...lost, 'Branch id': '01' }))
    await dialog.getByLabel(name).fill(value);
  await shows(dialog.locator('.preview'), /01.*NOT_POSSIBLE/s);
  await button(dialog, 'Cancel').click();
  expect(await repair(page, 'Add a branch', 'Branch 02 is added', lost)).toBe(
    `txn add-branch tcc 02 --confirm ${confirm} --cancel ${cancel} --payload [7] --reason restored`,
  );
  await repair(page, 'Release', /It goes on as prepared.*Compare it with the services first/s);
  await v1('POST /v1/quarantine/abort', { gid: 'tcc' });

  await page.goto('/transaction?gid=xa');
  await repair(page, 'Add a branch', 'Branch 02 is added', {
    'Branch id': '02',
    'Branch URL': confirm,
  });

  await page.goto('/transaction?gid=doubt');
  await repair(page, 'Reverse the decision', 'becomes submitted in the place of aborting');
  await page.goto('/cluster');
  await shows(page.getByRole('table', { name: 'Unfinished' }), /xa.*Let it continue/s);
  await button(page.getByRole('row', { name: /xa/ }), 'Let it continue').click();
  await dialog.getByLabel('Reason').fill('restored');
  await confirmAndClose(page, 'Release');

  await page.goto('/transaction?gid=torn');
  await shows(page.getByRole('alert'), 'transaction torn lacks');
  expect(
    await repair(page, 'Discard', 'Some of its records are missing', { 'Type torn': 'torn' }),
  ).toBe('txn discard torn --reason restored');
  await shows(page.getByRole('main'), 'There is no such transaction');

  await v1('POST /v1/quarantine/release', {});
  await expect
    .poll(() => bank.calls.map(({ gid, path }) => `${gid} ${path}`).sort())
    .toEqual(['doubt /pay', 'tcc /pay-undo', 'tcc /unbook']);
  expect(bank.calls.find(({ path }) => path === '/unbook')?.body).toBe('[7]');
  const { records } = await v1('GET /v1/audit', { action: 'txn.' });
  expect(
    records
      .flatMap(({ action, subject, reason }) =>
        reason === 'restored' ? `${action} ${subject}` : [],
      )
      .sort(),
  ).toEqual([
    'txn.add-branch tcc',
    'txn.add-branch xa',
    'txn.discard torn',
    'txn.release tcc',
    'txn.release xa',
    'txn.reverse doubt',
  ]);
});
