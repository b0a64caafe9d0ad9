// The built site, after `npm run site`: its links, and what only a browser shows.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { startBrowser, watch } from '../../cluster/console/lib/browser.ts';
import { ROOT } from '../../support/pattern-pages.ts';

const SITE = join(ROOT, 'site/dist');
const ORIGIN = 'http://manual.test';
const FILES = new Set(readdirSync(SITE, { recursive: true, encoding: 'utf8' }));
const PAGES = new Map(
  [...FILES]
    .filter((path) => path.endsWith('.html'))
    .map((path) => [path, readFileSync(join(SITE, path), 'utf8')]),
);

/** TypeDoc's pages refer to elements of an image. */
const ICONS = 'typescript/assets/icons.svg';
const TARGETS = new Map([...PAGES, [ICONS, readFileSync(join(SITE, ICONS), 'utf8')]]);

const fileOf = ({ pathname }: URL): string =>
  decodeURIComponent(pathname).replace(/\/$/, '/index.html').slice(1);

it('every link and image leads to a file, and every anchor to an element', () => {
  const links = [...PAGES].flatMap(([page, html]) =>
    [...html.matchAll(/<\w[^<>]* (?:href|src)="([^"]*)"/g)]
      .map(([, link = '']) => ({ page, url: new URL(link, `${ORIGIN}/${page}`) }))
      .filter(({ url }) => url.origin === ORIGIN),
  );
  const dead = links.filter(({ url }) => {
    const [file, id] = [fileOf(url), decodeURIComponent(url.hash.slice(1))];
    return !FILES.has(file) || (id !== '' && !TARGETS.get(file)?.includes(` id="${id}"`));
  });
  expect(links.filter(({ url }) => url.hash !== '').length).toBeGreaterThan(1_000);
  expect(dead.map(({ page, url }) => `${page}: ${url.pathname}${url.hash}`)).toEqual([]);
});

it('the menu leads to the TypeScript API, which has the examples of the doc comments', () => {
  expect(PAGES.get('index.html')).toContain('href="/typescript/index.html"');
  expect(PAGES.get('typescript/functions/client.createWorkflow.html')).toContain('not approved');
});

describe('in a browser', () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await startBrowser();
  });
  afterAll(() => browser.close());

  /** The files are served without a socket. An uncaught error or a foreign request fails the test. */
  async function open(path: string, width = 1_280): Promise<Page> {
    const context = await browser.newContext({ viewport: { width, height: 800 } });
    const problems = await watch(context, ORIGIN);
    onTestFinished(async () => {
      await context.close();
      expect(problems).toEqual([]);
    });
    await context.route('**', (route) => {
      const url = new URL(route.request().url());
      const isOwn = url.origin === ORIGIN && FILES.has(fileOf(url));
      return isOwn ? route.fulfill({ path: join(SITE, fileOf(url)) }) : route.abort();
    });
    const page = await context.newPage();
    await page.goto(`${ORIGIN}/${path}`);
    // Vue marks its root when it has taken over the static page.
    await page.waitForFunction('document.querySelector("#app").__vue_app__');
    return page;
  }

  it('every diagram is drawn', async () => {
    const counts = [...PAGES]
      .map(([path, html]) => [path, html.split('<pre class="diagram"').length - 1] as const)
      .filter(([, count]) => count > 0);
    expect(counts.map(([path]) => path)).toContain('docs/internals/architecture.html');
    for (const [path, count] of counts) {
      const drawings = (await open(path)).locator('.diagram > svg');
      await expect.poll(() => drawings.count(), { message: path }).toBe(count);
    }
  });

  it('the search leads to a heading', async () => {
    const page = await open('');
    await page.getByRole('button', { name: 'Search' }).click();
    await page.getByRole('searchbox').fill('parked force-stopped');
    await page.locator('.results a[href$="glossary.html#stuck-parked-and-force-stopped"]').click();
    await expect.poll(() => page.title()).toBe('Glossary | Assent');
  });

  it.each([
    ['replace a node', '/docs/reference/members.html#replace-a-node'],
    ['kubernetes', '/deploy/helm/assent/#assent-on-kubernetes'],
    ['幂等', '/README.zh-CN.html#限制'],
  ])('the first result for "%s" is %s', async (query, link) => {
    const page = await open('');
    await page.getByRole('button', { name: 'Search' }).click();
    await page.getByRole('searchbox').fill(query);
    expect(await page.locator('.results a.result').first().getAttribute('href')).toBe(link);
  });

  it.each([375, 1_280])("a setting's meaning has most of the width at %i pixels", async (width) => {
    const page = await open('docs/configuration.html', width);
    const table = page.locator('table:has(th:nth-child(5))').first();
    const whole = await table.boundingBox();
    const meaning = await table.locator('td:nth-child(5)').first().boundingBox();
    expect((meaning?.width ?? 0) / (whole?.width ?? Number.NaN)).toBeGreaterThan(0.9);
  });

  it.each(['', 'docs/tutorial.html', 'docs/configuration.html', 'examples/patterns/saga.ts.html'])(
    '/%s fits a phone',
    async (path) => {
      const page = await open(path, 375);
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(375);
    },
  );
});
