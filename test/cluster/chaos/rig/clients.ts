// The clients of a run, and the service that their transactions call. Every attempt goes into a history.
// Some transactions use gRPC, for their writes and their branches.
//
// New transactions begin by the clock, and not when the last one was answered. So requests that hang at
// one node do not hide that the others work.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Agent } from 'undici';
import type { Prng } from '../../../simulation/prng.ts';
import type { GrpcTestService } from '../../../support/grpc-service.ts';
import { ACCOUNTS, Books } from '../history/books.ts';
import type { History, Outcome, Plan, Request, State } from '../history/model.ts';
import { isAtRest } from '../history/model.ts';
import { outcomeOfAnswer, outcomeOfError, outcomeOfStatus } from '../history/outcomes.ts';
import { ROUTER_ADDRESS } from '../kernel/network.ts';
import type { Fleet } from './fleet.ts';
import { BANK_PATH, GrpcClients, startGrpcBank } from './grpc.ts';
import type { Machine } from './machine.ts';
import type { Waiter } from './timeouts.ts';
import { hangTimeoutMs, together } from './timeouts.ts';

/** The time between two new transactions. No shorter silence can be seen. */
export const PACE_MS = { dense: 20, light: 100, resting: 250 };
const OPEN_TRANSACTIONS_MAX = 200;
/** Longer than a node takes to give up by itself. */
const ANSWER_MS_MAX = 15_000;
const GRPC_SHARE = 1 / 3;
const TIMEOUT_NEVER_S = 86_400;

const CONTENDED: readonly Plan[] = [
  { type: 'tcc', atTimeout: 'never' },
  { type: 'tcc', atTimeout: 'rollBack' },
  { type: 'msg', atTimeout: 'never' },
  { type: 'msg', atTimeout: 'rollBack' },
  { type: 'msg', atTimeout: 'deliver' },
];

export class Clients {
  readonly histories: History[] = [];
  readonly books = new Books();
  /** When writes were confirmed. */
  readonly confirmedMs: number[] = [];
  /** What went over gRPC. */
  readonly grpc = { gids: new Set<string>(), confirmedCount: 0 };
  /** When the newest of the confirmed writes was sent. */
  newestSentMs = 0;
  paceMs = PACE_MS.light;
  readonly #fleet: Fleet;
  readonly #waiter: Waiter;
  readonly #random: Prng;
  readonly #agent = new Agent({ headersTimeout: ANSWER_MS_MAX, bodyTimeout: ANSWER_MS_MAX });
  readonly #open = new Set<Promise<unknown>>();
  readonly #service = createServer((request, response) => {
    const query = new URL(request.url ?? '', 'http://bank').searchParams;
    const part = (name: string) => query.get(name) ?? '';
    const { status, body } = this.books.call(part('gid'), part('branch_id'), part('op'));
    response.writeHead(status).end(JSON.stringify(body));
  });
  readonly #grpcClients = new GrpcClients();
  #grpcService: GrpcTestService | undefined;
  #serviceUrl = '';
  #timer: NodeJS.Timeout | undefined;
  #turn = 0;

  constructor(fleet: Fleet, waiter: Waiter, random: Prng) {
    this.#fleet = fleet;
    this.#waiter = waiter;
    this.#random = random;
  }

  async start(): Promise<void> {
    const address = this.#fleet.means.network === undefined ? '127.0.0.1' : ROUTER_ADDRESS;
    await once(this.#service.listen(0, address), 'listening');
    this.#serviceUrl = `http://${address}:${(this.#service.address() as AddressInfo).port}/bank`;
    this.#grpcService = await startGrpcBank(address, this.books);
    const tick = (): void => {
      this.#timer = setTimeout(tick, this.paceMs);
      if (this.#open.size >= OPEN_TRANSACTIONS_MAX) return;
      const work = this.#transaction()
        .catch((error: unknown) => this.#waiter.end((error as Error).message))
        .finally(() => this.#open.delete(work));
      this.#open.add(work);
    };
    tick();
  }

  /** Begins nothing more, and asks for every gid until it has ended (P4). */
  async finish(onProgress: (ended: number) => void): Promise<ReadonlyMap<string, State>> {
    clearTimeout(this.#timer);
    await Promise.all(this.#open);
    const ends = new Map<string, State>();
    const queue = this.histories.values();
    const read = async (): Promise<void> => {
      for (const history of queue) {
        const end = await this.#waiter.until(`${history.gid} has ended`, async () => {
          const outcome = await this.#attempt(history, { kind: 'query' });
          return outcome.kind === 'seen' && isAtRest(outcome.state) && outcome.state;
        });
        onProgress(ends.set(history.gid, end).size);
      }
    };
    await together(Array.from({ length: 32 }, read));
    return ends;
  }

  /** Requests that are under way go into their histories as unknown. */
  async close(): Promise<void> {
    clearTimeout(this.#timer);
    await this.#agent.destroy();
    await Promise.all(this.#open);
    this.#service.close().closeAllConnections();
    this.#grpcClients.close();
    this.#grpcService?.close();
  }

  async #transaction(): Promise<void> {
    const gid = `chaos-${this.histories.length + 1}`;
    const random = this.#random.split(gid);
    const plan: Plan = random.chance(0.15)
      ? random.pick(CONTENDED)
      : { type: 'saga', isRefused: random.chance(0.15) };
    const history: History = { gid, plan, operations: [] };
    this.histories.push(history);
    if (random.chance(GRPC_SHARE)) this.grpc.gids.add(gid);
    const account = () => `a${1 + random.int(ACCOUNTS)}`;
    this.books.announce(gid, { plan, from: account(), to: account(), amount: 1 + random.int(300) });
    if (plan.type !== 'saga') return this.#contend(history, plan.atTimeout !== 'never', random);
    const submit: Request = { kind: random.chance(0.25) ? 'submitAndWait' : 'submit' };
    // Only a request that is not repeated shows whether "nothing was done" is true.
    await (random.chance(0.2) ? this.#attempt(history, submit) : this.#insist(history, submit));
    if (random.chance(0.3)) await this.#attempt(history, { kind: 'query' });
  }

  /** Three clients want different things of one gid at the same time. */
  async #contend(history: History, timesOut: boolean, random: Prng): Promise<void> {
    const ask = async (request: Request): Promise<void> => {
      const { kind } = await this.#insist(history, request);
      if (request.kind === 'register' && kind === 'ok') {
        this.books.call(history.gid, request.branch, 'try');
      }
    };
    const join = (branch: string): Request =>
      history.plan.type === 'tcc' ? { kind: 'register', branch } : { kind: 'prepare' };
    if (random.chance(0.8)) {
      await ask({ kind: 'prepare' });
      await ask(join('01'));
      // Some are left to their timeout, and others race with it.
      if (timesOut && random.chance(0.2)) return;
      if (random.chance(0.5)) await this.#waiter.pause(random.between(800, 1100));
    }
    // One of them is a submit, so the transaction is decided in whatever order they arrive.
    const third = random.pick<Request>([{ kind: 'prepare' }, join('02'), join('02')]);
    const rivals = random.shuffle<Request>([{ kind: 'submit' }, { kind: 'abort' }, third]);
    await together(
      rivals.map(async (request) => {
        await ask(request);
        await this.#attempt(history, { kind: 'query' });
      }),
    );
  }

  /** Repeats a request at one node after the other, until it knows what became of it. */
  async #insist(history: History, request: Request): Promise<Outcome> {
    const giveUpAtMs = performance.now() + 2 * hangTimeoutMs();
    const first = this.#turn++;
    for (let attempt = 0; performance.now() < giveUpAtMs; attempt += 1) {
      const outcome = await this.#attempt(history, request, first + attempt);
      if (outcome.kind !== 'unknown' && outcome.kind !== 'nothingDone') return outcome;
      await this.#waiter.pause(Math.min(2000, 200 * attempt ** 2));
    }
    throw new Error(`no node has decided the ${request.kind} of ${history.gid}`);
  }

  async #attempt(history: History, request: Request, turn = this.#turn++): Promise<Outcome> {
    const { members } = this.#fleet;
    const member = members[turn % members.length]!;
    const machine = member.name;
    const sentMs = performance.now();
    const outcome = await this.#send(member, history, request);
    const answeredMs = performance.now();
    history.operations.push({ request, outcome, machine, sentMs, answeredMs });
    if (outcome.kind === 'ok') {
      this.confirmedMs.push(answeredMs);
      this.newestSentMs = Math.max(this.newestSentMs, sentMs);
    }
    return outcome;
  }

  async #send(machine: Machine, history: History, request: Request): Promise<Outcome> {
    const overHttp = (options: { method: string; path: string; body?: string }) =>
      this.#agent
        .request({ origin: machine.url, ...options })
        .then(async ({ statusCode, body }) => ({ status: statusCode, text: await body.text() }))
        .then((answer) => outcomeOfAnswer(request, answer), outcomeOfError);
    // dtm's gRPC API has no query.
    if (request.kind === 'query') {
      return overHttp({ method: 'GET', path: `/api/dtmsvr/query?gid=${history.gid}` });
    }
    if (!this.grpc.gids.has(history.gid)) {
      const { route, body } = writeOf(history, request, this.#serviceUrl);
      return overHttp({ method: 'POST', path: `/api/dtmsvr/${route}`, body: JSON.stringify(body) });
    }
    const { route, body } = writeOf(history, request, `${this.#grpcService!.address}${BANK_PATH}`);
    const error = await this.#grpcClients.call(machine.grpcAddress, route, body, ANSWER_MS_MAX);
    if (error === null) this.grpc.confirmedCount += 1;
    return outcomeOfStatus(request, error);
  }
}

function writeOf({ gid, plan }: History, request: Request, url: string) {
  const post = (route: string, fields: object) => ({
    route,
    body: { gid, trans_type: plan.type, ...fields },
  });
  const step = plan.type === 'saga' ? { action: url, compensate: url } : { action: url };
  const transaction = {
    retry_interval: 1,
    ...(plan.type !== 'tcc' && { steps: [step, step], payloads: ['{}', '{}'] }),
    ...(plan.type === 'msg' && { query_prepared: url }),
    ...(plan.type !== 'saga' && {
      timeout_to_fail: plan.atTimeout === 'never' ? TIMEOUT_NEVER_S : 1,
    }),
  };
  switch (request.kind) {
    case 'query':
      throw new Error('a query is no write');
    case 'prepare':
    case 'submit':
      return post(request.kind, transaction);
    case 'submitAndWait':
      return post('submit', { ...transaction, wait_result: true });
    case 'abort':
      return post('abort', {});
    case 'register':
      return post('registerBranch', {
        branch_id: request.branch,
        confirm: url,
        cancel: url,
        data: '{}',
      });
  }
}
