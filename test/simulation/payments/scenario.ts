// Sagas whose steps have idempotency keys (engine/patterns/keyed-steps.ts). The oracle checks their ledger. An
// operator asks the provider about the calls whose keys have expired.

import { type Actor, repairTransaction } from '../../../src/engine/machine/index.ts';
import { keyTextOf, lastAttempt, type StepOptions } from '../../../src/engine/transaction/index.ts';
import { drawReplicaOptions, type ReplicaOptions } from '../options.ts';
import { drawMovements, inputOf } from '../plans.ts';
import type { Prng } from '../prng.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';
import { type Payment, PROVIDER, Provider, WORK_MS_MAX } from './provider.ts';

const LATE_MS_MAX = 1_500;
/** By then a call has arrived and been worked on. In production, a key's margin covers this. */
const SETTLE_MS = LATE_MS_MAX + WORK_MS_MAX + 1_000;
const STEPS_MAX = 3;
const ACTOR: Actor = { method: 'local', name: 'operator', roles: ['admin'], address: '' };

export function drawPaymentOptions(random: Prng, nodes: number | undefined): ReplicaOptions {
  const options = drawReplicaOptions(random, nodes);
  const trouble = { lateProbability: 0.3, lateMaxMs: LATE_MS_MAX, lostAnswerProbability: 0.2 };
  return {
    ...options,
    hasNewestVersion: true,
    durationMs: Math.round(options.durationMs / 2),
    faults: { ...options.faults, transferMeanMs: random.pick([700, 3_000]) },
    participants: { ...options.participants, ...trouble },
    workload: { ...options.workload, sagaMeanMs: 1_000 },
  };
}

export class Payments implements Scenario {
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #provider: Provider;
  readonly #gids: string[] = [];
  /** Keys, by when they were first seen stuck. */
  readonly #stuckSinceMs = new Map<string, number>();

  constructor(world: ScenarioWorld, random: Prng) {
    this.#world = world;
    this.#random = random;
    this.#provider = new Provider(world.time, random.split('provider'), (entry) => {
      world.note(0, 'effect', `${entry.op} ${entry.gid}/${entry.branchId} ${entry.amount}`);
      world.oracle.effect(entry);
    });
    world.participants.onPlainCall = (call) => this.#provider.serve(call);
  }

  get stats() {
    return { ...this.#provider.stats, 'provider.stuck': this.#stuckSinceMs.size };
  }

  start(): void {
    repeatWhileFaulty(this.#world, this.#random, 150, () => {
      const gid = `payment${this.#gids.length}`;
      this.#gids.push(gid);
      this.#world.client.launch(() => this.#submit(gid, this.#random.split(gid)));
    });
  }

  missing(): undefined {
    for (const gid of this.#gids) this.#resolveStuck(gid);
  }

  #resolveStuck(gid: string): void {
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
      const record = this.#provider.recordOf(key);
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

  async #submit(gid: string, random: Prng): Promise<void> {
    const { client, participants } = this.#world;
    const moves = drawMovements(random, participants.bank.balances.length, STEPS_MAX);
    const lifetimeMs = random.pick([2_000, 3_600_000]);
    const lookup = { url: `${PROVIDER}/requests/{idempotency_key}`, settleMs: SETTLE_MS };
    const steps = moves.map(
      (): StepOptions => ({
        provider: { lifetimeMs, refusedBy: [402], lookup: random.chance(0.3) ? lookup : undefined },
        compensateProvider: { lifetimeMs },
        // A mutant's refund without a charge then reaches the ledger.
        ...(random.chance(0.5) && { compensateInputs: { charge: '/id' } }),
      }),
    );
    const payments = moves.map(
      (move): Payment => ({
        ...move,
        isDeclined: random.chance(0.2),
        keptMs: lifetimeMs + SETTLE_MS,
      }),
    );
    const transaction = inputOf(gid, 'saga', {
      steps: moves.map(() => ({
        action: `${PROVIDER}/charges`,
        compensate: `${PROVIDER}/refunds`,
      })),
      payloads: payments.map((payment) => new TextEncoder().encode(JSON.stringify(payment))),
      customData: JSON.stringify({ concurrent: random.chance(0.4) }),
      options: {
        retryIntervalS: 1,
        requestTimeoutS: 1,
        timeoutToFailS: random.pick([0, 1, 3]),
        extensions: { steps, keySeed: gid },
      },
    });
    const request = { kind: 'submit', transaction, defaults: client.defaults } as const;
    const answer = await client.persist(request, random);
    if (answer === undefined) return;
    if (answer.result.kind === 'success') client.accepted(gid);
    else client.demand(answer.result.kind === 'failure', gid, answer.result, 'submit');
  }
}
