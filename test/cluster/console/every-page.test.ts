// Every page and its dialogs: axe finds nothing, nothing overflows, and the keyboard reaches every control.
//
// Each is measured at all widths. Axe is slow, so the widths and themes take turns for it, unless ALL_LOOKS=1 is set.

import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { CONSOLE_PAGES } from '../../../src/server/access/table.ts';
import { open, stage } from './lib/harness.ts';
import { barriers, goTo, overflows, settled, unreachable } from './lib/inspection.ts';
import { seedShop } from './lib/shop.ts';

const LOOKS = (['light', 'dark'] as const).flatMap((colorScheme) =>
  [360, 768, 1_440].map((width) => ({ width, colorScheme })),
);
const IS_THOROUGH = process.env['ALL_LOOKS'] !== undefined;
/** It has no place at which a line could break by itself. */
const PREFIX = `looks${'0123456789'.repeat(5)}`;

interface Plan {
  readonly query?: string;
  /** The names of the buttons that open them. */
  readonly dialogs?: readonly (string | RegExp)[];
}

const PLANS: Readonly<Record<(typeof CONSOLE_PAGES)[number], Plan>> = {
  '/': { dialogs: ['Language and theme'] },
  '/transactions': {
    query: `gidPrefix=${PREFIX}`,
    dialogs: ['More filters', 'Views', 'Force-stop all'],
  },
  '/transaction': {
    query: `gid=${PREFIX}order-1`,
    dialogs: ['Abort', 'Edit the headers', 'Edit the call', 'Mark as done'],
  },
  '/stuck': { dialogs: ['Retry all'] },
  '/pauses': { dialogs: ['Pause transactions', 'Resume'] },
  '/jobs': {},
  '/job': { query: `id=${PREFIX}` },
  '/targets': {},
  '/target': { query: 'name=TARGET', dialogs: ['Pause', 'Limits'] },
  '/alerts': {},
  '/topics': { dialogs: ['New topic', 'Unsubscribe', 'Delete'] },
  '/webhooks': { dialogs: ['Discard all'] },
  '/schedules': { dialogs: ['Trigger'] },
  '/schedule': { query: `id=${PREFIX}` },
  '/queues': {},
  '/keys': { dialogs: ['Release the key'] },
  '/cluster': { dialogs: ['Add a node', 'Make leader', 'Replace', 'Download a backup'] },
  '/settings': { query: IS_THOROUGH ? '' : 'q=security', dialogs: [/^Edit /] },
  '/audit': { query: IS_THOROUGH ? '' : `subject=${PREFIX}`, dialogs: [/^Record \d/] },
  '/access': { dialogs: ['New token', /^Rotate/, /^Revoke/] },
  '/login': {},
};

let visited: Awaited<ReturnType<typeof stage.visit>>;
let shop: Awaited<ReturnType<typeof seedShop>>;

beforeAll(async () => {
  shop = await seedShop(stage, PREFIX, 3);
  await stage.v1('POST /v1/tokens', { name: PREFIX, role: 'viewer' });
  await stage.v1('POST /v1/jobs', { id: PREFIX, action: 'retry', target: shop.payments.url });
  await shop.raiseAlert();
  const name = PREFIX;
  await stage.v1('POST /v1/webhooks', {
    name,
    url: shop.payments.url,
    gidPrefix: `${name}told`,
    attemptsMax: 1,
    eventsMax: 1,
  });
  await stage.seed.saga(`${name}told`, [shop.steps[0]!]);
  const transaction = { trans_type: 'msg', steps: [{ action: shop.steps[0]! }], payloads: ['{}'] };
  await stage.v1('POST /v1/schedules/{id}', { id: name, cron: '0 0 29 2 *', transaction });
  await stage.v1('POST /v1/schedules/{id}/trigger', { id: name });
  await stage.seed.keptKey(name, shop.steps[1]!);
  await stage.seed.queued(name);
  await stage.v1('POST /v1/pauses', { name, reason: name });
  visited = await stage.visit('/');
  await settled(visited.page);
  await goTo(visited.page, '/nowhere');
});
afterAll(async () => {
  await visited.page.context().close();
  await stage.v1('POST /v1/pauses/resume', { name: PREFIX });
});

/** A live page can change in the middle of a check. A real flaw is still there afterwards. */
async function lasting(page: Page, check: typeof barriers): Promise<string[]> {
  if ((await check(page)).length === 0) return [];
  await settled(page);
  return check(page);
}

/** It ends at the largest width, where every button is shown. */
async function inspect(page: Page, name: string, turn: number): Promise<string[]> {
  const found: string[] = [];
  const own = LOOKS[turn % LOOKS.length]!;
  for (const look of LOOKS.filter((one) => IS_THOROUGH || one.colorScheme === own.colorScheme)) {
    const { width, colorScheme } = look;
    await page.setViewportSize({ width, height: 800 });
    await page.emulateMedia({ colorScheme });
    await settled(page);
    const flaws = await lasting(page, overflows);
    if (IS_THOROUGH || look === own) flaws.push(...(await lasting(page, barriers)));
    if (look === own) {
      flaws.push(...(await lasting(page, unreachable)));
      // This closes the tooltip of the last control. React Aria puts it outside of the landmarks, which axe would report.
      await page
        .locator('h1, [role$="dialog"]')
        .last()
        .evaluate((start: HTMLElement) => {
          start.tabIndex = -1;
          start.focus();
        });
    }
    found.push(...flaws.map((flaw) => `${name}, ${width}, ${colorScheme}: ${flaw}`));
  }
  return found;
}

it.each(CONSOLE_PAGES)('%s can be used by everybody, on every screen', async (path) => {
  const { page, problems } = visited;
  const { query = '', dialogs = [] } = PLANS[path];
  const turn = CONSOLE_PAGES.indexOf(path);
  await goTo(page, `${path}?${query.replace('TARGET', shop.payments.url)}`);
  expect(await page.title()).not.toMatch(/not found|cannot be shown/);
  const found = await inspect(page, 'the page', turn);
  const dialog = page.locator('[role$="dialog"]').first();
  for (const [at, name] of dialogs.entries()) {
    await page.getByRole('button', { name, exact: true, disabled: false }).first().press('Enter');
    await dialog.waitFor();
    found.push(...(await inspect(page, String(name), turn + at + 1)));
    // The first Escape may only close a tooltip.
    await expect.poll(() => page.keyboard.press('Escape').then(() => dialog.count())).toBe(0);
  }
  expect([...found, ...problems.splice(0)]).toEqual([]);
});

it('the inspection finds flaws that were planted', async () => {
  const page = await open('/login', { width: 360 });
  await settled(page);
  await page.evaluate(() => {
    const button = document.querySelector('main')!.appendChild(document.createElement('button'));
    button.tabIndex = -1;
    button.style.minWidth = '500px';
  });
  expect((await barriers(page)).join()).toContain('button-name');
  expect(await overflows(page)).not.toEqual([]);
  expect(await unreachable(page)).toEqual([expect.stringContaining('500px')]);
});
