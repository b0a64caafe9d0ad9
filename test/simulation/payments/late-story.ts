// The level `late-payments`: a provider decides late, through failovers, kills of the shop, cancellations and a restore.
// The books must equal the provider's, or the difference must be listed.

import { DtmError } from '../../../src/client/index.ts';
import {
  CLUSTER_URL,
  connectionReset,
  jsonResponse,
  type ReceivedResponse,
  type SentRequest,
} from '../../../src/testing/messages.ts';
import { Audit, type Request } from '../../support/late-payments/audit.ts';
import { LateProvider } from '../../support/late-payments/provider.ts';
import { ordersOf, shippingStatusOf, shopAt } from '../../support/late-payments/shop.ts';
import { ApplicationProcess, CALLBACK_URL, PROGRAM_URL } from '../combined/process.ts';
import type { Story, StoryCluster } from '../combined/story.ts';
import type { World } from '../combined/world.ts';
import type { Prng } from '../prng.ts';
import { InvariantViolated } from '../violation.ts';

const PROVIDER_URL = 'http://provider';
const SHOP = shopAt(PROVIDER_URL);
const GIDS = ordersOf(12);
const POLL_MS = 10_000;
const SETTLED_BY_MS = 600_000;

export class LatePaymentStory {
  readonly #world: World;
  readonly #random: Prng;
  readonly #cluster: StoryCluster;
  readonly #provider: LateProvider;
  readonly #audit: Audit;
  /** Takes the users' requests and the webhooks. */
  readonly #frontEnd: ApplicationProcess;
  #worker: ApplicationProcess;

  constructor(...[world, clusterOf]: Parameters<Story>) {
    this.#world = world;
    this.#random = world.random.split('late payments');
    this.#cluster = clusterOf((request) => this.#send(request));
    this.#frontEnd = this.#newProcess('front end');
    this.#worker = this.#newProcess('worker');
    this.#provider = new LateProvider({
      random: world.random.split('provider'),
      delayMsMax: this.#random.pick([2_000, 20_000]),
      sleep: (delayMs) => world.sleep(delayMs),
      spawn: (work) => world.spawn(work),
      deliver: (webhook) => SHOP.forward(this.#frontEnd.client, webhook),
      note: (event, order) => world.note(`provider.${event}`, order),
    });
    this.#audit = new Audit(this.#request, this.#provider, GIDS);
  }

  async run(): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    await this.#cluster.format(random.pick([1, 3]));
    await Promise.all(GIDS.map((gid) => this.#begin(gid)));
    for (const gid of GIDS) if (random.chance(0.3)) world.spawn(() => this.#cancel(gid));
    if (world.has('programKills'))
      world.repeatWhileFaulty('kills', 8_000, (own) => this.#killWorker(own));
    await this.#failOver(random.int(3));
    if (world.has('restores')) await this.#restore();
    await this.#failOver(2);
    world.isFaulty = false;
    for (;;) {
      await world.sleep(POLL_MS);
      if (world.nowMs > SETTLED_BY_MS)
        throw new InvariantViolated('LISTED', await this.#audit.describeUnsettled());
      await this.#audit.settleUnknownCalls();
      const orders = await this.#audit.settled();
      if (orders === undefined) continue;
      const [wrong] = this.#audit.wrongOf(orders);
      if (wrong !== undefined) throw new InvariantViolated('MONEY', wrong);
      for (const kind of orders.flatMap(({ problems }) => problems)) world.count(`listed.${kind}`);
      if (await this.#audit.repeatRefunds(orders)) return;
    }
  }

  #newProcess(name: string): ApplicationProcess {
    return new ApplicationProcess(this.#world, name, {
      send: (request) => this.#send(request),
      withoutReceipts: [],
      workflowsWith: () => [SHOP.workflow],
    });
  }

  async #begin(gid: string): Promise<void> {
    const { client } = this.#frontEnd;
    await (gid.includes('saga')
      ? SHOP.submitSaga(client, gid)
      : client.startWorkflow(SHOP.workflow, undefined, { gid, callback: CALLBACK_URL }));
  }

  async #cancel(gid: string): Promise<void> {
    await this.#world.sleep(this.#random.exponential(4_000));
    this.#world.note('cancel', gid);
    if (gid.includes('saga'))
      await this.#request(`/v1/transactions/${gid}/abort`, { reason: 'cancelled' });
    else
      await this.#frontEnd.client
        .workflow(SHOP.workflow, gid)
        .cancel()
        .catch((error: unknown) => {
          if (!(error instanceof DtmError)) throw error;
        });
  }

  async #killWorker(random: Prng): Promise<void> {
    this.#world.note('program.kill');
    this.#worker.kill();
    await this.#world.sleep(random.pick([100, 15_000]));
    this.#worker = this.#newProcess('worker');
  }

  async #failOver(count: number): Promise<void> {
    for (let left = count; left > 0; left--) {
      await this.#world.sleep(this.#random.exponential(3_000));
      this.#world.note('cluster.kill');
      await this.#cluster.killLeader(this.#random.pick([100, 3_000]));
    }
  }

  async #restore(): Promise<void> {
    const backup = await this.#cluster.backUp();
    await this.#world.sleep(this.#random.between(0, 30_000));
    this.#world.note('cluster.restore');
    this.#cluster.killAll();
    this.#worker.kill();
    await this.#world.sleep(3_000);
    await this.#cluster.restore(backup);
    this.#worker.kill();
    this.#worker = this.#newProcess('worker');
    await this.#audit.reconcileRestore();
  }

  async #send(request: SentRequest): Promise<ReceivedResponse> {
    const [world, random] = [this.#world, this.#random];
    await world.sleep(random.between(1, 20));
    const response = await this.#serve(request);
    await world.sleep(random.between(1, request.url.origin === PROVIDER_URL ? 500 : 20));
    if (world.isFaulty && world.has('lostResponses') && random.chance(0.1)) throw connectionReset();
    return response;
  }

  async #serve(request: SentRequest): Promise<ReceivedResponse> {
    const { url, headers, body = '' } = request;
    if (url.origin === CLUSTER_URL) return await this.#cluster.serve(request);
    if (url.origin === PROGRAM_URL) return await this.#worker.serve(request);
    const status = shippingStatusOf(url);
    if (status !== undefined)
      return { status, headers: { 'assent-barrier': 'none' }, body: Buffer.alloc(0) };
    const key = new Map(headers.map(([name, value]) => [name.toLowerCase(), value])).get(
      'idempotency-key',
    );
    this.#world.note(`provider.${request.method}`, `${url.pathname} from the ${request.from}`);
    const reply = this.#provider.serve(
      url.pathname,
      request.method === 'GET' ? undefined : key,
      body.toString(),
    );
    return jsonResponse(reply.status, reply.body);
  }

  readonly #request: Request = async <Body>(path: string, input?: object) => {
    const [method, body] = [input ? 'POST' : 'GET', input && Buffer.from(JSON.stringify(input))];
    for (;;) {
      const response = await this.#cluster
        .serve({ from: 'program', method, url: new URL(CLUSTER_URL + path), headers: [], body })
        .catch(() => undefined);
      const text = response?.body.toString() ?? '';
      if (/BAD_REQUEST|INTERNAL/.test(text)) throw new Error(`${path}: ${text}`);
      if (response?.status === 200) return JSON.parse(text) as Body;
      if (response !== undefined && response.status <= 500) return undefined;
      await this.#world.sleep(500);
    }
  };
}
