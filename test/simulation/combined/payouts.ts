// Lets each cause of an ending meet a pivot. The bank holds back the response to a payout, or the
// ledger the booking, until the ending has happened. It has its own oracle.

import { createWorkflow, FailureError, type StrictFlow, typed } from '../../../src/client/index.ts';
import type { ResponseOf } from '../../../src/contract/index.ts';
import { ENDING_CAUSES, type EndingCause } from '../../../src/engine/transaction/index.ts';
import { jsonResponse, type ReceivedResponse } from '../../../src/testing/messages.ts';
import type { Prng } from '../prng.ts';
import { InvariantViolated } from '../violation.ts';
import type { Request } from './node.ts';
import { isFinal } from './observations.ts';
import type { OperatorDeps } from './operator.ts';
import { rootOf } from './plans.ts';

export const PAYOUTS_URL = 'http://payouts';
const TIMEOUT_SECONDS = 8;
const HOLD_MS = 10_000;
const COUNT = 2;

const OF_PARENT: readonly EndingCause[] = ['parentCancel', 'parentAbort', 'parentRollback'];

const shared = {
  input: typed<EndingCause>(),
  signals: { fail: typed<null>() },
  retryInterval: 3_000,
  onTimeout: 'tryCancel',
} as const;
type PayoutFlow = StrictFlow<typeof shared.signals>;

function failingAtSignal(flow: PayoutFlow, work: Promise<unknown>): Promise<unknown> {
  const failure = flow.waitFor('fail').then(() => Promise.reject(new FailureError('no')));
  return Promise.race([work, failure]);
}

async function payAndBook(flow: PayoutFlow, cause: EndingCause): Promise<void> {
  const retry = { maxInterval: 3_000, ...(cause === 'exhausted' && { maxAttempts: 2 }) };
  const compensate = { url: `${PAYOUTS_URL}/release` };
  await flow.call('reserve', { url: `${PAYOUTS_URL}/reserve`, compensate });
  await flow.call('pay', { url: `${PAYOUTS_URL}/pay`, pivot: true, barrier: true, retry });
  await flow.call('book', { url: `${PAYOUTS_URL}/book`, compensate: false, retry });
}

const payout = createWorkflow({
  ...shared,
  name: 'payout',
  run: (flow, cause) => failingAtSignal(flow, payAndBook(flow, cause)),
});
const batch = createWorkflow({
  ...shared,
  name: 'batch',
  run: (flow, cause) => failingAtSignal(flow, flow.executeChild('payout', payout, cause)),
});

export const PAYOUT_WORKFLOWS = [payout, batch];

interface Payout {
  readonly gid: string;
  readonly cause: EndingCause;
  /** The call that gets no result until the ending has happened. */
  readonly held: '/pay' | '/book';
  readonly isDeclined: boolean;
  readonly isNested: boolean;
  /** By path, when each call came. */
  readonly calls: Map<string, number[]>;
  isHeld: boolean;
  hasMet: boolean;
}

interface Status {
  readonly transaction: { readonly status: string; readonly rollback_reason?: string } | null;
}

export class Payouts {
  readonly #deps: OperatorDeps;
  readonly #all = new Map<string, Payout>();

  constructor(deps: OperatorDeps) {
    this.#deps = deps;
  }

  start(callback: string): void {
    const { world } = this.#deps;
    for (let at = 0; world.has('endings') && at < COUNT; at += 1) {
      const gid = `payout${at}`;
      world.spawn(() => this.#run(gid, world.random.split(gid), callback));
    }
  }

  serve({ url }: Request): ReceivedResponse {
    const { world } = this.#deps;
    const { pathname } = url;
    const { gid, calls, held, isHeld, isDeclined } = this.#all.get(
      rootOf(url.searchParams.get('gid') ?? ''),
    )!;
    world.note('payout.call', `${gid} ${pathname}`);
    calls.set(pathname, [...(calls.get(pathname) ?? []), world.nowMs]);
    if (pathname === held && isHeld && world.isFaulty) return jsonResponse(504, {});
    const response = jsonResponse(pathname === '/pay' && isDeclined ? 409 : 200, {});
    return { ...response, headers: { ...response.headers, 'assent-barrier': '01' } };
  }

  async #run(gid: string, random: Prng, callback: string): Promise<void> {
    const { world, api } = this.#deps;
    const cause = random.pick(ENDING_CAUSES);
    const held = random.pick(['/pay', '/book'] as const);
    const isNested = OF_PARENT.includes(cause) || (cause !== 'failure' && random.chance(0.3));
    const isDeclined = held === '/pay' && random.chance(0.4);
    const calls = new Map<string, number[]>();
    const one = { gid, cause, held, isDeclined, isNested, calls, isHeld: true, hasMet: false };
    this.#all.set(gid, one);
    await world.sleep(random.between(0, 6_000));
    const data = Buffer.from(JSON.stringify(cause)).toString('base64');
    await api.request('/api/dtmsvr/startWorkflow', {
      gid,
      trans_type: 'workflow',
      query_prepared: callback,
      custom_data: JSON.stringify({ data, name: isNested ? 'batch' : 'payout' }),
      retry_interval: 3,
      all_or_nothing: true,
      ...(cause === 'timeout' && { timeout_to_fail: TIMEOUT_SECONDS }),
    });
    while (world.isFaulty && !calls.has(held)) await world.sleep(500);
    const isAccepted = world.isFaulty && (await this.#end(one));
    await world.sleep(HOLD_MS);
    const isDue = cause !== 'exhausted' || (calls.get(held)?.length ?? 0) >= 2;
    one.hasMet = isAccepted && isDue && world.isFaulty;
    one.isHeld = false;
  }

  /** Whether the cluster has accepted the ending. */
  async #end({ gid, cause }: Payout): Promise<boolean> {
    const post = async (path: string, input: object): Promise<boolean> =>
      (await this.#deps.api.request(path, input)).body !== undefined;
    switch (cause) {
      case 'failure':
      case 'parentRollback':
        return post('/api/dtmsvr/signalWorkflow', { gid, name: 'fail', data: 'null' });
      case 'cancel':
      case 'parentCancel':
        return post('/api/dtmsvr/abort', { gid, trans_type: 'workflow' });
      case 'abort':
      case 'parentAbort':
        return post(`/v1/transactions/${gid}/abort`, { reason: 'asked' });
      case 'forceStop':
        return post(`/v1/transactions/${gid}/force-stop`, { reason: 'asked' });
      case 'tryCancel':
        return post('/api/dtmsvr/tryCancelWorkflow', { gid });
      case 'timeout':
      case 'exhausted':
        return true;
    }
  }

  async finish(): Promise<void> {
    const { world, observations } = this.#deps;
    for (const one of this.#all.values()) {
      const ended = await this.#ended(one.gid);
      const sentMs = one.calls.get('/pay');
      if (sentMs === undefined || ended === null) continue;
      // No cluster can know of a payout or a release that a restore has lost.
      const callsMs = [...sentMs, ...(one.calls.get('/release') ?? [])];
      if (callsMs.some((atMs) => observations.isLost(atMs))) {
        world.count('exempt.lostPayout');
        continue;
      }
      if (one.hasMet)
        world.count(`checked.ending.${one.cause}.${one.held === '/pay' ? 'inDoubt' : 'paid'}`);
      const violation = await this.#violationOf(one);
      if (violation !== undefined)
        throw new InvariantViolated(
          'WHOLE',
          `${one.gid} (${one.cause}) ${violation}: ${ended.rollback_reason}`,
        );
    }
  }

  async #violationOf({ gid, cause, calls, isDeclined }: Payout): Promise<string | undefined> {
    const isStopped = cause === 'forceStop';
    if (isDeclined) {
      if (calls.has('/book')) return 'has booked a payout that was declined';
      return calls.has('/release') || isStopped
        ? undefined
        : 'was declined, and has not rolled back';
    }
    if (calls.has('/release')) return 'has paid, and has released the money';
    const own = await this.#ended(this.#all.get(gid)!.isNested ? `${gid}~payout` : gid);
    if (own === null || own.status === 'succeed') return undefined;
    return isStopped || cause === 'failure'
      ? this.#unlisted(gid)
      : 'has paid, and has ended unbooked';
  }

  async #unlisted(gid: string): Promise<string | undefined> {
    const { world, api } = this.#deps;
    const list = await api.demand<ResponseOf<'GET /v1/problems'>>(world, '/v1/problems');
    if (list?.areas.some(({ area }) => area === 'transactions') !== true) return undefined;
    world.count('checked.listedInterruption');
    const isListed = list.problems.some(
      ({ kind, subject }) => kind === 'workflow_interrupted' && subject === gid,
    );
    return isListed ? undefined : 'has paid, has failed, and is not listed';
  }

  async #ended(gid: string): Promise<Status['transaction']> {
    const { world, api } = this.#deps;
    for (;;) {
      const { transaction } = (await api.demand<Status>(world, `/api/dtmsvr/query?gid=${gid}`))!;
      if (transaction === null || isFinal(transaction.status)) return transaction;
      await world.sleep(2_000);
    }
  }
}
