// The marketplace as docs/safe-transactions.md sets it up, on three real nodes and PostgreSQL.

import { join } from 'node:path';
import { onTestFinished, vi } from 'vitest';
import { freePorts } from '../../../support/free-ports.ts';
import { LocalCluster } from '../../../support/local-cluster.ts';
import { blocksOf } from '../../../support/pattern-pages.ts';
import { Service } from '../../../support/service.ts';
import { startPostgreSql } from '../../databases/index.ts';
import { inGoWallet, shell } from './project.ts';
import { STRIPE_KEY } from './stripe.ts';

export type Wallet = 'TypeScript' | 'Go';

function setupOf(page: string, name = 'setup'): string {
  const block = blocksOf(page).find(({ comment }) => comment === name);
  if (block === undefined) throw new Error(`${page} has no setup`);
  return block.text;
}

export async function deploy(project: string, wallet: Wallet, stripeUrl: string) {
  const [database, cluster] = await Promise.all([
    startPostgreSql(),
    LocalCluster.create({ nodes: 3 }),
  ]);
  onTestFinished(() => cluster.destroy());
  if (database.kind === 'skipped') throw new Error(database.reason);
  onTestFinished(() => database.stop());
  // The nodes inherit it.
  vi.stubEnv('STRIPE_KEY', STRIPE_KEY);
  onTestFinished(() => void vi.unstubAllEnvs());
  const [port, walletPort, officePort] = await freePorts(3);
  const env = {
    ...process.env,
    PORT: String(port),
    DATABASE_URL: database.url,
    STRIPE_URL: stripeUrl,
    OFFICE_PORT: String(officePort),
    // No test expects a nightly run, whenever it runs.
    PAYOUT_CRON: '0 0 29 2 *',
    ASSENT_URLS: cluster.nodes.map(({ url }) => url).join(),
    ...(wallet === 'Go' && {
      WALLET_PORT: String(walletPort),
      WALLET_URL: `http://127.0.0.1:${walletPort}`,
    }),
  };
  await shell(setupOf('../safe-transactions.md'), project, env);
  const services = [new Service([process.execPath, '--import', 'tsx', 'main.ts'], project, env)];
  if (wallet === 'Go') {
    await shell(setupOf('../../examples/marketplace/README.md'), project, env);
    await inGoWallet(`go build -o '${project}/go-wallet'`);
    services.push(new Service([join(project, 'go-wallet')], project, env));
  }
  for (const { settings } of cluster.nodes) {
    settings['participants.signingKeysFile'] = join(project, 'cluster-keys.json');
    settings['participants.credentialsFile'] = join(project, 'credentials.yaml');
  }
  await cluster.startAll();
  for (const service of services) await service.start();

  async function balances(): Promise<ReadonlyMap<string, number>> {
    const rows = await shell(`psql "$DATABASE_URL" -Atc 'TABLE wallets'`, project, env);
    return new Map([...rows.matchAll(/(\w+)\|(.+)/g)].map((row) => [row[1]!, Number(row[2])]));
  }

  /** What the unfinished workflows wait for. */
  async function explain(): Promise<string> {
    const endpoints = { ...env, ASSENT_ENDPOINTS: env.ASSENT_URLS };
    const script = 'npx assent txn list --status prepared,aborting; npx assent stuck || true';
    return shell(script, project, endpoints);
  }

  async function startBackOffice(): Promise<string> {
    await shell(setupOf('../../examples/marketplace/README.md', 'office setup'), project, env);
    const words = [process.execPath, '--import', 'tsx', 'back-office/main.ts'];
    await new Service(words, project, env).start();
    return `http://127.0.0.1:${officePort}`;
  }
  return { startBackOffice, explain, url: `http://127.0.0.1:${port}`, cluster, services, balances };
}
