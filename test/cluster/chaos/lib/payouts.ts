// A payout debits a seller's wallet, which has a barrier, and then pays at a bank, which has
// idempotency keys and no way back. sdk/go/internal/chaosworker/payout.go has the same workflows.

import Database from 'libsql';
import {
  barrierSchema,
  createWorkflow,
  FailureError,
  type StrictFlow,
  serveBranch,
  sqliteBarrier,
  typed,
} from '../../../../src/client/index.ts';
import { ANY_2XX } from '../../../support/outcomes.ts';

export const CALL_TIMEOUT_MS = 1_000;
export const PAYOUT_TIMEOUT_MS = 4_000;
export const KINDS = ['call', 'code', 'child', 'saga'] as const;

export interface Payout {
  readonly gid: string;
  readonly kind: (typeof KINDS)[number];
  readonly seller: number;
  readonly cents: number;
}

export function payoutWorkflows(origin: string) {
  async function pay(flow: StrictFlow, { gid, kind }: Payout): Promise<void> {
    const [url, payload] = [`${origin}/bank/${gid}`, { customer: gid }];
    const pivot = { pivot: true, idempotency: 'key', timeout: CALL_TIMEOUT_MS } as const;
    if (kind !== 'code') {
      await flow.call('pay', { ...pivot, url, payload, refusedBy: [402], outcome: ANY_2XX });
      return;
    }
    await flow.step(
      'pay',
      async (_, { idempotencyKey, signal }) => {
        const headers = { 'idempotency-key': idempotencyKey };
        const response = await fetch(url, {
          method: 'POST',
          headers,
          body: JSON.stringify(payload),
          signal,
        });
        await response.text();
        if (response.status === 402) throw new FailureError('declined');
        if (!response.ok) throw new Error(`the bank responded with ${response.status}`);
      },
      pivot,
    );
  }
  const common = { input: typed<Payout>(), retryInterval: '1s' } as const;
  const transfer = createWorkflow({ ...common, name: 'bank-transfer', run: pay });
  async function run(flow: StrictFlow, payout: Payout): Promise<void> {
    const compensate = { url: `${origin}/wallet/credit` };
    await flow.call('debit', { url: `${origin}/wallet/debit`, payload: payout, compensate });
    if (payout.kind === 'child') await flow.executeChild('transfer', transfer, payout);
    else await pay(flow, payout);
  }
  return {
    transfer,
    patient: createWorkflow({ ...common, name: 'payout', run }),
    timed: createWorkflow({
      ...common,
      name: 'payout-with-timeout',
      timeout: PAYOUT_TIMEOUT_MS,
      onTimeout: 'cancel',
      run,
    }),
  };
}

export class Wallets {
  readonly #database = new Database(':memory:');
  readonly #barrier = sqliteBarrier(this.#database);

  constructor() {
    for (const statement of barrierSchema('sqlite')) this.#database.exec(statement);
    this.#database.exec('CREATE TABLE entry (gid TEXT, seller INTEGER, cents INTEGER)');
  }

  /** Refuses one amount in twenty. */
  serve(url: string, { gid, seller, cents }: Payout) {
    const isDebit = url.startsWith('/wallet/debit');
    return serveBranch(url, async (branch) => {
      this.#barrier.call(branch, () => {
        if (isDebit && cents % 20 === 0) throw new FailureError('not covered');
        this.#database
          .prepare('INSERT INTO entry VALUES (?, ?, ?)')
          .run(gid, seller, isDebit ? -cents : cents);
      });
    });
  }

  changeOf(column: 'gid' | 'seller', value: string | number): number {
    const sum = this.#database.prepare(
      `SELECT total(cents) AS cents FROM entry WHERE ${column} = ?`,
    );
    return (sum.get([value]) as { readonly cents: number }).cents;
  }
}
