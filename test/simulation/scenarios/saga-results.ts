// Sagas whose steps take the receipts of earlier steps, and whose compensations take their own. The bank gives
// every response another receipt, so a payload shows from which response it was made.

import { readTransactionSync } from '../../../src/engine/state/index.ts';
import type { BranchCall } from '../../../src/engine/targets/index.ts';
import { lastAttempt, type StepOptions } from '../../../src/engine/transaction/index.ts';
import { encodeMovement } from '../bank.ts';
import { drawRepairOptions, type ReplicaOptions } from '../options.ts';
import { drawMovements, inputOf } from '../plans.ts';
import type { Prng } from '../prng.ts';
import type { ReplicaHost } from '../replica-host.ts';
import { drawOrders } from '../saga-client.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';
import { InvariantViolated } from '../violation.ts';

const URL = 'http://bank.example/move';
const GID_PREFIX = 'receipts';
const STEPS_MAX = 4;

export function drawResultsOptions(random: Prng, nodes: number | undefined): ReplicaOptions {
  const options = drawRepairOptions(random, nodes);
  return {
    ...options,
    // Slow responses outlive the leader that asked for them.
    participants: { ...options.participants, lateProbability: 0.3, lateMaxMs: 2_500 },
    workload: { ...options.workload, sagaMeanMs: 1_000 },
  };
}

export class SagaResults implements Scenario {
  readonly stats = { 'results.values': 0, 'results.nulls': 0, 'results.retries': 0 };
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  /** The first payload of each row. */
  readonly #sent = new Map<string, string>();
  #count = 0;

  constructor(world: ScenarioWorld, random: Prng) {
    this.#world = world;
    this.#random = random;
  }

  start(): void {
    repeatWhileFaulty(this.#world, this.#random, 120, () => {
      this.#count += 1;
      const gid = `${GID_PREFIX}${this.#count}`;
      this.#world.client.launch(() => this.#submit(gid, this.#random.split(gid)));
    });
  }

  /** A payload is made of committed values, and never changes (engine/patterns/saga-results.ts). */
  called({ replica }: ReplicaHost, { gid, branchId, op, payload }: BranchCall): void {
    if (!gid.startsWith(GID_PREFIX) || replica === undefined) return;
    const name = `${op} ${gid}/${branchId}`;
    // The operator's corrections only add blanks.
    const text = new TextDecoder().decode(payload).trim();
    const first = this.#sent.get(name);
    this.#sent.set(name, first ?? text);
    if (first !== undefined) this.stats['results.retries'] += 1;
    if (text !== (first ?? text))
      throw new InvariantViolated('RESULT', `${name} is sent with ${first}, and then with ${text}`);
    const rows = readTransactionSync(replica.store.apply, gid, 'withoutPayloads')?.state.branches;
    for (const [, step, value] of text.matchAll(/"of(\d)":(\w+)/g)) {
      const source = rows?.[2 * Number(step) + 1];
      const committed = source && lastAttempt(source)?.values?.['/receipt'];
      this.stats[value === 'null' ? 'results.nulls' : 'results.values'] += 1;
      if (value !== (committed ?? (op === 'compensate' ? 'null' : undefined)))
        throw new InvariantViolated('RESULT', `${name} has ${text}, but ${committed} is committed`);
    }
  }

  async #submit(gid: string, random: Prng): Promise<void> {
    const { client, participants } = this.#world;
    const moves = drawMovements(random, participants.bank.balances.length, STEPS_MAX);
    const concurrent = random.chance(0.5);
    const orders = concurrent ? drawOrders(moves.length, random) : {};
    const steps = moves.map((_, step): StepOptions => {
      const earlier = concurrent ? (orders[step] ?? []) : [...moves.keys()].slice(0, step);
      const taken = earlier.filter(() => random.chance(0.7));
      const ofAction = taken.filter(() => random.chance(0.7));
      const references = (sources: readonly number[]) =>
        Object.fromEntries(sources.map((source) => [`of${source}`, `step${source}/receipt`]));
      return {
        name: `step${step}`,
        inputs: references(ofAction),
        compensateInputs: references([step, ...taken.filter((one) => !ofAction.includes(one))]),
      };
    });
    const transaction = inputOf(gid, 'saga', {
      steps: moves.map(() => ({ action: URL, compensate: `${URL}/undo` })),
      payloads: moves.map((move) => encodeMovement({ ...move, wantsReceipt: true })),
      customData: JSON.stringify({ concurrent, orders }),
      options: { retryIntervalS: 1, timeoutToFailS: random.pick([0, 1, 3]), extensions: { steps } },
    });
    const request = { kind: 'submit', transaction, defaults: client.defaults } as const;
    const answer = await client.persist(request, random);
    if (answer === undefined) return;
    if (answer.result.kind === 'success') client.accepted(gid);
    else client.demand(answer.result.kind === 'failure', gid, answer.result, 'submit');
  }
}
