// Clients that start a saga when their local transaction commits, and die at any point. Targets are often at their
// limit, and other clients take some of the gids.
//
// Invariant START: a saga is started if and only if its local transaction has committed, once, and by the entry in
// which its message succeeds. The exceptions are a gid that another saga has, and a force stop.

import type { AppliedEntry, OperationRequest } from '../../../src/engine/commands/index.ts';
import {
  isStartRefused,
  lastAttempt,
  START_ROW,
  type TransactionInput,
} from '../../../src/engine/transaction/index.ts';
import { encodeMovement } from '../bank.ts';
import { drawRepairOptions, type ReplicaOptions } from '../options.ts';
import { drawMovements, inputOf, padded } from '../plans.ts';
import type { Prng } from '../prng.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';
import { InvariantViolated } from '../violation.ts';

const URL = 'http://bank.example/move';
const QUERY_URL = 'http://sender.example/query';
const ORDER = /^order\d+$/;
const ATTEMPT = /^(order\d+)\.attempt$/;
const STEPS_MAX = 4;

export function drawStartsOptions(random: Prng, nodes: number | undefined): ReplicaOptions {
  const options = drawRepairOptions(random, nodes);
  return {
    ...options,
    scheduler: { unfinishedMax: random.pick([10, 40]) },
    workload: { ...options.workload, sagaMeanMs: 1_000, deathProbability: 0.1 },
  };
}

export class PreparedStarts implements Scenario {
  readonly stats = { 'starts.started': 0, 'starts.overloaded': 0, 'starts.refused': 0 };
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #checkBack: string;
  readonly #started = new Set<string>();
  /** The orders whose local transaction has committed, and whose message has not ended. */
  readonly #owed = new Set<string>();
  readonly #refused = new Set<string>();
  #count = 0;

  constructor(world: ScenarioWorld, random: Prng, checkBack = QUERY_URL) {
    this.#checkBack = checkBack;
    this.#world = world;
    this.#random = random;
    // The message moves no money. Its saga is judged like any other.
    world.oracle.isOfFamily = (gid) => ATTEMPT.test(gid);
  }

  start(): void {
    repeatWhileFaulty(this.#world, this.#random, 150, () => {
      this.#count += 1;
      const gid = `order${this.#count}`;
      this.#world.client.launch(() => this.#order(gid, this.#random.split(gid)));
    });
  }

  applied({ changes }: AppliedEntry): void {
    const { local } = this.#world.participants;
    const created = changes.filter(
      ({ gid, before, after }) =>
        ORDER.test(gid) && before === undefined && after?.definition.steps.length !== 0,
    );
    for (const { gid } of created) {
      demand(!this.#started.has(gid), `${gid} is started twice`);
      demand(local.isCommitted(attemptOf(gid)), `${gid} is started, and has not committed`);
      const hasEnded = this.#world.oracle.status(attemptOf(gid)) === 'succeed';
      demand(hasEnded, `${gid} is started, and its message has not succeeded`);
      this.#started.add(gid);
      this.stats['starts.started'] += 1;
    }
    for (const { gid, after } of changes) {
      const order = ATTEMPT.exec(gid)?.[1];
      if (order === undefined || after === undefined) continue;
      const { status, forced, branches } = after.state;
      if (status === 'succeed')
        demand(this.#started.has(order), `${gid} has succeeded, and has started nothing`);
      if (status === 'failed' && forced === undefined)
        demand(!local.isCommitted(gid), `${gid} has committed, and is aborted`);
      if (status === 'succeed' || forced !== undefined) this.#owed.delete(order);
      if (lastAttempt(branches[START_ROW]!)?.outcome === 'unknown')
        this.stats['starts.overloaded'] += 1;
      if (isStartRefused(after) && !this.#refused.has(gid)) this.#endRefused(gid, order);
    }
  }

  missingAtEnd(): string | undefined {
    const [order] = this.#owed;
    return order && `the start of ${order}, which has committed`;
  }

  /** As an operator does. */
  #endRefused(gid: string, order: string): void {
    const { client, oracle } = this.#world;
    demand(oracle.status(order) !== undefined, `${gid} is refused, and ${order} is free`);
    this.#refused.add(gid);
    this.stats['starts.refused'] += 1;
    client.launch(async () => {
      const request = { kind: 'forceStop', gid, by: 'operator', reason: 'taken' } as const;
      await client.persist(request, this.#random.split(gid));
    });
  }

  async #order(order: string, random: Prng): Promise<void> {
    const { client, participants, oracle } = this.#world;
    const { defaults } = client;
    const gid = attemptOf(order);
    const send = (request: OperationRequest) => client.persist(request, random);
    const options = { retryIntervalS: 1, timeoutToFailS: 1 + random.int(3) };
    const transaction = inputOf(gid, 'msg', { queryPrepared: this.#checkBack, options });
    const start = this.#sagaOf(order, random);
    participants.local.begin(gid);
    const prepared = await client.persist(
      { kind: 'prepareStart', transaction, start, defaults },
      random,
      2,
    );
    if (random.chance(0.1))
      await send({ kind: 'submit', transaction: inputOf(order, 'saga'), defaults });
    await client.pause(random.exponential(random.chance(0.1) ? 2_000 : 10));
    const isOpen = prepared?.result.kind === 'success' && oracle.status(gid) === 'prepared';
    if (!isOpen || random.chance(0.2)) {
      participants.local.rollBack(gid);
      if (!client.dies(random)) await send({ kind: 'abort', gid, type: 'msg', rollbackReason: '' });
      return;
    }
    const payload = encodeMovement({ account: 0, amount: 0 });
    participants.local.commit({ gid, branchId: '00', op: 'local', payload });
    this.#owed.add(order);
    if (!client.dies(random))
      await send({ kind: 'submit', transaction: inputOf(gid, 'msg'), defaults });
  }

  #sagaOf(gid: string, random: Prng): TransactionInput {
    const accountCount = this.#world.participants.bank.balances.length;
    const moves = padded(drawMovements(random, accountCount, STEPS_MAX), random, 0.05);
    return inputOf(gid, 'saga', {
      steps: moves.map(() => ({ action: URL, compensate: `${URL}/undo` })),
      payloads: moves.map(encodeMovement),
    });
  }
}

function attemptOf(order: string): string {
  return `${order}.attempt`;
}

function demand(condition: boolean, message: string): void {
  if (!condition) throw new InvariantViolated('START', message);
}
