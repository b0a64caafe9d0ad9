// Clients of sagas: sequential, concurrent and ordered ones, prepared or not.
//
// Source: docs/internals/protocol.md §5.7.

import type { TransactionInput } from '../../src/engine/transaction/index.ts';
import { encodeMovement } from './bank.ts';
import type { Client } from './client.ts';
import { drawMovements, inputOf, padded } from './plans.ts';
import type { Prng } from './prng.ts';

export interface SagaOptions {
  readonly stepsMax: number;
  readonly accounts: number;
  readonly concurrentProbability: number;
  readonly timeoutProbability: number;
  readonly retryLimitProbability: number;
  readonly prepareProbability: number;
  readonly paddingProbability?: number;
  /** Of the sagas that have no timeout and no retry limit. */
  readonly sagaHeaders?: Readonly<Record<string, string>>;
}

const STEP_URL = 'http://bank.example/move';

/** Undefined: the saga was refused, because it was stopped or rolled back before. */
export interface Submitted {
  readonly input: TransactionInput;
  readonly nodeId: number;
}

export async function runSaga(
  client: Client,
  gid: string,
  random: Prng,
  options: SagaOptions & { readonly waitResult: boolean },
): Promise<Submitted | undefined> {
  const input = plan(gid, random, options);
  if (random.chance(options.prepareProbability)) {
    await client.ask({ kind: 'prepare', transaction: input, defaults: client.defaults }, random);
  }
  const answer = await client.persist(
    { kind: 'submit', transaction: input, defaults: client.defaults },
    random,
  );
  if (answer === undefined) {
    return undefined;
  }
  if (answer.result.kind !== 'success') {
    const status = client.world.oracle.status(gid);
    const isTrue =
      answer.result.kind === 'failure' && (status === 'aborting' || status === 'failed');
    client.demand(isTrue, gid, answer.result, 'submit');
    return undefined;
  }
  client.accepted(gid);
  return { input, nodeId: answer.nodeId };
}

/** Any graph without cycles: each step waits for each earlier one, or not. Dense, sparse or empty. */
export function drawOrders(steps: number, random: Prng): Record<string, number[]> {
  const density = random.pick([0, 0.3, 0.6, 1]);
  const orders: Record<string, number[]> = {};
  for (let step = 1; step < steps; step++) {
    const before = Array.from({ length: step }, (_, at) => at).filter(() => random.chance(density));
    if (before.length > 0) {
      orders[String(step)] = random.shuffle(before);
    }
  }
  return orders;
}

function plan(
  gid: string,
  random: Prng,
  options: SagaOptions & { readonly waitResult: boolean },
): TransactionInput {
  const moves = drawMovements(random, options.accounts, options.stepsMax);
  const concurrent = random.chance(options.concurrentProbability);
  const orders = concurrent ? drawOrders(moves.length, random) : {};
  const timeout = random.chance(options.timeoutProbability);
  const limited = random.chance(options.retryLimitProbability);
  return inputOf(gid, 'saga', {
    steps: moves.map(() => ({ action: STEP_URL, compensate: `${STEP_URL}/undo` })),
    payloads: padded(moves, random, options.paddingProbability).map(encodeMovement),
    customData:
      concurrent || Object.keys(orders).length > 0
        ? JSON.stringify({ concurrent, orders })
        : undefined,
    options: {
      waitResult: options.waitResult,
      retryIntervalS: 1,
      ...(timeout || limited || options.sagaHeaders === undefined
        ? {}
        : { branchHeaders: options.sagaHeaders }),
      ...(timeout ? { timeoutToFailS: 1 + random.int(8) } : {}),
      ...(limited ? { retryLimit: 1 + random.int(3) } : {}),
    },
  });
}
