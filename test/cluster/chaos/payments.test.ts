// Sagas and typed workflows charge a provider that has idempotency keys and no barrier, while real
// leaders are killed and frozen, and workers stop dead. In the end each customer of a successful
// transaction has paid once, and every other nothing on balance.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import {
  createClient,
  createWorkflow,
  FailureError,
  RefusedError,
  StepRefusedError,
  UnavailableError,
} from '../../../src/client/index.ts';
import { Prng } from '../../simulation/prng.ts';
import { LocalCluster, until } from '../../support/local-cluster.ts';
import { ANY_2XX, WITH_KEY } from '../../support/outcomes.ts';
import { insist } from './lib/insist.ts';
import { FlakyProvider } from './lib/provider.ts';
import { LANGUAGES, Workers } from './lib/workers.ts';

const CLIENTS = 48;
const ROUNDS = 6;
const TIMEOUT_MS = 1_000;

it.for(LANGUAGES)(
  '%s charges each customer once or not at all',
  { timeout: 400_000 },
  async (language) => {
    const cluster = await LocalCluster.create({ nodes: 3 });
    onTestFinished(() => cluster.destroy());
    await cluster.startAll();
    const random = new Prng('payments');
    const provider = new FlakyProvider(random.split('provider'), 3 * TIMEOUT_MS);
    async function respond(request: IncomingMessage, response: ServerResponse) {
      const url = request.url ?? '';
      if (url.startsWith('/pay/')) return provider.serve(request, response);
      const { status, body } = url.startsWith('/assent')
        ? await workers.serveCallback(url)
        : { status: random.chance(0.3) ? 409 : 200, body: '' };
      response.writeHead(status, { 'assent-barrier': 'none' }).end(body);
    }
    const server = createServer((request, response) => void respond(request, response));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => server.close().closeAllConnections());
    const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const [charges, refund] = [`${origin}/pay/charges`, `${origin}/pay/refunds`];
    const keyed = { ...WITH_KEY, refusedBy: [402] } as const;
    const order = createWorkflow({
      name: 'order',
      retryInterval: '1s',
      async run(flow) {
        for (const card of ['first', 'second']) {
          try {
            await flow.call(card, {
              ...keyed,
              url: charges,
              payload: { customer: flow.gid },
              timeout: TIMEOUT_MS,
              compensate: { url: refund, inputs: { charge: '/id' }, outcome: ANY_2XX },
            });
          } catch (error) {
            if (error instanceof StepRefusedError) continue;
            throw error;
          }
          await flow.call('ship', { url: `${origin}/ship`, compensate: false });
          return;
        }
        throw new FailureError('no card works');
      },
    });
    const endpoints = cluster.nodes.map(({ url }) => url);
    const client = createClient({ endpoints });
    const workers = await Workers.start(language, {
      client,
      endpoints,
      origin,
      workflows: [order],
    });

    async function begin(gid: string, own: Prng) {
      if (gid.startsWith('workflow')) {
        await insist(() => workers.starter.start(order, undefined, { gid }));
        if (!own.chance(0.3)) return;
        await pause(own.between(0, 100));
        await insist(() => client.workflow(order, gid).cancel());
        return;
      }
      // Some time out while the outcome of their charge is unknown.
      const timeoutToFailSeconds = own.chance(0.5) ? 2 : 600;
      const step = { ...keyed, action: charges, compensate: refund, payload: { customer: gid } };
      await insist(() =>
        client
          .saga({
            gid,
            timeoutToFailSeconds,
            retryIntervalSeconds: 1,
            requestTimeoutSeconds: TIMEOUT_MS / 1_000,
          })
          .add({
            ...step,
            compensateOutcome: ANY_2XX,
            compensateInputs: { charge: { path: '/id' } },
          })
          .add({ action: `${origin}/ship`, compensate: '' })
          .submit(),
      );
    }

    const ends = new Map<string, string>();
    async function live(gid: string) {
      await begin(gid, random.split(gid));
      const status = await until(`the end of ${gid}`, 200_000, async () => {
        const now = await client.queryStatus(gid).catch((error: unknown) => {
          if (!(error instanceof UnavailableError || error instanceof RefusedError)) throw error;
        });
        return now === 'succeed' || now === 'failed' ? now : undefined;
      });
      ends.set(gid, status);
    }
    let isOver = false;
    const clients = Promise.all(
      Array.from({ length: CLIENTS }, async (_, number) => {
        for (let at = 0; !isOver; at++)
          await live(`${number % 2 === 0 ? 'saga' : 'workflow'}-${number}-${at}`);
      }),
    );
    const progress = () => {
      const wanted = ends.size + 60;
      return Promise.race([
        clients,
        until('progress', 60_000, async () => ends.size >= wanted || undefined),
      ]);
    };
    for (let round = 0; round < ROUNDS; round++) {
      await progress();
      const { id } = await cluster.leader();
      const freezes = round % 3 === 2;
      cluster.signal(id, freezes ? 'SIGSTOP' : 'SIGKILL');
      if (round % 2 === 0) await workers.crash();
      await progress();
      if (freezes) cluster.signal(id, 'SIGCONT');
      else await cluster.start(id);
    }
    isOver = true;
    await clients;
    await until('the slow calls', 60_000, async () => provider.isIdle || undefined);

    console.log(JSON.stringify({ transactions: ends.size, ...provider.counts }));
    expect(workers.errors).toEqual([]);
    expect(workers.goRuns > 100).toBe(language === 'Go');
    expect(provider.misuses).toEqual([]);
    const wrong = [...ends].filter(
      ([gid, status]) => provider.balanceOf(gid) !== (status === 'succeed' ? 1 : 0),
    );
    expect(wrong).toEqual([]);
    expect(new Set([...ends].map(([gid, status]) => `${gid.split('-')[0]} ${status}`)).size).toBe(
      4,
    );
    for (const count of Object.values(provider.counts)) expect(count).toBeGreaterThan(0);
  },
);
