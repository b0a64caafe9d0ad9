// Typed workflows with sleeps, signals, children, later runs and cancellations, while real leaders are
// killed and frozen, and their workers stop dead. In the end every cent is accounted for.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import {
  type Branch,
  branchFromQuery,
  createClient,
  FailureError,
  WorkflowFailedError,
} from '../../../src/client/index.ts';
import { Bank, encodeMovement, type LedgerEntry } from '../../simulation/bank.ts';
import { Prng } from '../../simulation/prng.ts';
import { familyWorkflows } from '../../support/family-workflow.ts';
import { LocalCluster, until } from '../../support/local-cluster.ts';
import {
  drawPlan,
  type Movement,
  plannedWorkflow,
  type Services,
} from '../../support/planned-workflow.ts';
import { Families } from './lib/families.ts';
import { insist } from './lib/insist.ts';
import { LANGUAGES, Workers } from './lib/workers.ts';

const ACCOUNTS = 10;
const CLIENTS = 48;
/** Of the clients. A family is about as much work as ten other workflows. */
const FAMILY_CLIENTS = 6;
const ROUNDS = 8;

it.for(LANGUAGES)(
  '%s ends every workflow once, with the signals that were accepted',
  { timeout: 400_000 },
  async (language) => {
    const cluster = await LocalCluster.create({ nodes: 3 });
    onTestFinished(() => cluster.destroy());
    await cluster.startAll();
    const random = new Prng('workflows');
    const ledger = new Map<string, LedgerEntry[]>();
    const bank = new Bank(random, { accounts: ACCOUNTS, refuseProbability: 0.03 }, (entry) => {
      // A child's gid begins with that of its parent.
      const [root = ''] = entry.gid.split('~');
      ledger.set(root, [...(ledger.get(root) ?? []), entry]);
    });
    const opening = bank.total;
    const serve = async ({ gid, branchId, op }: Branch, movement: Movement) => {
      await pause(random.exponential(10));
      const work = { gid, branchId, op, payload: encodeMovement(movement) };
      if (!branchId.startsWith('close')) return bank.serve(work).kind === 'success';
      // A cleanup is never refused.
      if (bank.insert(gid, branchId, op)) bank.move(work);
      return true;
    };
    async function respond(request: IncomingMessage, response: ServerResponse) {
      const url = request.url ?? '';
      if (url.startsWith('/assent')) {
        const { status, body } = await workers.serveCallback(url);
        return void response.writeHead(status).end(body);
      }
      // Its sender may be killed.
      const movement = (await json(request).catch(() => undefined)) as Movement | undefined;
      if (movement === undefined) return;
      const isDone = await serve(branchFromQuery(url), movement);
      // Some responses are lost after the effect.
      const isLost = url.startsWith('/move/mute') || random.chance(0.03);
      response.writeHead(isLost ? 503 : isDone ? 200 : 409, { 'assent-barrier': 'none' }).end();
    }
    const server = createServer((request, response) => void respond(request, response));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => server.close().closeAllConnections());
    const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const services: Services = {
      url: `${origin}/move`,
      async move(branch, movement) {
        if (!(await serve(branch, movement))) throw new FailureError();
      },
    };
    const workflow = plannedWorkflow(services);
    const family = familyWorkflows(services, 4_000);
    const endpoints = cluster.nodes.map(({ url }) => url);
    const client = createClient({ endpoints });
    const workflows = [workflow, ...family];
    const workers = await Workers.start(language, { client, endpoints, origin, workflows });
    const families = new Families(client, () => workers.starter, family, ACCOUNTS);
    const ends = { succeeded: 0, failed: 0, cancelled: 0, signals: 0, partial: 0 };

    async function live(gid: string, own: Prng) {
      const plan = drawPlan(own, ACCOUNTS, 600);
      await insist(() => workers.starter.start(workflow, plan, { gid }));
      const handle = () =>
        own.chance(0.5) ? workers.starter.handle(workflow, gid) : client.workflow(workflow, gid);
      const later = async (request: () => Promise<void>) => {
        await pause(own.between(0, 600));
        return insist(request);
      };
      const [isCancelled, ...accepted] = await Promise.all([
        own.chance(0.15) && later(() => handle().cancel()),
        ...plan.map(
          ({ kind }, at) =>
            kind === 'wait' && later(() => handle().signal('approval', true, { key: String(at) })),
        ),
      ]);
      let committed = 0;
      const result = await client
        .workflow(workflow, gid)
        .result()
        .catch((error: unknown) => {
          if (!(error instanceof WorkflowFailedError)) throw error;
          committed = error.committed.length;
          if (committed > 0) ends.partial++;
        });
      if (result === undefined) ends[isCancelled ? 'cancelled' : 'failed']++;
      else {
        expect(isCancelled).toBe(false);
        expect(result).toEqual(accepted.flatMap((isAccepted, at) => (isAccepted ? [at] : [])));
        ends.succeeded++;
        ends.signals += result.length;
      }
      const moves = plan.filter(({ kind }) => kind !== 'sleep' && kind !== 'wait').length;
      return { gid, committed, effects: result === undefined ? undefined : 2 * moves };
    }

    const lived: Awaited<ReturnType<typeof live>>[] = [];
    let isOver = false;
    const clients = Promise.all(
      Array.from({ length: CLIENTS }, async (_, number) => {
        for (let at = 0; !isOver; at++) {
          const [gid, own] = [`w-${number}-${at}`, random.split(`${number}-${at}`)];
          if (number < FAMILY_CLIENTS) await families.live(gid, own);
          else lived.push(await live(gid, own));
        }
      }),
    );
    const progress = () => {
      const wanted = lived.length + 60;
      return Promise.race([
        clients,
        until('progress', 60_000, async () => lived.length >= wanted || undefined),
      ]);
    };
    for (let round = 0; round < ROUNDS; round++) {
      await progress();
      const { id } = await cluster.leader();
      const freezes = round % 4 === 3;
      cluster.signal(id, freezes ? 'SIGSTOP' : 'SIGKILL');
      if (round % 2 === 0) await workers.crash();
      await progress();
      if (freezes) cluster.signal(id, 'SIGCONT');
      else await cluster.start(id);
    }
    isOver = true;
    await clients;

    const counts = { ...ends, ...families.counts };
    console.log(JSON.stringify(counts));
    expect(workers.errors).toEqual([]);
    expect(workers.goRuns > 100).toBe(language === 'Go');
    expect(bank.total).toBe(opening);
    for (const { gid, committed, effects } of lived) {
      const ops = (ledger.get(gid) ?? []).map(({ op }) => op);
      const done = ops.filter((op) => op === 'action').length;
      expect([gid, done, ops.length - done]).toEqual(
        effects === undefined ? [gid, done, done - committed] : [gid, effects, 0],
      );
    }
    expect(families.problemsIn(ledger)).toEqual([]);
    for (const count of Object.values(counts)) expect(count).toBeGreaterThan(0);
  },
);
