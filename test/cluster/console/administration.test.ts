import { describe, expect, it } from 'vitest';
import {
  button,
  confirm,
  confirmAndClose,
  HOSTILE,
  HOSTILE_SHOWN,
  MARKUP,
  shows,
} from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';

describe('the page of topics', () => {
  it('subscribes, unsubscribes and deletes, and shows names, URLs and remarks as text', async () => {
    const name = `a/${HOSTILE}`;
    const url = 'http://127.0.0.1:9/<b>orders</b>';
    const page = await open('/topics');
    const dialog = page.getByRole('dialog');
    await button(page, 'New topic').click();
    await dialog.getByLabel('Topic').fill(name);
    await dialog.getByLabel('URL').fill(url);
    await dialog.getByLabel('Remark').fill(HOSTILE);
    expect(await confirmAndClose(page, 'Subscribe')).toEqual([
      'topic',
      'subscribe',
      name,
      url,
      '--remark',
      HOSTILE,
    ]);
    const topic = page.getByRole('region', { name: `a/${HOSTILE_SHOWN}` });
    await shows(topic.getByRole('listitem'), `${url}\n${HOSTILE_SHOWN}`);

    await button(topic, 'Unsubscribe').click();
    await shows(dialog, /Before 1\s+After 0/);
    await confirmAndClose(page, 'Unsubscribe');
    await shows(topic, 'has no subscribers');
    await button(topic, 'Delete').click();
    await dialog.getByLabel(/to confirm/).fill('yes');
    await confirmAndClose(page, 'Delete');
    await topic.waitFor({ state: 'detached' });
  });
});

describe('the page of settings', () => {
  it('says why a value is refused, does not overwrite what it has not shown, and rolls back', async () => {
    const name = 'retention.purgeBatchMax';
    const { version } = await stage.v1('POST /v1/settings', { values: {}, dryRun: true });
    const page = await open('/settings?q=purgebatch');
    const [main, dialog] = [page.getByRole('main'), page.getByRole('dialog')];
    await button(page, `Edit ${name}`).click();
    await dialog.getByLabel('New value').fill('<b>many</b>');
    await shows(dialog.getByRole('alert'), '<b>many</b>');
    expect(await button(dialog, 'Apply').isDisabled()).toBe(true);
    await dialog.getByLabel('New value').fill('600');
    await dialog.getByLabel('Reason').fill(HOSTILE);
    await shows(dialog, 'After 600');

    await stage.v1('POST /v1/settings', { values: { [name]: 550 } });
    await button(dialog, 'Apply').click();
    await shows(dialog, /Before 550.*changed since the preview/s);
    await confirmAndClose(page, 'Apply');
    await shows(main, /600\s+Set for the cluster\s+Default 500/);

    await page.getByRole('tab', { name: 'History' }).click();
    await shows(main.getByRole('listitem').first(), HOSTILE_SHOWN);
    await button(page, `Roll back to version ${version}`).click();
    await confirmAndClose(page, 'Roll back');
    await page.getByRole('tab', { name: 'Values' }).click();
    await shows(main, /500\s+Default/);
  });
});

describe('the page of the audit log', () => {
  it('filters and pages by its address, holds new records back, and shows before and after as text', async () => {
    const name = `audited-${HOSTILE}`;
    const subscribe = (at: number) =>
      stage.v1('POST /v1/topics/{name}/subscribe', {
        name,
        url: `http://127.0.0.1:9/<b>${at}`,
        reason: HOSTILE,
      });
    await Promise.all(Array.from({ length: 52 }, (_, at) => subscribe(at)));
    await stage.cluster.whole();
    const page = await open(`/audit?subject=${encodeURIComponent(name)}`);
    const rows = page.locator('tbody tr');
    await shows(rows.first().getByRole('cell').last(), HOSTILE_SHOWN);
    await shows(rows.first(), `audited-${HOSTILE_SHOWN}`);

    await stage.v1('DELETE /v1/topics/{name}', { name });
    await button(page, 'Show new records').waitFor();
    expect(await rows.first().textContent()).toContain('topic.subscribe');
    await button(page, 'Show new records').click();
    await shows(rows.first(), 'topic.delete');
    await button(page, 'Older').click();
    await expect.poll(() => rows.count()).toBe(3);
    expect(page.url()).toMatch(/from=\d+/);
    await rows.first().getByRole('button').click();
    await shows(page.getByRole('dialog'), `audited-${HOSTILE_SHOWN}`);
    await shows(page.getByRole('region', { name: 'Before and after' }), /Before 2\s+After 3/);
  });
});

describe('the page of access', () => {
  it('shows a working secret once, rotates it, and revokes the token', async () => {
    const statusWith = async (secret: string) =>
      (await fetch(`${stage.url}/v1/whoami`, { headers: { authorization: `Bearer ${secret}` } }))
        .status;
    const page = await open('/access', { as: 'admin' });
    const dialog = page.getByRole('dialog');
    const issue = async (label: string) => {
      await confirm(page, label);
      const secret = (await dialog.getByText(/^assent_/).textContent())!;
      await button(dialog, 'Close').click();
      await expect.poll(() => statusWith(secret)).toBe(200);
      await expect.poll(() => page.content()).not.toContain(secret);
      return secret;
    };
    await button(page, 'New token').click();
    await dialog.getByLabel('Name').fill('till');
    await dialog.getByText('service', { exact: true }).click();
    await dialog.getByLabel('Gid prefix').fill(MARKUP);
    const first = await issue('Create');
    await shows(page.getByRole('row', { name: /^till/ }), MARKUP);

    await button(page, 'Rotate till').click();
    await dialog.getByRole('button', { name: 'The old secret stays valid' }).click();
    await page.getByRole('option', { name: 'No grace period' }).click();
    const second = await issue('Rotate');
    await expect.poll(() => statusWith(first)).toBe(401);
    await button(page, 'Revoke till').click();
    await dialog.getByLabel(/to confirm/).fill('till');
    await confirm(page, 'Revoke');
    await expect.poll(() => statusWith(second)).toBe(401);
  });
});

describe('a viewer', () => {
  it('finds the changes disabled, is told why, and asks for nothing that is forbidden', async () => {
    await stage.seed.saga('seen-by-a-viewer', [`${(await stage.service()).url}/pay`]);
    const page = await open('/audit', { as: 'viewer' });
    const statuses = new Set<number>();
    page.on('response', (response) => statuses.add(response.status()));
    await shows(page.getByRole('main'), 'audit:read');
    for (const [name, needs] of Object.entries({
      Targets: { Pause: 'txn:operate' },
      Topics: { 'New topic': 'topic:write' },
      Cluster: {
        'Make leader': 'cluster:operate',
        Remove: 'cluster:admin',
        'Download a backup': 'backup:read',
      },
      Access: { 'New token': 'security:admin' },
      Settings: { 'Edit logging.level': 'settings:write', 'Edit egress.allow': 'security:admin' },
    })) {
      await page.getByRole('navigation').getByRole('link', { name }).click();
      for (const [label, permission] of Object.entries(needs)) {
        const disabled = page
          .getByRole('button', { name: label, exact: true, disabled: true })
          .first();
        const why = await disabled.getAttribute('aria-describedby');
        expect(await page.locator(`[id="${why!}"]`).textContent()).toContain(permission);
      }
    }
    expect(statuses).not.toContain(403);
  });
});
