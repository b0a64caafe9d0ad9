// examples/marketplace under kills, rolling deploys, cancellations, declines and lost responses.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Prng } from '../../simulation/prng.ts';
import { until } from '../../support/local-cluster.ts';
import { wrongBalances, wrongReports } from './lib/audit.ts';
import { deploy, type Language } from './lib/deployment.ts';
import { STATEMENT, writeNextVersion } from './lib/next-version.ts';
import { createProject } from './lib/project.ts';
import { MockStripe } from './lib/stripe.ts';
import { Traffic } from './lib/traffic.ts';

/** Each round kills the leader and every service, and then restarts one service after the other. */
const ROUNDS = Number(process.env['ASSENT_MARKETPLACE_ROUNDS'] ?? 3);
const CLIENTS = 12;
const ENDS_BETWEEN_FAULTS = ROUNDS > 1 ? 25 : 12;
const WORKFLOWS_MAX = 2_000 * ROUNDS;

async function open(project: string, language: Language) {
  const random = new Prng(`marketplace in ${language}`);
  const stripe = new MockStripe(random.split('stripe'));
  const deployment = await deploy(project, language, await stripe.listen());
  const traffic = new Traffic(deployment.url, stripe, random);
  onTestFinished(() => traffic.stop());
  return { ...deployment, stripe, traffic };
}

async function audit(language: Language): Promise<void> {
  const project = await createProject();
  const { cluster, clusterUrl, client, services, balances, explain, stripe, traffic } = await open(
    project,
    language,
  );
  const anonymous = await fetch(`${clusterUrl}/api/dtmsvr/pollQueue`, {
    method: 'POST',
    body: '{}',
  });
  expect(anonymous.status, 'a poll without a token').toBe(401);
  const statement = await client.startWorkflow(STATEMENT, undefined, { queue: 'shop' });
  const { ends, rejections } = traffic;
  const running = traffic.run(CLIENTS, WORKFLOWS_MAX).catch(async (error: unknown) => {
    throw new Error(`${String(error)}\n${await explain().catch(String)}`);
  });
  async function progress(): Promise<void> {
    const goal = ends.length + ENDS_BETWEEN_FAULTS;
    const reached = until('progress', 200_000, async () => ends.length >= goal || undefined);
    await Promise.race([running, reached]);
  }
  for (let round = 0; round < ROUNDS; round++) {
    await progress();
    const { id } = await cluster.leader();
    cluster.signal(id, 'SIGKILL');
    await progress();
    await Promise.all([cluster.start(id), ...services.map((one) => one.restart('SIGKILL'))]);
    await progress();
    if (round === 0) {
      // No instance knows the workflow yet, so none has failed on it.
      expect(await statement.status()).toMatchObject({ status: 'running' });
      expect((await statement.status()).error).toBeUndefined();
      writeNextVersion(project, language);
    }
    for (const service of services) {
      await service.restart('SIGTERM');
      await progress();
    }
  }
  expect(await statement.result()).toBe('sent');
  traffic.stop();
  await running;

  const counts: Record<string, number> = {};
  const count = (what: string) => (counts[what] = (counts[what] ?? 0) + 1);
  for (const { kind, status, effects, cancellation } of ends) {
    count(`${kind} ${status}${effects === undefined ? '' : ' with effects'}`);
    if (cancellation !== undefined) count(`cancellation ${cancellation}`);
  }
  const faults = {
    ...stripe.counts,
    refunds: stripe.all('refund').length,
    transfers: stripe.all('transfer').length,
    repeatedRequests: traffic.repeatedRequests,
  };
  const sorted = Object.fromEntries(Object.entries(counts).sort());
  const figures = {
    language,
    rounds: ROUNDS,
    workflows: ends.length,
    charges: stripe.all('charge').length,
  };
  console.log(JSON.stringify({ ...figures, ...faults, ...sorted }));
  expect(wrongBalances(stripe, ends, await balances())).toEqual([]);
  expect(wrongReports(stripe, ends)).toEqual([]);
  expect(rejections).toEqual([]);
  expect(stripe.misuses).toEqual([]);
  // Otherwise the audit would pass without having seen them.
  for (const name of [
    'declines',
    'lostResponses',
    'refunds',
    'transfers',
    'repeatedRequests',
  ] as const)
    expect(faults[name], name).toBeGreaterThan(0);
  expect(ends.length, 'the traffic outlasts the faults').toBeLessThan(WORKFLOWS_MAX);
}

it('keeps every balance with the wallet in TypeScript', () => audit('TypeScript'));
it('keeps every balance with the wallet in Go', () => audit('Go'));
it('keeps every balance with the whole marketplace in Python', () => audit('Python'));

it('shows progress, pays out at night, and erases the history of a seller', async () => {
  const { url, client, balances, stripe, startBackOffice } = await open(
    await createProject(),
    'TypeScript',
  );
  const office = await startBackOffice();
  const send = (method: string, path: string, body?: object) =>
    fetch(url + path, {
      method,
      ...(body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }),
    });
  const order = { seller: 'acct_1', cents: 12_000, card: 'pm_card_visa' };
  const malformed = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{' };
  expect((await fetch(`${url}/checkout/bad`, malformed)).status).toBe(400);
  // The mock declines some cards.
  const paid = await until('a paid order', 60_000, async () => {
    const path = `/checkout/${stripe.counts.declines}`;
    await send('PUT', path, order);
    const { status, progress } = (await (await send('GET', path)).json()) as Record<string, string>;
    return status === 'succeed' ? { path, progress } : undefined;
  });
  expect(paid.progress).toBe('credited');
  await until('a nightly payout', 60_000, async () => {
    const gid = await client.schedule('nightly').trigger();
    await until(
      'its end',
      60_000,
      async () => (await client.queryStatus(gid)) === 'succeed' || undefined,
    );
    return stripe.all('transfer')[0];
  });
  expect(stripe.all('transfer')).toMatchObject([{ receiver: 'acct_1', cents: 12_000 }]);
  expect((await balances()).get('acct_1')).toBe(0);
  expect(
    await (await fetch(`${office}/sellers/acct_1/history`, { method: 'DELETE' })).json(),
  ).toMatchObject({
    blocked: [],
  });
  expect((await send('PUT', paid.path, order)).status).toBe(410);
  expect(stripe.all('charge')).toHaveLength(1);
});

it('finds the wrong balances of a credit without its barrier', async () => {
  const project = await createProject();
  const file = join(project, 'wallet.ts');
  const source = readFileSync(file, 'utf8');
  const changed = source.replace('barrier.call(branch, (tx)', 'db.transaction((tx)');
  expect(changed).not.toBe(source);
  writeFileSync(file, changed);
  const { balances, stripe, traffic } = await open(project, 'TypeScript');
  await traffic.run(CLIENTS, 50);
  const wrong = wrongBalances(stripe, traffic.ends, await balances());
  console.log(wrong.join('\n'));
  expect(wrong).not.toEqual([]);
});
