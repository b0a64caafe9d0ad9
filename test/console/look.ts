// Takes pictures of pages on a cluster with the transactions of lib/shop.ts, for whoever works on the console:
//
//   node --import tsx test/console/look.ts FOLDER / /stuck,360,dark '/transaction?gid=order-1,zh,viewer' '/stuck,click=Retry'
//
// TARGET in an address stands for the service that fails.

import { join } from 'node:path';
import { seedShop } from './lib/shop.ts';
import { startStage } from './lib/stage.ts';

const DRAWN_AFTER_MS = 2_000;

const [folder = '.', ...wishes] = process.argv.slice(2);
const stage = await startStage();
try {
  const { payments } = await seedShop(stage, '', 40);
  for (const [at, wish] of wishes.entries()) {
    const [address = '/', ...words] = wish.split(',');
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
    for (const word of words.filter((one) => one.startsWith('click='))) {
      await page
        .getByRole('button', { name: word.slice('click='.length) })
        .first()
        .click();
    }
    await page.waitForTimeout(DRAWN_AFTER_MS);
    const path = join(folder, `${at + 1}.png`);
    await page.screenshot({ path, fullPage: true });
    console.log(path, wish, ...problems);
    await page.context().close();
  }
} finally {
  await stage.close();
}
