// A payment provider: idempotency keys, which it forgets, and no barrier. It does whatever a new key asks for, so
// a refund without a charge, or a second charge, reaches the ledger.

import type { BranchCall } from '../../../src/engine/targets/index.ts';
import type { Answer, LedgerEntry } from '../bank.ts';
import type { Prng } from '../prng.ts';
import type { VirtualTime } from '../virtual-time.ts';

export const PROVIDER = 'http://pay.example';
export const WORK_MS_MAX = 1_200;

export interface Payment {
  readonly account: number;
  readonly amount: number;
  readonly isDeclined: boolean;
  /** How long the provider keeps the keys of this payment. */
  readonly keptMs: number;
}

const IN_USE: Answer = { kind: 'unknown', detail: 'answered 409, so its outcome is unknown' };
const NOT_FOUND: Answer = { kind: 'failure', detail: 'no such request' };

export class Provider {
  readonly stats = { 'provider.replays': 0, 'provider.inUse': 0, 'provider.lookups': 0 };
  readonly #time: VirtualTime;
  readonly #random: Prng;
  readonly #effect: (entry: LedgerEntry) => void;
  /** By key. Its records outlast its keys, so lookups and operators can read them. */
  readonly #records = new Map<string, { answer: Answer; readonly untilMs: number }>();

  constructor(time: VirtualTime, random: Prng, effect: (entry: LedgerEntry) => void) {
    this.#time = time;
    this.#random = random;
    this.#effect = effect;
  }

  recordOf(key: string): Answer | undefined {
    return this.#records.get(key)?.answer;
  }

  async serve({
    gid,
    branchId,
    op,
    url,
    headers,
    payload,
    plainMethod,
  }: BranchCall): Promise<Answer> {
    if (plainMethod === 'GET') {
      this.stats['provider.lookups'] += 1;
      return this.recordOf(url.slice(url.lastIndexOf('/') + 1)) ?? NOT_FOUND;
    }
    const key = headers['Idempotency-Key']!;
    const known = this.#records.get(key);
    if (known !== undefined && this.#time.nowMs < known.untilMs) {
      this.stats[known.answer === IN_USE ? 'provider.inUse' : 'provider.replays'] += 1;
      return known.answer;
    }
    const { account, amount, isDeclined, keptMs } = JSON.parse(
      new TextDecoder().decode(payload),
    ) as Payment;
    const record = { answer: IN_USE, untilMs: this.#time.nowMs + keptMs };
    this.#records.set(key, record);
    const workMs = this.#random.chance(0.2) ? this.#random.between(0, WORK_MS_MAX) : 1;
    await new Promise<void>((done) => this.#time.after(workMs, done));
    if (op === 'action' && isDeclined) record.answer = { kind: 'failure', detail: 'declined' };
    else {
      record.answer = { kind: 'success', detail: JSON.stringify({ id: key }) };
      this.#effect({ gid, branchId, op, account, amount: op === 'action' ? amount : -amount });
    }
    return record.answer;
  }
}
