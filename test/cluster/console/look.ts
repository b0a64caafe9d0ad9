// Takes pictures of pages on a cluster with the transactions of lib/shop.ts, for whoever works on the console:
//
//   node --import tsx test/cluster/console/look.ts FOLDER / /stuck,360,dark '/transaction?gid=order-1,zh,viewer' '/stuck,click=Retry'
//
// TARGET in an address stands for the service that fails. The typed workflow flow-1 waits for a signal, flow-2 is stuck,
// payout-1 runs the last of 1,000 steps, and sub-1 is in its third run, with a stuck child.

import { join } from 'node:path';
import { settled } from './lib/inspection.ts';
import { startPayouts } from './lib/payout.ts';
import { startProgram } from './lib/program.ts';
import { seedShop } from './lib/shop.ts';
import { startStage } from './lib/stage.ts';
import { startSubscriptions } from './lib/subscription.ts';

const [folder = '.', ...pageSpecs] = process.argv.slice(2);
const stage = await startStage();
const program = await startProgram(stage);
const payouts = await startPayouts(stage);
const subscriptions = await startSubscriptions(stage);
try {
  await subscriptions.start('sub-1');
  const payout = await payouts.start('payout-1', { sellers: 1_000, declined: 988, slow: 997 });
  program.payments.fail({ status: 503, body: 'the ledger is locked' });
  await program.start('flow-1', 'lamp', { customer: '4711' });
  await stage.v1('POST /v1/transactions/{gid}/signal', {
    gid: 'flow-1',
    name: 'approval',
    data: 'true',
  });
  await (await program.start('flow-2')).signal('approval', { approved: true });
  const { payments } = await seedShop(stage, '', 40);
  for (const [at, pageSpec] of pageSpecs.entries()) {
    const [address = '/', ...words] = pageSpec.split(',');
    const as = (['viewer', 'stranger'] as const).find((one) => words.includes(one));
    const { page, problems } = await stage.visit(
      address.replace('TARGET', encodeURIComponent(payments.url)),
      {
        width: Number(words.find((word) => /^\d+$/.test(word)) ?? 1_440),
        colorScheme: words.includes('dark') ? 'dark' : 'light',
        locale: words.includes('zh') ? 'zh-CN' : 'en-US',
        ...(as && { as }),
      },
    );
    if (words.includes('select')) await page.locator('th input').press('Space');
    for (const word of words.filter((one) => one.startsWith('click='))) {
      await page
        .getByRole('button', { name: word.slice('click='.length) })
        .first()
        .click();
    }
    await settled(page);
    const path = join(folder, `${at + 1}.png`);
    await page.screenshot({ path, fullPage: true });
    console.log(path, pageSpec, ...problems);
    await page.context().close();
  }
  await payout.cancel();
} finally {
  await Promise.all([program.close(), payouts.close(), subscriptions.close()]);
  await stage.close();
}
