// The level `operators`: operators pause sellers and restart the payouts that a bug has rolled back,
// through failovers and kills of the program. The bank's calls are the judge.

import { createWorkflow, FailureError, typed } from '../../../src/client/index.ts';
import type { ResponseOf } from '../../../src/contract/index.ts';
import {
  CLUSTER_URL,
  connectionReset,
  jsonResponse,
  type ReceivedResponse,
  type SentRequest,
} from '../../../src/testing/messages.ts';
import { WITH_KEY } from '../../support/outcomes.ts';
import { ApplicationProcess, CALLBACK_URL, PROGRAM_URL } from '../combined/process.ts';
import type { Story, StoryCluster } from '../combined/story.ts';
import type { World } from '../combined/world.ts';
import type { Prng } from '../prng.ts';
import { InvariantViolated } from '../violation.ts';

const BANK = 'http://bank';
const SELLERS = ['ann', 'bob'];
const KINDS = ['saga', 'message', 'workflow', 'workflow', 'workflow'] as const;
const ORDER_COUNT = 20;
const FINISHED_BY_MS = 800_000;

interface Order {
  readonly gid: string;
  readonly seller: string;
  readonly kind: (typeof KINDS)[number];
  /** The steps that have reached the bank, each as its gid and path. */
  readonly steps: Set<string>;
  /** The distinct requests to pay, by their idempotency keys or their steps. */
  readonly payouts: Set<string>;
  isRestarted: boolean;
}

interface WorkflowView {
  readonly status: string;
  readonly failure?: { readonly outcome: string };
}

const transfer = createWorkflow({
  name: 'transfer',
  input: typed<null>(),
  async run(flow) {
    await flow.call('payout', {
      url: `${BANK}/payout`,
      payload: { gid: flow.gid },
      ...WITH_KEY,
      pivot: true,
    });
    await flow.call('book', { url: `${BANK}/book`, compensate: false });
  },
});

const payout = createWorkflow({
  name: 'payout',
  input: typed<null>(),
  restartable: true,
  async run(flow) {
    await flow.call('debit', { url: `${BANK}/debit`, compensate: { url: `${BANK}/refund` } });
    // The bug spares the successors, so the outcome `none` is never true after a restart.
    if (/[02468]$/.test(flow.gid) && !flow.gid.includes('~')) throw new FailureError('a bug');
    await flow.executeChild('transfer', transfer, null);
  },
});

export class OperatorStory {
  readonly #world: World;
  readonly #random: Prng;
  readonly #cluster: StoryCluster;
  readonly #frontEnd: ApplicationProcess;
  #worker: ApplicationProcess;
  readonly #orders = new Map<string, Order>();
  /** By seller: how many first calls its pause has announced, and have not arrived. */
  readonly #allowances = new Map<string, number>();

  constructor(...[world, clusterOf]: Parameters<Story>) {
    this.#world = world;
    this.#random = world.random.split('operators');
    this.#cluster = clusterOf((request) => this.#send(request));
    this.#frontEnd = this.#newProcess('front end');
    this.#worker = this.#newProcess('worker');
  }

  async run(): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    await this.#cluster.format(random.pick([1, 3]));
    const operators = SELLERS.map((seller) => this.#pauseAndResume(seller));
    for (const name of ['first', 'second'])
      world.repeatWhileFaulty(`${name} restarts`, 1_000, (own) => this.#restart(own));
    world.repeatWhileFaulty('failovers', 6_000, (own) => {
      world.note('cluster.kill');
      return this.#cluster.killLeader(own.pick([100, 3_000]));
    });
    if (world.has('programKills'))
      world.repeatWhileFaulty('kills', 8_000, (own) => this.#killWorker(own));
    for (let number = 0; number < ORDER_COUNT; number++) {
      await world.sleep(random.exponential(1_000));
      await this.#begin(`order-${number}`);
    }
    await world.sleep(10_000);
    world.isFaulty = false;
    await Promise.all(operators);
    for (const order of this.#orders.values()) await this.#finish(order);
    await world.sleep(5_000);
    const { pauses } = await this.#demand<ResponseOf<'GET /v1/pauses'>>('/v1/pauses');
    if (pauses.length > 0) throw new InvariantViolated('PAUSED', `left: ${JSON.stringify(pauses)}`);
  }

  async #begin(gid: string): Promise<void> {
    const [seller, kind] = [this.#random.pick(SELLERS), this.#random.pick(KINDS)];
    this.#orders.set(gid, {
      gid,
      seller,
      kind,
      steps: new Set(),
      payouts: new Set(),
      isRestarted: false,
    });
    const { client } = this.#frontEnd;
    const options = { gid, labels: { seller } };
    const [debit, pay] = [
      { action: `${BANK}/debit` },
      { action: `${BANK}/payout`, payload: { gid } },
    ];
    const start = {
      saga: () =>
        client
          .saga(options)
          .add({ ...debit, compensate: `${BANK}/refund` })
          .add({ ...pay, ...WITH_KEY, compensate: '', pivot: true })
          .submit(),
      message: () => client.msg(options).add(debit).add(pay).submit(),
      workflow: () => client.startWorkflow(payout, null, { ...options, callback: CALLBACK_URL }),
    }[kind];
    for (let isStarted = false; !isStarted; )
      isStarted = await start().then(
        () => true,
        (error: unknown) => {
          if (!(error instanceof Error) || error.name !== 'UnavailableError') throw error;
          return false;
        },
      );
  }

  async #pauseAndResume(seller: string): Promise<void> {
    const world = this.#world;
    const random = world.random.split(`pauses of ${seller}`);
    const label = `seller=${seller}`;
    while (world.isFaulty) {
      await world.sleep(random.exponential(3_000));
      const { grantedCount, inDoubtCount } = await this.#demand<ResponseOf<'POST /v1/pauses'>>(
        '/v1/pauses',
        { label },
      );
      world.note('pause', `${seller} ${grantedCount} ${inDoubtCount}`);
      if (grantedCount !== null) this.#allowances.set(seller, grantedCount + inDoubtCount);
      await world.sleep(random.exponential(10_000));
      this.#allowances.delete(seller);
      world.note('resume', seller);
      await this.#demand('/v1/pauses/resume', { label, ratePerSecond: random.pick([1, 500]) });
    }
  }

  async #restart(random: Prng): Promise<void> {
    const orders = [...this.#orders.values()].filter(({ kind }) => kind === 'workflow');
    if (orders.length === 0) return;
    if (random.chance(0.1)) {
      await this.#request('/v1/jobs', { action: 'restart', name: 'payout' });
      return;
    }
    const order = random.pick(orders);
    await this.#restartOne(order);
    if (!order.isRestarted) return;
    const view = await this.#request<WorkflowView>(`/api/dtmsvr/queryWorkflow?gid=${order.gid}`);
    if (view?.failure !== undefined)
      throw new InvariantViolated('RESTART', `${order.gid} reports ${view.failure.outcome}`);
  }

  async #restartOne(order: Order): Promise<void> {
    const path = `/v1/transactions/${order.gid}/restart`;
    const { successor } =
      (await this.#request<{ successor?: string }>(path, { reason: 'fixed' })) ?? {};
    if (successor === undefined) return;
    this.#world.note('restart', successor);
    order.isRestarted = true;
    if (successor !== `${order.gid}~restart-1`)
      throw new InvariantViolated('RESTART', `${order.gid} has the successor ${successor}`);
  }

  async #finish(order: Order): Promise<void> {
    const { gid, kind, payouts } = order;
    for (;;) {
      const path = `/api/dtmsvr/${kind === 'workflow' ? 'queryWorkflow' : 'query'}?gid=${gid}`;
      const view = await this.#demand<WorkflowView & { transaction?: WorkflowView }>(path);
      if ((view.transaction ?? view).status === 'succeed') break;
      if (this.#world.nowMs > FINISHED_BY_MS)
        throw new InvariantViolated('LIVENESS', `${gid}: ${JSON.stringify(view)}`);
      if (kind === 'workflow') await this.#restartOne(order);
      await this.#world.sleep(2_000);
    }
    if (payouts.size !== 1)
      throw new InvariantViolated('MONEY', `${gid} has ${payouts.size} payouts`);
  }

  #bank({ url, headers, body }: SentRequest): ReceivedResponse {
    // A call with an idempotency key has no gid in its query.
    const path = url.pathname;
    const gid = url.searchParams.get('gid') ?? (JSON.parse(String(body)) as { gid: string }).gid;
    const key = headers.find(([name]) => name.toLowerCase() === 'idempotency-key')?.[1];
    const order = this.#orders.get(gid.split('~')[0] ?? '')!;
    const step = `${gid} ${path}`;
    const allowance = this.#allowances.get(order.seller);
    if (path !== '/refund' && !order.steps.has(step) && allowance !== undefined) {
      if (allowance === 0) throw new InvariantViolated('PAUSED', `${step} has begun in a pause`);
      this.#world.count('granted');
      this.#allowances.set(order.seller, allowance - 1);
    }
    order.steps.add(step);
    if (path === '/payout') order.payouts.add(key ?? step);
    return jsonResponse(this.#world.isFaulty && this.#random.chance(0.15) ? 503 : 200, {});
  }

  async #killWorker(random: Prng): Promise<void> {
    this.#world.note('program.kill');
    this.#worker.kill();
    await this.#world.sleep(random.pick([100, 15_000]));
    this.#worker = this.#newProcess('worker');
  }

  #newProcess(name: string): ApplicationProcess {
    return new ApplicationProcess(this.#world, name, {
      send: (request) => this.#send(request),
      withoutReceipts: [BANK],
      workflowsWith: () => [payout, transfer],
    });
  }

  /** Undefined unless it has succeeded. */
  async #request<Body>(path: string, input?: object): Promise<Body | undefined> {
    const response = await this.#post(path, input);
    return response?.status === 200 ? (JSON.parse(response.body.toString()) as Body) : undefined;
  }

  /** Repeats the request until the cluster responds. A repeated resume finds no rule. */
  async #demand<Body>(path: string, input?: object): Promise<Body> {
    for (;;) {
      const response = await this.#post(path, input);
      if (response !== undefined && response.status < 500)
        return JSON.parse(response.body.toString()) as Body;
      await this.#world.sleep(200);
    }
  }

  #post(path: string, input: object | undefined): Promise<ReceivedResponse | undefined> {
    const method = input === undefined ? 'GET' : 'POST';
    const body = input && Buffer.from(JSON.stringify(input));
    const url = new URL(CLUSTER_URL + path);
    return this.#cluster
      .serve({ from: 'program', method, url, headers: [], body })
      .catch(() => undefined);
  }

  async #send(request: SentRequest): Promise<ReceivedResponse> {
    const [world, random] = [this.#world, this.#random];
    const { origin } = request.url;
    let response: ReceivedResponse;
    if (origin === BANK) {
      // It is noted as it leaves, because the pause cannot recall a request of a node that has died.
      try {
        response = this.#bank(request);
      } catch (error) {
        world.fail(error);
        throw error;
      }
    } else {
      await world.sleep(random.between(1, 20));
      response = await (origin === PROGRAM_URL ? this.#worker : this.#cluster).serve(request);
    }
    await world.sleep(random.between(1, 400));
    if (world.isFaulty && world.has('lostResponses') && random.chance(0.1)) throw connectionReset();
    return response;
  }
}
