// The payment provider in virtual time. It forgets keys, and tells the simulator's ledger of every payment.

import type { BranchCall } from '../../../src/engine/targets/index.ts';
import { type Operation, PaymentProvider } from '../../support/payment-provider.ts';
import type { Answer, LedgerEntry, Movement } from '../bank.ts';
import type { Prng } from '../prng.ts';
import { InvariantViolated } from '../violation.ts';
import type { VirtualTime } from '../virtual-time.ts';

export const PROVIDER = 'http://pay.example';
export const CHARGES = `${PROVIDER}/charges`;
export const REFUNDS = `${PROVIDER}/refunds`;
export const LATE_MS_MAX = 1_500;
export const LATENCY_MEAN_MS = 5;
/** By then a call has arrived. */
const ARRIVAL_MS = LATE_MS_MAX + 30 * LATENCY_MEAN_MS;
const WORK_MS_MAX = 1_200;
/** What clocks that count as agreeing can hide of a key's age, beyond the margin of the shortest key. */
const CLOCK_ERROR_MS = 800;
/** The provider keeps a key this much longer than its lifetime. In production, the key's margin covers this. */
export const GRACE_MS = ARRIVAL_MS + CLOCK_ERROR_MS;
/** By then a call has been worked on. */
export const SETTLE_MS = GRACE_MS + WORK_MS_MAX;
/** Cluster time can run a tenth fast. */
export const LOOKUP = {
  url: `${PROVIDER}/requests/{idempotency_key}`,
  settleMs: Math.round(1.1 * ARRIVAL_MS),
};

export interface Payment extends Movement {
  readonly isDeclined: boolean;
  /** How long the provider keeps the keys of this payment. */
  readonly keptMs: number;
  /** In a refund: the id of its charge. */
  readonly charge?: string;
}

/** Gid, branch and op are for the ledger alone. */
export type ProviderRequest = Pick<
  BranchCall,
  'gid' | 'branchId' | 'op' | 'url' | 'headers' | 'payload' | 'plainMethod'
>;

const IN_USE: Answer = { kind: 'unknown', detail: 'answered 409, so its outcome is unknown' };
const NOT_FOUND: Answer = { kind: 'failure', detail: 'no such request' };

export class Provider extends PaymentProvider<Answer> {
  readonly #time: VirtualTime;
  readonly #random: Prng;
  readonly #effect: (entry: LedgerEntry) => void;
  #lookupCount = 0;

  constructor(time: VirtualTime, random: Prng, effect: (entry: LedgerEntry) => void) {
    super(() => IN_USE);
    this.#time = time;
    this.#random = random;
    this.#effect = effect;
  }

  get stats() {
    return {
      'provider.replays': this.repeats.replayed,
      'provider.inUse': this.repeats.inUse,
      'provider.lookups': this.#lookupCount,
    };
  }

  answerOf(key: string): Answer | undefined {
    const record = this.recordOf(key);
    return record && (record.reply ?? IN_USE);
  }

  /** The time does not count towards the lifetime of the keys that it has now. */
  excuse(hiddenMs: number): void {
    for (const record of this.keys.values()) record.untilMs += hiddenMs;
  }

  async serve(call: ProviderRequest): Promise<Answer> {
    const { gid, branchId, op, url } = call;
    if (call.plainMethod === 'GET') {
      this.#lookupCount += 1;
      return this.answerOf(url.slice(url.lastIndexOf('/') + 1)) ?? NOT_FOUND;
    }
    const step = `${gid}/${branchId}`;
    const id = call.headers['Idempotency-Key'] ?? this.misuse(`${op} of ${step} has no key`);
    const body = new TextDecoder().decode(call.payload);
    const { account, amount, isDeclined, keptMs, charge } = JSON.parse(body) as Payment;
    const claim = this.claim(id, `${step} ${url} ${body}`, { nowMs: this.#time.nowMs, keptMs });
    if ('reply' in claim) return claim.reply;
    const workMs = this.#random.chance(0.2) ? this.#random.between(0, WORK_MS_MAX) : 1;
    await new Promise<void>((done) => this.#time.after(workMs, done));
    const isCharge = url === CHARGES;
    const isChargeOfStep = ({ kind, order }: Operation) => kind === 'charge' && order === step;
    if (
      !isCharge &&
      charge !== undefined &&
      charge !== this.operations.findLast(isChargeOfStep)?.id
    )
      this.misuse(`${step} refunds the charge ${charge}`);
    const status = isCharge && isDeclined ? 'failed' : 'succeeded';
    this.add(isCharge ? 'charge' : 'refund', step, { id, cents: amount, status });
    if (status === 'failed') return claim.finish({ kind: 'failure', detail: 'declined' });
    this.#effect({ gid, branchId, op, account, amount: isCharge ? amount : -amount });
    return claim.finish({ kind: 'success', detail: JSON.stringify({ id }) });
  }

  protected override misuse(what: string): never {
    throw new InvariantViolated('MONEY', what);
  }
}
