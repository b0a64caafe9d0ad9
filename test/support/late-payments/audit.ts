// Compares the cluster's books with the provider's, and does what an operator does about rejected refunds and a restore.

import type { ResponseOf } from '../../../src/contract/index.ts';
import type { LateProvider } from './provider.ts';

/** A POST if it has an input. It is repeated until the cluster responds. Undefined: it was refused. */
export type Request = <Body>(path: string, input?: object) => Promise<Body | undefined>;

interface Order {
  readonly gid: string;
  readonly status: string;
  readonly isUndone: boolean;
  readonly problems: readonly string[];
}

interface View {
  readonly status?: string;
  readonly outcome?: string;
  readonly transaction?: View;
  readonly failure?: View;
  readonly branches?: readonly View[];
}

interface Offers {
  readonly actions: readonly {
    readonly action: string;
    readonly branches: readonly { readonly op: string }[];
  }[];
}

export class Audit {
  readonly #request: Request;
  readonly #provider: LateProvider;
  readonly #gids: readonly string[];

  constructor(request: Request, provider: LateProvider, gids: readonly string[]) {
    this.#request = request;
    this.#provider = provider;
    this.#gids = gids;
  }

  /** Undefined until the provider is idle, and each order has ended or is listed. */
  async settled(): Promise<readonly Order[] | undefined> {
    const isIdle = () => this.#provider.isIdle;
    const wasIdle = isIdle();
    const orders = await this.#orders();
    return wasIdle && isIdle() && orders.every(isSettled) ? orders : undefined;
  }

  /** For the message of a failure. */
  async describeUnsettled(): Promise<string> {
    const lines = [];
    for (const { gid } of (await this.#orders()).filter((one) => !isSettled(one)))
      lines.push(`${gid}: ${JSON.stringify(await this.#viewOf(gid))}`);
    return lines.join('\n');
  }

  /** Asks the provider about the calls that the cluster from before a restore may have sent. */
  async settleUnknownCalls(): Promise<void> {
    for (const gid of this.#provider.isIdle ? this.#gids : []) {
      const { branches = [] } = (await this.#viewOf(gid)) ?? {};
      const open = branches.filter(({ status }) => status === 'prepared');
      const [, key] = /Look up the key (\S+)/.exec(JSON.stringify(open)) ?? [];
      if (key !== undefined) await this.#resolve(gid, true, this.#provider.outcomeOf(key));
    }
  }

  async #resolve(gid: string, isAction: boolean, result: object): Promise<void> {
    const offers = await this.#request<Offers>(`/v1/transactions/${gid}/repairs`);
    const calls = offers?.actions.find(({ action }) => action === 'resolve-branch')?.branches;
    const call = calls?.findLast(({ op }) => (op === 'action') === isAction);
    const input = { ...call, ...result, reason: 'asked the provider' };
    if (call !== undefined) await this.#request(`/v1/transactions/${gid}/resolve-branch`, input);
  }

  #viewOf(gid: string): Promise<View | undefined> {
    return this.#request(
      `/api/dtmsvr/${gid.includes('saga') ? 'query' : 'queryWorkflow'}?gid=${gid}`,
    );
  }

  /** The orders whose books differ without being listed, or that are listed without a cause. */
  wrongOf(orders: readonly Order[]): readonly string[] {
    return orders.flatMap((order) => {
      const account = this.#provider.accountOf(order.gid);
      const { paid, held, isTroubled } = account;
      const isEqual = hasEnded(order) && held === 0 && paid === Number(order.status === 'succeed');
      const isListedWithoutCause =
        !isTroubled && order.problems.some((kind) => !kind.startsWith('workflow'));
      const isRight =
        !isListedWithoutCause && (isEqual || (order.problems.length > 0 && !order.isUndone));
      const isPaidOnce = [0, 1].includes(paid) && [0, 1].includes(held);
      return isRight && isPaidOnce ? [] : JSON.stringify({ ...order, ...account });
    });
  }

  /** Says that the rejected refunds had no effect, so that the cluster sends them again. True: none was left. */
  async repeatRefunds(orders: readonly Order[]): Promise<boolean> {
    this.#provider.acceptsRefunds = true;
    const open = orders.filter((one) => !hasEnded(one));
    for (const { gid } of open) await this.#resolve(gid, false, { outcome: 'not-done' });
    return open.length === 0;
  }

  /** As docs/operations/restore.md says. */
  async reconcileRestore(): Promise<void> {
    this.#provider.resendWebhooks();
    for (const gid of this.#gids) {
      const actions = this.#provider.accountOf(gid).isRolledBack
        ? ['abort', 'release']
        : ['release'];
      for (const action of actions)
        await this.#request(`/v1/transactions/${gid}/${action}`, { reason: 'restored' });
    }
    await this.#request('/v1/quarantine/release', {});
  }

  async #orders(): Promise<readonly Order[]> {
    const orders = [];
    for (const gid of this.#gids) orders.push({ gid, ...(await this.#endingOf(gid)) });
    const { problems = [] } =
      (await this.#request<ResponseOf<'GET /v1/problems'>>('/v1/problems')) ?? {};
    const listed = problems.filter(({ area }) => area === 'payments' || area === 'workflows');
    return orders.map((order) => ({
      ...order,
      problems: listed.flatMap(({ kind, gids }) => (gids.includes(order.gid) ? kind : [])),
    }));
  }

  async #endingOf(gid: string): Promise<Pick<Order, 'status' | 'isUndone'>> {
    const view = await this.#viewOf(gid);
    const { status = 'absent', outcome = view?.failure?.outcome } = view?.transaction ?? view ?? {};
    return { status, isUndone: outcome === 'none' };
  }
}

function hasEnded({ status }: Order): boolean {
  return status === 'succeed' || status === 'failed';
}

function isSettled(order: Order): boolean {
  return hasEnded(order) || order.problems.includes('refund_rejected');
}
