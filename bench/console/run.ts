// The console on a node with a million transactions, of which 3 % are stuck: the times of its requests, and how its list scrolls.
//
//   npm run bench -- console --directory FOLDER [--count 1000000] [--seconds 20] [--pixels 120]
//
// A FOLDER without data is filled first, and is kept for the next run. The list moves by `pixels` in each frame.

import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { loadavg } from 'node:os';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import type { Page } from 'playwright-core';
import { startBrowser } from '../../test/cluster/console/lib/browser.ts';
import { LocalCluster } from '../../test/support/local-cluster.ts';
import { v1At } from '../../test/support/v1.ts';
import { conditions, conditionsLine } from '../lib/conditions.ts';
import { fill, gidOf } from './fill.ts';

const { values } = parseArgs({
  options: {
    directory: { type: 'string' },
    count: { type: 'string', default: '1000000' },
    seconds: { type: 'string', default: '20' },
    pixels: { type: 'string', default: '120' },
  },
});

const REQUESTS = 30;
const LEGS = 4;

const line = (...cells: readonly (string | number)[]) => console.log(`| ${cells.join(' | ')} |`);

function head(...cells: readonly string[]): void {
  console.log();
  line(...cells);
  line(...cells.map(() => '---'));
}

function quantiles(times: readonly number[]): string[] {
  const sorted = times.toSorted((one, other) => one - other);
  return [0.5, 0.95, 1].map((share) => sorted[Math.ceil(share * sorted.length) - 1]!.toFixed(1));
}

async function timeRequests(url: string, count: number): Promise<void> {
  const anyGid = () => gidOf(Math.floor(Math.random() * count));
  const paths = {
    'first page, right after the start': () => 'transactions',
    'search by the beginning of a gid': () => `transactions?gidPrefix=${anyGid().slice(0, -3)}`,
    'search by target and error': () => 'transactions?target=http://s0:80&errorKind=http_503',
    'one page of a filter that finds nothing': () => 'transactions?attemptsMin=9',
    detail: () => `transactions/${anyGid()}`,
    'stuck groups': () => 'stuck',
    'first page': () => 'transactions',
  };
  head('request, in ms', 'first', 'median', 'p95', 'slowest', 'bytes');
  for (const [name, pathOf] of Object.entries(paths)) {
    const times: number[] = [];
    let text = '';
    while (times.length < REQUESTS) {
      const startMs = performance.now();
      const response = await fetch(`${url}/v1/${pathOf()}`);
      text = await response.text();
      times.push(performance.now() - startMs);
      assert.ok(response.ok, text);
    }
    line(name, times[0]!.toFixed(1), ...quantiles(times), text.length);
  }
}

async function timeScrolling(page: Page): Promise<void> {
  const devTools = await page.context().newCDPSession(page);
  await devTools.send('Performance.enable');
  // The processor time of the page's thread also means something on a busy machine.
  const workedMs = async () =>
    1_000 *
    (await devTools.send('Performance.getMetrics')).metrics.find(
      ({ name }) => name === 'ThreadTime',
    )!.value;
  await page.locator('tbody tr').first().waitFor();
  const leg = { ms: (1_000 * Number(values.seconds)) / LEGS, pixels: Number(values.pixels) };
  head(
    'row reached',
    'frames',
    'waiting for rows',
    'median ms',
    'p95',
    'slowest',
    'work per frame',
    'elements',
    'heap MiB',
  );
  for (let done = 0; done < LEGS; done += 1) {
    const beforeMs = await workedMs();
    const { frames, waiting } = await page
      .locator('.txn-scroller')
      .evaluate(async (box, { ms, pixels }) => {
        const seen = { frames: [] as number[], waiting: 0 };
        const startMs = await new Promise(requestAnimationFrame);
        for (let lastMs = startMs; lastMs < startMs + ms; ) {
          const before = box.scrollTop;
          box.scrollBy(0, pixels);
          if (box.scrollTop === before) seen.waiting += 1;
          const nowMs = await new Promise(requestAnimationFrame);
          seen.frames.push(nowMs - lastMs);
          lastMs = nowMs;
        }
        return seen;
      }, leg);
    const workMs = ((await workedMs()) - beforeMs) / frames.length;
    await devTools.send('HeapProfiler.collectGarbage');
    const { usedSize } = await devTools.send('Runtime.getHeapUsage');
    const reached = await page.locator('tr').last().getAttribute('aria-rowindex');
    line(
      reached!,
      frames.length,
      waiting,
      ...quantiles(frames),
      workMs.toFixed(1),
      await page.locator('*').count(),
      (usedSize / 2 ** 20).toFixed(1),
    );
  }
}

assert.ok(values.directory, '--directory must name a folder for the data');
const directory = resolve(values.directory);
if (!existsSync(resolve(directory, 'identity'))) {
  await fill(directory, Number(values.count));
  const { user, system } = process.cpuUsage();
  console.error(`Filling took ${Math.round((user + system) / 1e6)} s of processor time.`);
}
const cluster = await LocalCluster.create({ nodes: 1 });
try {
  const { url, settings } = cluster.node(1);
  settings['node.dataDir'] = directory;
  await cluster.startAll();
  const v1 = v1At(url);
  const { clusterId } = await v1('GET /v1/members');
  assert.equal(clusterId, 'bench', 'this program has not filled the node that answers');
  await v1('POST /v1/quarantine/release');
  const [newest] = (await v1('GET /v1/transactions', { limit: 1 })).transactions;
  // The last hundred were created at the same time, and the first of them leads the list.
  const count = Number(/\d+/.exec(newest!.gid)) + 100;
  console.log(`${count} transactions · load ${loadavg()[0]!} · ${conditionsLine(conditions())}`);
  await timeRequests(url, count);
  const browser = await startBrowser();
  try {
    const page = await browser.newPage({ viewport: { width: 1_440, height: 900 } });
    await page.goto(`${url}/transactions`);
    await timeScrolling(page);
  } finally {
    await browser.close();
  }
} finally {
  await cluster.destroy();
}
