// A scheduled workflow that pays in a pivot and books that later, under any overlap policy. Its
// webhooks trigger it again and again, also across restores. It has its own oracle.

import { createWorkflow, type StrictFlow } from '../../../src/client/index.ts';
import { jsonResponse, type ReceivedResponse } from '../../../src/testing/messages.ts';
import type { Prng } from '../prng.ts';
import { InvariantViolated } from '../violation.ts';
import type { Request } from './node.ts';
import { isFinal } from './observations.ts';
import type { OperatorDeps } from './operator.ts';
import { rootOf } from './plans.ts';

export const SETTLEMENTS_URL = 'http://settlements';
const PATH = '/v1/schedules/settle';
const OVERLAPS = ['skip', 'buffer_one', 'buffer_all', 'allow_all', 'cancel_other', 'cancel_other'];
const REASON = 'all or nothing';

const pay = (flow: StrictFlow) =>
  flow.call('pay', { url: `${SETTLEMENTS_URL}/pay`, pivot: true, barrier: true });
const payment = createWorkflow({ name: 'payment', retryInterval: 3_000, run: pay });

function settlement(name: string, payOf: (flow: StrictFlow) => Promise<unknown>) {
  return createWorkflow({
    name,
    retryInterval: 3_000,
    async run(flow) {
      await flow.call('reserve', {
        url: `${SETTLEMENTS_URL}/reserve`,
        compensate: { url: `${SETTLEMENTS_URL}/release` },
      });
      await payOf(flow);
      await flow.sleep('clearing', 2_000);
      await flow.call('book', { url: `${SETTLEMENTS_URL}/book`, compensate: false });
    },
  });
}

export const SETTLEMENT_WORKFLOWS = [
  payment,
  settlement('direct', pay),
  settlement('nested', (flow) => flow.executeChild('payment', payment, undefined)),
];

interface Run {
  readonly transaction: { readonly status: string; readonly rollback_reason?: string } | null;
}

export class Settlements {
  readonly #deps: OperatorDeps;
  readonly #random: Prng;
  readonly #overlap: string;
  /** By the gid of a run and a path, when it was last called. */
  readonly #calls = new Map<string, Map<string, number>>();
  readonly #triggers = new Map<string, { readonly gid: string; readonly atMs: number }>();
  readonly #cancelledInQueue = new Map<string, number>();

  constructor(deps: OperatorDeps) {
    this.#deps = deps;
    this.#random = deps.world.random.split('settlements');
    this.#overlap = this.#random.pick(OVERLAPS);
  }

  start(callback: string): void {
    const { world, api } = this.#deps;
    if (!world.has('schedules')) return;
    const transaction = {
      trans_type: 'workflow',
      query_prepared: callback,
      custom_data: JSON.stringify({ data: '', name: this.#random.pick(['direct', 'nested']) }),
      retry_interval: 3,
      stable_gids: true,
    };
    world.repeatWhileFaulty('webhooks', 4_000, async (random) => {
      const { body } = await api.request<{ schedule: { state: string } }>(PATH, {
        everyMs: 4_000,
        overlap: this.#overlap,
        transaction,
      });
      if (body?.schedule.state === 'paused') await api.request(`${PATH}/resume`, {});
      if (body !== undefined) await this.#trigger(`event-${random.int(3)}`, random.chance(0.3));
    });
  }

  async serve({ url }: Request): Promise<ReceivedResponse> {
    const { world } = this.#deps;
    const gid = rootOf(url.searchParams.get('gid') ?? '');
    world.note('settlement.call', `${gid} ${url.pathname}`);
    this.#calls.set(
      gid,
      (this.#calls.get(gid) ?? new Map<string, number>()).set(url.pathname, world.nowMs),
    );
    await world.sleep(this.#random.pick([100, 100, 2_500]));
    return jsonResponse(world.isFaulty && this.#random.chance(0.15) ? 504 : 200, {});
  }

  /** Ends the schedule, and checks that only an operator's abort keeps a payment from its booking. */
  async finish(): Promise<void> {
    const { world, api, observations } = this.#deps;
    if (!world.has('schedules')) return;
    await api.demand(world, `${PATH}/delete`, {});
    for (const [gid, calls] of this.#calls) {
      const run = await this.#ended(gid);
      const [paidMs, cancelledMs] = [calls.get('/pay'), this.#cancelledInQueue.get(gid)];
      if (paidMs === undefined || observations.isLost(paidMs)) continue;
      if (cancelledMs !== undefined && !observations.isLost(cancelledMs))
        throw new InvariantViolated('TRIGGER', `${gid} has paid although it was cancelled`);
      if (run?.rollback_reason?.includes('aborted by')) continue;
      world.count(`checked.settlement.${this.#overlap}`);
      if (!calls.has('/book'))
        throw new InvariantViolated(
          'PIVOT',
          `${gid} has paid, and ended unbooked: ${run?.rollback_reason}`,
        );
    }
  }

  async #trigger(requestId: string, cancels: boolean): Promise<void> {
    const { world, api, observations } = this.#deps;
    const [atMs, lossCount] = [world.nowMs, observations.losses.length];
    const gid = (await api.request<{ gid: string }>(`${PATH}/trigger`, { requestId })).body?.gid;
    if (gid === undefined) return;
    const first = this.#triggers.get(requestId) ?? { gid, atMs };
    this.#triggers.set(requestId, first);
    if (observations.isLost(first.atMs)) world.count('checked.restoredTrigger');
    if (gid !== first.gid)
      throw new InvariantViolated('TRIGGER', `${requestId} got ${first.gid}, and then ${gid}`);
    const { body } = await api.request<Run>(`/api/dtmsvr/query?gid=${gid}`);
    if (body?.transaction === null && world.isFaulty && observations.losses.length === lossCount)
      throw new InvariantViolated('TRIGGER', `${gid} was handed out, and is not found`);
    if (!cancels || isFinal(body?.transaction?.status)) return;
    const cancelled = await api.request<{ status: string; reason: string }>(
      '/api/dtmsvr/tryCancelWorkflow',
      { gid, rollback_reason: REASON },
    );
    world.note(`settlement.cancel.${cancelled.body?.status}`, gid);
    if (cancelled.body?.status === 'failed' && cancelled.body.reason === REASON)
      this.#cancelledInQueue.set(gid, world.nowMs);
  }

  async #ended(gid: string): Promise<Run['transaction']> {
    const { world, api } = this.#deps;
    for (;;) {
      const { transaction } = (await api.demand<Run>(world, `/api/dtmsvr/query?gid=${gid}`))!;
      if (transaction === null || isFinal(transaction.status)) return transaction;
      await world.sleep(2_000);
    }
  }
}
