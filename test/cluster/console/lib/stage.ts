// Three real processes behind a balancer, and a browser. Tests get it from harness.ts, and scripts from here.

import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import type { Page } from 'playwright-core';
import { LocalCluster } from '../../../support/local-cluster.ts';
import { v1At } from '../../../support/v1.ts';
import { startBalancer } from './balancer.ts';
import { startBrowser, watch } from './browser.ts';
import { seedsAt } from './seed.ts';
import { type Service, startService } from './service.ts';

type Role = 'viewer' | 'service' | 'operator' | 'admin';

export interface Visit {
  /** A role is logged in by a cookie. A stranger seems to come from another machine. Without it, the visitor is the local admin. */
  readonly as?: Role | 'stranger';
  readonly width?: number;
  readonly height?: number;
  readonly colorScheme?: 'light' | 'dark';
  readonly locale?: string;
  readonly timeZone?: string;
  /** In place of the balancer. */
  readonly base?: string;
}

export type Stage = Awaited<ReturnType<typeof startStage>>;

const HANGS_AFTER_MS = 30_000;

export async function startStage() {
  if (!existsSync(new URL('../../../../dist/console/index.html', import.meta.url))) {
    throw new Error('dist/console is missing: run npm run build first');
  }
  const browser = await startBrowser();
  // A browser can keep both cores busy for a while, which must not look like a dead leader.
  const cluster = await LocalCluster.create({
    nodes: 3,
    extraConfig: 'raft: { electionTimeoutMs: 3000 }',
  });
  const balancer = await startBalancer(cluster.nodes.map((node) => node.url));
  const { url } = balancer;
  const v1 = v1At(url);
  const services: Service[] = [];

  async function close(): Promise<void> {
    for (const one of [balancer, ...services]) one.close();
    await Promise.all([cluster.destroy(), browser.close()]);
  }

  /** Creates a token, and returns its secret. */
  async function token(role: Role): Promise<string> {
    const name = `${role}-${randomBytes(3).toString('hex')}`;
    return (await v1('POST /v1/tokens', { name, role })).secret!;
  }

  /** Each visit has cookies and storage of its own, and ends with `page.context().close()`. */
  async function visit(
    path: string,
    options: Visit = {},
  ): Promise<{ page: Page; problems: string[] }> {
    const {
      as,
      width = 1_440,
      height = 900,
      colorScheme = 'light',
      locale = 'en-US',
      timeZone = 'UTC',
      base = url,
    } = options;
    const context = await browser.newContext({
      baseURL: base,
      viewport: { width, height },
      colorScheme,
      locale,
      timezoneId: timeZone,
      reducedMotion: 'reduce',
      permissions: ['clipboard-read', 'clipboard-write'],
      extraHTTPHeaders: as === undefined ? {} : { 'x-forwarded-for': '192.0.2.7' },
    });
    context.setDefaultTimeout(HANGS_AFTER_MS);
    const problems = await watch(context, base);
    if (as !== undefined && as !== 'stranger') {
      const headers = { authorization: `Bearer ${await token(as)}` };
      await context.request.post('/v1/login', { headers, data: {}, failOnStatusCode: true });
    }
    const page = await context.newPage();
    await page.goto(path);
    return { page, problems };
  }

  await cluster.startAll().catch(async (error: unknown) => {
    await close();
    throw error;
  });
  return {
    url,
    cluster,
    browser,
    v1,
    seed: seedsAt(url),
    token,
    visit,
    close,
    /** A new target. It lives as long as the stage, so that no later one gets its port and its history. */
    service: async (): Promise<Service> => {
      const service = await startService();
      services.push(service);
      return service;
    },
    /** Returns its id when another node leads. */
    async killLeader(): Promise<number> {
      const { id } = await cluster.leader();
      cluster.signal(id, 'SIGKILL');
      await cluster.leader();
      return id;
    },
    /** Starts the nodes that were killed or stopped. */
    async heal(): Promise<void> {
      const dead = cluster.nodes.filter(({ child }) => child === undefined);
      if (dead.length === 0) return;
      await Promise.all(dead.map(({ id }) => cluster.start(id)));
      await cluster.whole();
    },
  };
}
