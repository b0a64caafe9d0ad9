// A typed workflow that pays as a random plan says, by calls and by code. The payments of every part sum to zero.

import {
  type Branch,
  createWorkflow,
  FailureError,
  type StepContext,
  type StrictFlow,
  typed,
} from '../../../src/client/index.ts';
import { stacklessError } from '../../support/stackless-error.ts';
import type { Answer } from '../bank.ts';
import type { Application } from '../durable/program.ts';
import type { Prng } from '../prng.ts';
import type { Participants } from '../sim-participants.ts';
import {
  CHARGES,
  GRACE_MS,
  LOOKUP,
  type Payment,
  PROVIDER,
  type Provider,
  type ProviderRequest,
  REFUNDS,
} from './provider.ts';

const KINDS = ['calls', 'parallel', 'fallback', 'once', 'twice', 'code'] as const;
const STATUSES = { success: 200, failure: 402, ongoing: 409, unknown: 500 };
const TIMEOUT_MS = 1_000;
const RETRY = { initialInterval: 200, maxInterval: 2_000 };

export interface Order {
  readonly kind: (typeof KINDS)[number];
  readonly out: Payment;
  readonly into: Payment;
  readonly lifetimeMs: number;
  readonly hasLookup: boolean;
  readonly namesCharge: boolean;
}

export function drawOrders(random: Prng, accounts: number, mayRunCode: boolean): Order[] {
  const kinds = KINDS.filter((kind) => mayRunCode || kind !== 'code');
  return Array.from({ length: 1 + random.int(2) }, () => {
    // Shorter than a lease, a little longer, and never over.
    const lifetimeMs = random.pick([2_000, 8_000, 3_600_000]);
    const payment = (amount: number): Payment => ({
      account: random.int(accounts),
      amount,
      isDeclined: random.chance(0.15),
      keptMs: lifetimeMs + GRACE_MS,
    });
    const amount = 1 + random.int(100);
    return {
      kind: random.pick(kinds),
      out: payment(-amount),
      into: payment(amount),
      lifetimeMs,
      hasLookup: random.chance(0.3),
      namesCharge: random.chance(0.5),
    };
  });
}

type Send = (request: ProviderRequest) => Promise<Answer>;

export function paymentApplication(
  { participants, provider }: { readonly participants: Participants; readonly provider: Provider },
  awake: () => Promise<void>,
  random: Prng,
): Application<Order[]> {
  const send: Send = async (request) => {
    if (participants.faulty && random.chance(0.2))
      throw Object.assign(stacklessError('ECONNREFUSED'), {
        code: 'ECONNREFUSED',
        syscall: 'connect',
      });
    const answer = await participants.request(request, 2 * TIMEOUT_MS, () =>
      provider.serve(request),
    );
    await awake();
    return answer;
  };
  const define = (name: string, limits: { readonly timeout?: number }) =>
    createWorkflow({
      name,
      input: typed<Order[]>(),
      retryInterval: '1s',
      ...limits,
      async run(flow, orders) {
        for (const [at, order] of orders.entries()) await pay(flow, order, at, send);
      },
    });
  return {
    workflows: [define('paying', {}), define('paying-with-timeout', { timeout: 2_000 })],
    serviceUrl: PROVIDER,
    async send({ url, headers = {}, body, branch }) {
      const { gid, branchId } = branch!;
      const payload = body as Uint8Array;
      const { kind, detail } = await send({ gid, branchId, op: 'action', url, headers, payload });
      return { status: STATUSES[kind], text: detail };
    },
  };
}

async function pay(flow: StrictFlow, order: Order, at: number, send: Send): Promise<void> {
  const { kind, out, into, lifetimeMs: lifetime } = order;
  const lookup = { url: LOOKUP.url, settleTime: LOOKUP.settleMs };
  const outcome = { success: ['2xx'] } as const;
  const call = (name: string, payload: Payment, maxAttempts = Number.POSITIVE_INFINITY) =>
    flow.call(`${name}-${at}`, {
      url: CHARGES,
      payload,
      idempotency: { lifetime, ...(order.hasLookup && { lookup }) },
      refusedBy: [402],
      outcome,
      compensate: {
        url: REFUNDS,
        outcome,
        ...(order.namesCharge && { inputs: { charge: '/id' } }),
      },
      retry: { ...RETRY, maxAttempts },
      timeout: TIMEOUT_MS,
    });
  switch (kind) {
    case 'parallel':
      await Promise.all([call('out', out), call('in', into)]);
      return;
    case 'fallback':
      await call('card', { ...out, isDeclined: true }).catch(() => call('wallet', out));
      break;
    case 'code': {
      const charge = (branch: Branch, context: StepContext) =>
        bySdk(send, CHARGES, out, branch, context);
      // Its source text is hashed into the state, and each transpiler would give a seed another run.
      charge.toString = () => 'charge';
      await flow.step(`out-${at}`, charge, {
        idempotency: { lifetime },
        compensate: (branch, paid, context) =>
          bySdk(send, REFUNDS, { ...out, charge: paid?.id ?? 'unknown' }, branch, context),
        retry: RETRY,
        timeout: TIMEOUT_MS,
      });
      break;
    }
    case 'once':
    case 'twice':
      await call('out', out, kind === 'once' ? 1 : 2);
      break;
    case 'calls':
      await call('out', out);
  }
  await call('in', into);
}

/** Resolves to the provider's response, which is also what an operator records. */
async function bySdk(
  send: Send,
  url: string,
  payment: Payment,
  { gid, branchId, op }: Branch,
  { idempotencyKey }: StepContext,
): Promise<{ id: string }> {
  const headers = idempotencyKey === undefined ? {} : { 'Idempotency-Key': idempotencyKey };
  const payload = Buffer.from(JSON.stringify(payment));
  const { kind, detail } = await send({ gid, branchId, op, url, headers, payload });
  if (kind !== 'success') throw kind === 'failure' ? new FailureError() : stacklessError(detail);
  return JSON.parse(detail) as { id: string };
}
