// A payment provider: idempotency keys, which it forgets, and no barrier. It does whatever a new key asks for, so
// a refund without a charge, or a second charge, reaches the ledger.

import type { BranchCall } from '../../../src/engine/targets/index.ts';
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

export class Provider {
  readonly stats = { 'provider.replays': 0, 'provider.inUse': 0, 'provider.lookups': 0 };
  readonly #time: VirtualTime;
  readonly #random: Prng;
  readonly #effect: (entry: LedgerEntry) => void;
  /** By key. Its records outlast its keys, so lookups and operators can read them. */
  readonly #records = new Map<
    string,
    { answer: Answer; untilMs: number; readonly request: string }
  >();
  /** By gid and branch: the id of its charge. */
  readonly #charges = new Map<string, string>();

  constructor(time: VirtualTime, random: Prng, effect: (entry: LedgerEntry) => void) {
    this.#time = time;
    this.#random = random;
    this.#effect = effect;
  }

  recordOf(key: string): Answer | undefined {
    return this.#records.get(key)?.answer;
  }

  /** The time does not count towards the lifetime of the keys that it has now. */
  excuse(hiddenMs: number): void {
    for (const record of this.#records.values()) record.untilMs += hiddenMs;
  }

  async serve(call: ProviderRequest): Promise<Answer> {
    const { gid, branchId, op, url } = call;
    if (call.plainMethod === 'GET') {
      this.stats['provider.lookups'] += 1;
      return this.recordOf(url.slice(url.lastIndexOf('/') + 1)) ?? NOT_FOUND;
    }
    const step = `${gid}/${branchId}`;
    const key = call.headers['Idempotency-Key'];
    demand(key !== undefined, `${op} of ${step} has no key`);
    const body = new TextDecoder().decode(call.payload);
    const request = `${step} ${url} ${body}`;
    const known = this.#records.get(key);
    demand((known?.request ?? request) === request, `one key for ${known?.request} and ${request}`);
    if (known !== undefined && this.#time.nowMs < known.untilMs) {
      this.stats[known.answer === IN_USE ? 'provider.inUse' : 'provider.replays'] += 1;
      return known.answer;
    }
    const { account, amount, isDeclined, keptMs, charge } = JSON.parse(body) as Payment;
    const record = { answer: IN_USE, untilMs: this.#time.nowMs + keptMs, request };
    this.#records.set(key, record);
    const workMs = this.#random.chance(0.2) ? this.#random.between(0, WORK_MS_MAX) : 1;
    await new Promise<void>((done) => this.#time.after(workMs, done));
    const isCharge = url === CHARGES;
    if (isCharge) this.#charges.set(step, key);
    else if (charge !== undefined)
      demand(charge === this.#charges.get(step), `${step} refunds the charge ${charge}`);
    if (isCharge && isDeclined) record.answer = { kind: 'failure', detail: 'declined' };
    else {
      record.answer = { kind: 'success', detail: JSON.stringify({ id: key }) };
      this.#effect({ gid, branchId, op, account, amount: isCharge ? amount : -amount });
    }
    return record.answer;
  }
}

function demand(isTrue: boolean, message: string): asserts isTrue {
  if (!isTrue) throw new InvariantViolated('MONEY', message);
}
