// The leader is killed while all pages are open. Then the cluster changes, and each page must come to show what the API says.

import type { Page } from 'playwright-core';
import { expect, it, onTestFinished } from 'vitest';
import { CONSOLE_PAGES } from '../../../src/server/access/table.ts';
import { until } from '../../support/local-cluster.ts';
import { startBalancer } from './lib/balancer.ts';
import { open, stage } from './lib/harness.ts';
import { goTo, settled } from './lib/inspection.ts';
import { seedShop } from './lib/shop.ts';

const { v1, cluster } = stage;
const SETTING = 'alerts.updateIntervalMs';
const PATHS = CONSOLE_PAGES.filter((path) => path !== '/login');

interface View {
  readonly query?: string;
  readonly selector: string;
  /** The texts that the selector must find, as the API has them now. */
  readonly truth: () => Promise<readonly unknown[]>;
}

const figure = (count: number): string => count.toLocaleString('en');
const having = (text: string): unknown => expect.stringContaining(text);
const stat = (label: string): string => `.stat:has(.stat-label:text-is("${label}")) .stat-value`;

/** Each shows something that `change` or the death of the leader changes. */
function viewsOf(name: string, target: string): Record<(typeof PATHS)[number], View> {
  const [gid, gidPrefix] = [`${name}order-1`, `${name}order-1`];
  const job = () => v1('GET /v1/jobs/{id}', { id: name });
  const word = (text: string): unknown => expect.stringMatching(new RegExp(`^${text}`, 'i'));
  const standing = ({
    status,
    failure,
  }: {
    status: string;
    failure?: { kind: string } | undefined;
  }) => word(failure?.kind === 'stopped' ? 'force-stopped' : status);
  return {
    '/': {
      selector: `${stat('Unfinished')}, ${stat('Stuck')}`,
      truth: () =>
        v1('GET /v1/overview').then(({ unfinished, stuck }) =>
          [unfinished.count, stuck.count].map(figure),
        ),
    },
    '/transactions': {
      query: `gidPrefix=${gidPrefix}`,
      selector: 'tr[data-gid] td:nth-child(2)',
      truth: async () =>
        (await v1('GET /v1/transactions', { gidPrefix })).transactions.map((one) =>
          one.obstacle === null ? standing(one) : word('stuck'),
        ),
    },
    '/transaction': {
      query: `gid=${gid}`,
      selector: '.badge >> nth=0',
      truth: async () => [standing(await v1('GET /v1/transactions/{gid}', { gid }))],
    },
    '/stuck': {
      selector: '.stuck-count strong',
      truth: async () => (await v1('GET /v1/stuck')).groups.map(({ count }) => figure(count)),
    },
    '/pauses': {
      selector: 'tbody td:first-child a',
      truth: async () => (await v1('GET /v1/pauses')).pauses.map(({ value }) => value),
    },
    '/jobs': {
      selector: `tr:has(:text-is("${name}")) td:nth-child(2)`,
      truth: async () => [word((await job()).status)],
    },
    '/job': {
      query: `id=${name}`,
      selector: '.job-counts dd',
      truth: () =>
        job().then(({ total, done, skipped, failed }) =>
          [total, done, skipped, failed].map(figure),
        ),
    },
    '/targets': {
      query: `q=${target}`,
      selector: 'tbody .badge >> nth=0',
      truth: async () => [word((await v1('GET /v1/targets/{target}', { target })).health)],
    },
    '/target': {
      query: `name=${target}`,
      selector: 'table[aria-label="History"] tbody tr',
      truth: async () =>
        (await v1('GET /v1/targets/{target}', { target })).history.map(({ event, by }) =>
          having(event === 'paused' ? by : ''),
        ),
    },
    '/alerts': {
      selector: 'tbody td:nth-child(2)',
      truth: async () => (await v1('GET /v1/alerts')).alerts.map((alert) => having(alert.target)),
    },
    '/topics': {
      selector: `.card:has(h2 :text-is("${name}order-paid")) li .mono`,
      truth: async () =>
        (await v1('GET /v1/topics/{name}', { name: `${name}order-paid` })).subscribers.map(
          ({ url }) => url,
        ),
    },
    '/webhooks': {
      selector: '.card h2',
      truth: async () => (await v1('GET /v1/webhooks')).webhooks.map((hook) => having(hook.name)),
    },
    '/schedules': {
      selector: 'tbody td:first-child a',
      truth: async () => (await v1('GET /v1/schedules')).schedules.map(({ id }) => id),
    },
    '/schedule': {
      query: `id=${name}yearly`,
      selector: '.card-body .badge',
      truth: async () => [
        word((await v1('GET /v1/schedules/{id}', { id: `${name}yearly` })).state),
      ],
    },
    '/queues': {
      selector: 'table[aria-label="Queues"] tbody td:first-child',
      truth: async () => (await v1('GET /v1/queues')).queues.map((queue) => queue.name),
    },
    '/keys': {
      selector: 'tbody td:first-child',
      truth: async () => (await v1('GET /v1/concurrency-keys')).keys.map(({ key }) => key),
    },
    '/cluster': {
      selector: `${stat('Available voters')}, ${stat('Leader')}`,
      truth: async () => ['2 / 3', `Node ${(await v1('GET /v1/members')).leaderId!}`],
    },
    '/settings': {
      query: `q=${SETTING}`,
      selector: '[role="tabpanel"] p.muted',
      truth: async () => [having(`ersion ${(await v1('GET /v1/settings')).version}`)],
    },
    '/audit': {
      query: `subject=${name}`,
      selector: 'tbody tr',
      truth: async () =>
        (await v1('GET /v1/audit', { subject: name })).records.map(({ action }) => having(action)),
    },
    '/access': {
      selector: 'table[aria-label="Tokens"] tbody td:first-child >> text=/^failover/',
      truth: async () =>
        (await v1('GET /v1/tokens')).tokens
          .map((token) => token.name)
          .filter((one) => one.startsWith('failover')),
    },
  };
}

async function declareSchedule(id: string, action: string): Promise<void> {
  const transaction = { trans_type: 'msg', steps: [{ action }], payloads: ['{}'] };
  await v1('POST /v1/schedules/{id}', { id, cron: '0 0 29 2 *', transaction });
}

async function change(name: string, shop: Awaited<ReturnType<typeof seedShop>>): Promise<void> {
  await stage.seed.sagas(`${name}late`, 3, shop.steps);
  await v1('POST /v1/transactions/{gid}/force-stop', { gid: `${name}order-1`, reason: name });
  await v1('POST /v1/topics/{name}/subscribe', { name: `${name}order-paid`, url: shop.steps[0]! });
  await v1('POST /v1/webhooks', { name, url: shop.steps[0]!, gidPrefix: `${name}told` });
  await declareSchedule(name, shop.steps[0]!);
  await v1('POST /v1/schedules/{id}/pause', { id: `${name}yearly` });
  await stage.seed.keptKey(name, shop.steps[1]!);
  await stage.seed.queued(name);
  await v1('POST /v1/pauses', { name });
  await v1('POST /v1/tokens', { name, role: 'viewer' });
  for (const value of [123_000, null])
    await v1('POST /v1/settings', { values: { [SETTING]: value } });
  await shop.raiseAlert();
  await v1('POST /v1/jobs/{id}/stop', { id: name });
  await v1('POST /v1/targets/{target}/pause', { target: shop.payments.url });
}

async function expectTruth(page: Page, { selector, truth }: View): Promise<void> {
  const compare = async (): Promise<true> => {
    // The audit log offers its new records, so that nothing moves while one reads.
    const offer = page.getByText('Show new records');
    if (await offer.isVisible()) await offer.dispatchEvent('click', {}, { timeout: 1_000 });
    const shown = await page.locator('main').locator(selector).allTextContents();
    expect(shown, page.url()).toEqual(await truth());
    expect(shown).not.toEqual([]);
    expect(await page.locator('.banners .notice, main [role="alert"]').allTextContents()).toEqual(
      [],
    );
    return true;
  };
  await expect.poll(compare, { interval: 300 }).toBe(true);
}

it('every page goes on when the leader dies, whether that is another node or its own', async () => {
  const first = await cluster.leader();
  const own = cluster.nodes.find((node) => node !== first)!;
  const balancer = await startBalancer([own, ...cluster.nodes].map(({ url }) => url));
  onTestFinished(balancer.close);
  const visit = { base: balancer.url, width: 1_000, height: 500 };
  const pages = new Map<(typeof PATHS)[number], Page>();
  const login = await open('/login', { ...visit, as: 'stranger' });

  for (const [round, victim] of [first, own].entries()) {
    const name = `failover${round}`;
    await stage.heal();
    // At one transaction a second, the job runs for as long as a round may last.
    const shop = await seedShop(stage, name, 9);
    await stage.seed.sagas(`${name}slow`, 300, [shop.steps[1]!]);
    await v1('POST /v1/jobs', {
      id: name,
      action: 'retry',
      gidPrefix: `${name}slow`,
      ratePerSecond: 1,
    });
    await declareSchedule(`${name}yearly`, shop.steps[0]!);
    const views = viewsOf(name, shop.payments.url);
    for (const path of PATHS) {
      const address = `${path}?${views[path].query ?? ''}`;
      const page = pages.get(path);
      if (page === undefined) pages.set(path, await open(address, visit));
      else for (const next of ['/nowhere', address]) await goTo(page, next);
    }
    for (const page of pages.values()) {
      await settled(page);
      await page.locator('.connection[data-state="live"]', { hasText: `Node ${own.id}` }).waitFor();
    }
    await until(`node ${victim.id} leads`, 60_000, async () => {
      if ((await cluster.leader()) === victim) return true;
      await v1('POST /v1/raft/transfer-leader', { to: victim.id });
      return undefined;
    });

    cluster.signal(victim.id, 'SIGKILL');
    await cluster.leader();
    await change(name, shop);

    for (const [path, page] of pages) {
      await page
        .locator('.connection[data-state="live"]', { hasNotText: `Node ${victim.id}` })
        .waitFor();
      await expectTruth(page, views[path]);
    }
    await v1('POST /v1/pauses/resume', { name });
    // The overview has room for only a few groups, which other tests need.
    await v1('POST /v1/jobs', {
      action: 'force-stop',
      gidPrefix: name,
      reason: name,
      ratePerSecond: 10_000,
    });
  }

  await login.getByLabel('Token').fill(await stage.token('viewer'));
  await login.getByRole('button', { name: 'Log in', exact: true }).click();
  await login.getByRole('heading', { name: 'Overview' }).waitFor();
}, 400_000);
