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
  const notice = page.locator('.notice', { hasText: `The webhook ${name} ` });
  await notice.getByText('It has 2 dead letters.').waitFor();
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
