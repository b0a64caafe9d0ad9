import { expect, it, onTestFinished } from 'vitest';
import { button, confirmAndClose, MARKUP, shows } from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';

it('an operator discards one dead letter, and redelivers the other', async () => {
  const [receiver, bank] = await Promise.all([stage.service(), stage.service()]);
  const name = 'letters';
  receiver.fail({ status: 503 });
  await stage.v1('POST /v1/webhooks', { name, url: receiver.url, gidPrefix: name, attemptsMax: 1 });
  onTestFinished(async () => {
    await stage.v1('DELETE /v1/webhooks/{name}', { name });
  });
  await stage.seed.saga(name + MARKUP, [`${bank.url}/pay`]);
  const page = await open('/', { as: 'operator' });
  const notice = page.locator('.notice', { hasText: `${name} has 2 dead letters.` });
  await notice.getByRole('link').click();
  const card = page.getByRole('region', { name, exact: true });
  await expect.poll(() => card.locator('tbody tr', { hasText: MARKUP }).count()).toBe(2);
  await shows(card, 'status 503');
  await card.getByRole('heading', { name: 'events that were not delivered' }).waitFor();
  await shows(card, 'The transaction became "Succeeded"');

  await button(card, 'Discard').first().click();
  expect(await confirmAndClose(page, 'Discard')).toEqual([
    'webhook',
    'discard',
    name,
    '--numbers',
    '1',
  ]);
  receiver.fail({ status: 200 });
  await button(card, 'Redeliver all').click();
  await confirmAndClose(page, 'Redeliver');
  await shows(card, /Delivered\s+1\s+Dead letters\s+0/);
});

it('an admin pauses a webhook, gives it another URL and filter, and resumes it', async () => {
  const [receiver, bank] = await Promise.all([stage.service(), stage.service()]);
  const name = 'moving';
  await stage.v1('POST /v1/webhooks', { name, url: `${bank.url}/old`, gidPrefix: name });
  onTestFinished(async () => {
    await stage.v1('DELETE /v1/webhooks/{name}', { name });
  });
  const page = await open('/webhooks');
  const card = page.getByRole('region', { name, exact: true });
  await button(card, 'Pause').click();
  await confirmAndClose(page, 'Pause');
  await stage.seed.saga(name, [`${bank.url}/pay`]);
  await shows(card, /It is paused.*Waiting\s+2 /s);

  await button(card, 'Edit').click();
  await page.getByLabel('New URL').fill(receiver.url);
  await page.getByRole('group', { name: 'Types' }).getByText('tcc').click();
  await page.getByLabel('Gid prefix').fill('');
  expect((await confirmAndClose(page, 'Save')).join(' ')).toBe(
    `webhook edit ${name} --url ${receiver.url} --type saga,xa,msg,workflow --all-gids`,
  );
  await button(card, 'Resume').click();
  await confirmAndClose(page, 'Resume');
  await shows(card, /Waiting\s+0 .*Delivered\s+[2-9]/s);
  await shows(card, receiver.url);
});
