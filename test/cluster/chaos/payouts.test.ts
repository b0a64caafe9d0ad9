// Payouts whose bank transfer is a pivot are cancelled, time out, are declined and lose responses,
// while real leaders and workers are killed. Wallet plus bank stays the same for every seller.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import {
  createClient,
  type TransactionRecord,
  WorkflowFailedError,
} from '../../../src/client/index.ts';
import { Prng } from '../../simulation/prng.ts';
import { LocalCluster, until } from '../../support/local-cluster.ts';
import { WITH_KEY } from '../../support/outcomes.ts';
import { insist } from './lib/insist.ts';
import {
  CALL_TIMEOUT_MS,
  KINDS,
  PAYOUT_TIMEOUT_MS,
  type Payout,
  payoutWorkflows,
  Wallets,
} from './lib/payouts.ts';
import { FlakyProvider } from './lib/provider.ts';
import { LANGUAGES, Workers } from './lib/workers.ts';

const PAYOUTS = Number(process.env['ASSENT_CHAOS_PAYOUTS'] ?? 1_000);
const CLIENTS = Math.min(48, Math.ceil(PAYOUTS / 3));
const KILLS = Math.ceil(PAYOUTS / 200);
const SELLERS = 20;
const POLL_MS = 500;
/** With `timeout`, the bank loses every response until the payout has timed out. */
const FAULTS = [
  'cancel at the bank',
  'timeout',
  'cancel at random',
  'cancel at the bank',
  'none',
] as const;

interface Ended extends Payout {
  readonly record: TransactionRecord;
  readonly outcome: string | undefined;
  readonly cancellation: string | undefined;
  /** The bank had its request, and had sent no result, when it was cancelled or timed out. */
  readonly hitInFlight: 'cancel' | 'timeout' | undefined;
}

function countsOf(ends: readonly Ended[], paidCents: (payout: Payout) => number) {
  const counts: Record<string, number> = {};
  const count = (what: string) => (counts[what] = (counts[what] ?? 0) + 1);
  for (const end of ends) {
    count(end.record.status === 'succeed' ? 'succeeded' : `failed with the outcome ${end.outcome}`);
    if (end.cancellation !== undefined) count(`cancellation ${end.cancellation}`);
    if (end.hitInFlight !== undefined)
      count(
        `${end.hitInFlight} in flight: ${end.kind}, ${paidCents(end) > 0 ? 'paid' : 'declined'}`,
      );
  }
  return counts;
}

it.for(LANGUAGES)(
  '%s keeps wallet plus bank unchanged for every seller',
  { timeout: 600_000 },
  async (language) => {
    const cluster = await LocalCluster.create({ nodes: 3 });
    onTestFinished(() => cluster.destroy());
    await cluster.startAll();
    const random = new Prng('payouts');
    const bank = new FlakyProvider(random.split('bank'), 3 * CALL_TIMEOUT_MS);
    const muted = new Set<string>();
    bank.isMute = (body) => muted.has((JSON.parse(body) as { customer: string }).customer);
    const wallets = new Wallets();
    /** By gid. The bank holds each request until this has resolved. */
    const atBank = new Map<string, () => Promise<unknown>>();
    async function respond(request: IncomingMessage, response: ServerResponse) {
      const url = request.url ?? '';
      if (url.startsWith('/bank/'))
        return bank.serve(request, response, atBank.get(url.slice('/bank/'.length)));
      if (url.startsWith('/assent')) {
        const { status, body } = await workers.serveCallback(url);
        return void response.writeHead(status).end(body);
      }
      // Its sender may be killed.
      const payout = (await json(request).catch(() => undefined)) as Payout | undefined;
      if (payout === undefined) return;
      await pause(random.exponential(20));
      const { status, headers, body } = await wallets.serve(url, payout);
      if (random.chance(0.04)) response.destroy();
      else response.writeHead(status, headers).end(body);
    }
    const server = createServer((request, response) => void respond(request, response));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => server.close().closeAllConnections());
    const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const { patient, timed, transfer } = payoutWorkflows(origin);
    const endpoints = cluster.nodes.map(({ url }) => url);
    const client = createClient({ endpoints });
    const workers = await Workers.start(language, {
      client,
      endpoints,
      origin,
      workflows: [patient, timed, transfer],
    });

    function submitSaga(payout: Payout, timeoutMs: number) {
      const { gid } = payout;
      return client
        .saga({
          gid,
          timeoutToFailSeconds: timeoutMs / 1_000,
          retryIntervalSeconds: 1,
          requestTimeoutSeconds: CALL_TIMEOUT_MS / 1_000,
        })
        .add({
          action: `${origin}/wallet/debit`,
          compensate: `${origin}/wallet/credit`,
          payload: payout,
        })
        .add({
          action: `${origin}/bank/${gid}`,
          compensate: '',
          payload: { customer: gid },
          pivot: true,
          ...WITH_KEY,
          refusedBy: [402],
        })
        .submit();
    }

    async function live(number: number): Promise<Ended> {
      const [gid, kind] = [`payout-${number}`, KINDS[number % KINDS.length]!];
      const own = random.split(gid);
      const payout = {
        gid,
        kind,
        seller: Math.floor(own.between(0, SELLERS - 1)),
        cents: Math.floor(own.between(1, 100_000)),
      };
      const drawn = FAULTS[number % FAULTS.length];
      // A client cannot cancel a saga.
      const fault = kind === 'saga' && drawn === 'cancel at the bank' ? 'timeout' : drawn;
      const workflow = fault === 'timeout' ? timed : patient;
      const handle = client.workflow(workflow, gid);
      let cancellation: Ended['cancellation'];
      let hitInFlight: Ended['hitInFlight'];
      let cancelling: Promise<unknown> | undefined;
      const cancel = () =>
        (cancelling ??= insist(async () => (cancellation = (await handle.cancel()).state)));
      atBank.set(gid, async () => {
        if (muted.has(gid)) hitInFlight = 'timeout';
        if (fault !== 'cancel at the bank') return;
        hitInFlight = 'cancel';
        await cancel();
      });
      if (fault === 'timeout') muted.add(gid);
      await insist(() =>
        kind === 'saga'
          ? submitSaga(payout, fault === 'timeout' ? PAYOUT_TIMEOUT_MS : 600_000)
          : workers.starter.start(workflow, payout, { gid }),
      );
      await pause(fault === 'timeout' ? PAYOUT_TIMEOUT_MS : own.exponential(100));
      muted.delete(gid);
      if (fault === 'cancel at random' && kind !== 'saga') await cancel();
      const record = await until(`the end of ${gid} (${kind}, ${fault})`, 200_000, async () => {
        await pause(POLL_MS);
        const now = await client.query(gid);
        return now?.status === 'succeed' || now?.status === 'failed' ? now : undefined;
      });
      let outcome: Ended['outcome'] = record.outcome;
      if (kind !== 'saga') {
        await insist(() =>
          handle.result().catch((error: unknown) => {
            if (!(error instanceof WorkflowFailedError)) throw error;
            outcome = error.outcome;
          }),
        );
      }
      return { ...payout, record, outcome, cancellation, hitInFlight };
    }

    const ends: Ended[] = [];
    let begun = 0;
    const clients = Promise.all(
      Array.from({ length: CLIENTS }, async () => {
        while (begun < PAYOUTS) ends.push(await live(begun++));
      }),
    );
    const progress = (phase: number) =>
      Promise.race([
        clients,
        until(
          'progress',
          250_000,
          async () => begun >= (PAYOUTS * phase) / (2 * KILLS + 2) || undefined,
        ),
      ]);
    for (let kill = 1; kill <= KILLS; kill++) {
      await progress(2 * kill);
      const { id } = await cluster.leader();
      cluster.signal(id, 'SIGKILL');
      if (kill % 2 === 0) await workers.crash();
      await progress(2 * kill + 1);
      if (kill % 2 === 1) await workers.crash();
      await cluster.start(id);
    }
    await clients;
    await until('the slow calls', 60_000, async () => bank.isIdle || undefined);

    const paidCents = ({ gid, cents }: Payout) => bank.balanceOf(gid) * cents;
    const counts = countsOf(ends, paidCents);
    const { goRuns } = workers;
    console.log(
      JSON.stringify({
        language,
        payouts: ends.length,
        kills: KILLS,
        goRuns,
        ...bank.counts,
        ...Object.fromEntries(Object.entries(counts).sort()),
      }),
    );
    expect(workers.errors).toEqual([]);
    expect(bank.misuses).toEqual([]);
    expect(goRuns > PAYOUTS / 2).toBe(language === 'Go');
    for (let seller = 0; seller < SELLERS; seller++) {
      const paid = ends.reduce((sum, end) => sum + (end.seller === seller ? paidCents(end) : 0), 0);
      expect(wallets.changeOf('seller', seller) + paid, `seller ${seller}`).toBe(0);
    }
    for (const end of ends) {
      const { gid, cents, record, outcome, cancellation, hitInFlight } = end;
      // Every outcome can be learned here, so `unknown` is right only for a payout that was made.
      const moved = outcome === 'none' ? [0, 0] : [-cents, cents];
      expect([wallets.changeOf('gid', gid), paidCents(end)], gid).toEqual(moved);
      expect(record.outcome, gid).toBe(outcome);
      if (outcome === 'unknown')
        expect(record.effects?.map(({ step }) => step).sort(), gid).toEqual(['debit', 'pay']);
      if (cancellation === 'accepted') expect(outcome, gid).toBe('none');
      if (cancellation === 'too_late') expect(paidCents(end), gid).toBe(cents);
      if (hitInFlight === 'cancel') expect(cancellation, gid).toBe('pending');
    }
    // A short run need not have the rarer declines.
    for (const end of PAYOUTS < 1_000 ? ['paid'] : ['paid', 'declined']) {
      for (const kind of KINDS) {
        const hit = `${kind === 'saga' ? 'timeout' : 'cancel'} in flight: ${kind}, ${end}`;
        expect(counts[hit], hit).toBeGreaterThan(0);
      }
    }
  },
);
