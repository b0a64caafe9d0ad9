// These tests lose data and the majority, so they have a small cluster of their own.

import { describe, expect, it, onTestFinished } from 'vitest';
import { LocalCluster } from '../../support/local-cluster.ts';
import { restoreNode } from '../../support/node-process.ts';
import { newAuthority, PemFiles } from '../integration/lib/ca.ts';
import { button, confirm, confirmAndClose, MARKUP, shows } from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';
import { seedsAt } from './lib/seed.ts';

async function startAlone(settings: Readonly<Record<string, string>> = {}) {
  const cluster = await LocalCluster.create({
    nodes: 1,
    extraConfig: 'raft: { electionTimeoutMs: 1500 }',
  });
  onTestFinished(() => cluster.destroy());
  const node = cluster.node(1);
  Object.assign(node.settings, settings);
  await cluster.startAll();
  const page = await open('/cluster', { base: node.url });
  return { cluster, node, page, main: page.getByRole('main'), dialog: page.getByRole('dialog') };
}

describe('the page of the cluster', () => {
  it('shows certificates, downloads a backup that can be restored, and ends the quarantine', async () => {
    const { cluster, node, page, main, dialog } = await startAlone(
      new PemFiles('peerTls', newAuthority().peer).flags,
    );
    await shows(page.getByRole('table', { name: 'Certificates' }), /Peers.*Valid/s);
    await shows(main, /Leader utilization.*\d%.*Queueing delay.*Load shedding/s);
    const service = await stage.service();
    await seedsAt(node.url).tcc(MARKUP, [`${service.url}/pay`], { end: 'open' });
    await button(page, 'Download a backup').click();
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      button(dialog, 'Download').click(),
    ]);
    // A page that had collected the data would hand over a blob.
    expect(download.url()).toBe(`${node.url}/v1/backup`);
    const file = await download.path();

    await cluster.stop(1);
    await restoreNode(node, file);
    await cluster.start(1);
    await cluster.leader();
    await page.reload();
    await shows(page.getByRole('table', { name: 'Unfinished' }), MARKUP);
    await button(main, 'Submit').click();
    await confirmAndClose(page, 'Submit');
    await button(main, 'Release').click();
    await shows(dialog, /Will continue\s+1/);
    await dialog.getByLabel(/to confirm/).fill('release');
    await confirm(page, 'Release');
    await expect.poll(() => service.calls[0]).toMatchObject({ path: '/pay', gid: MARKUP });
  });

  it('adds and promotes a node, and says who is missing when the majority is lost', async () => {
    const { cluster, page, main, dialog } = await startAlone();
    const newcomer = await cluster.makeWaiting();
    await cluster.start(newcomer.id);
    await button(main, 'Add a node').click();
    await dialog.getByLabel('Peer address').fill('<b>there</b>');
    await button(dialog, 'Add').click();
    await shows(dialog.getByRole('alert'), '<b>there</b>');
    await dialog.getByLabel('Peer address').fill(newcomer.peerAddress);
    await dialog.getByText('Add as a non-voting learner').click();
    await expect.poll(() => cluster.report(newcomer.id)).toHaveProperty('reason');
    await confirmAndClose(page, 'Add');
    const member = page.getByRole('region', { name: 'Node 2' });
    await button(member, 'Promote').click();
    await confirmAndClose(page, 'Promote');
    await shows(member, 'Voter');

    cluster.signal(newcomer.id, 'SIGKILL');
    await page.reload();
    await shows(main, 'No quorum');
    await shows(member, /Unreachable.*Not reported/s);
    await expect.poll(() => button(member, 'Remove').isDisabled()).toBe(true);
  });
});
