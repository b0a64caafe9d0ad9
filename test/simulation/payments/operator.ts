// Asks the provider about each call whose transaction is stuck and names its key, and records the answer.

import { repairTransaction } from '../../../src/engine/admin/index.ts';
import type { Actor } from '../../../src/engine/commands/index.ts';
import { keyTextOf, lastAttempt } from '../../../src/engine/transaction/index.ts';
import type { Prng } from '../prng.ts';
import type { ScenarioWorld } from '../scenario.ts';
import { type Provider, SETTLE_MS } from './provider.ts';

const ACTOR: Actor = { method: 'local', name: 'operator', roles: ['admin'], address: '' };

export class PaymentOperator {
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #provider: Provider;
  /** Keys, by when they were first seen stuck. */
  readonly #stuckSinceMs = new Map<string, number>();

  constructor(world: ScenarioWorld, random: Prng, provider: Provider) {
    this.#world = world;
    this.#random = random;
    this.#provider = provider;
  }

  get stuckCount(): number {
    return this.#stuckSinceMs.size;
  }

  resolveStuck(gid: string): void {
    const { oracle, time, hosts } = this.#world;
    const transaction = oracle.transaction(gid);
    if (transaction === undefined) return;
    for (const [row, progress] of transaction.state.branches.entries()) {
      const isStuck = lastAttempt(progress)?.detail.startsWith('outcome unknown, and not repeated');
      const key = keyTextOf(transaction, row);
      if (
        !isStuck ||
        progress.status !== 'prepared' ||
        !lastAttempt(progress)?.detail.includes(key)
      )
        continue;
      const sinceMs = this.#stuckSinceMs.get(key) ?? time.nowMs;
      this.#stuckSinceMs.set(key, sinceMs);
      if (time.nowMs < sinceMs + SETTLE_MS) continue;
      const record = this.#provider.answerOf(key);
      const outcome =
        record === undefined ? 'not-done' : record.kind === 'success' ? 'succeeded' : 'refused';
      const { branchId, op } = transaction.definition.branches[row]!;
      const response = outcome === 'succeeded' ? record?.detail : undefined;
      const request = { gid, action: 'resolve-branch', branchId, op, outcome, response } as const;
      // The request may be lost, so it is repeated later.
      this.#stuckSinceMs.set(key, time.nowMs);
      void this.#random
        .pick(hosts)
        .replica?.admin.propose(repairTransaction, request, { actor: ACTOR });
    }
  }
}
