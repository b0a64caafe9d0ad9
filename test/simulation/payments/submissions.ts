// Sagas and messages whose steps have idempotency keys.

import type { StepOptions, TransactionInput } from '../../../src/engine/transaction/index.ts';
import { encodeMovement } from '../bank.ts';
import { drawMovements, inputOf } from '../plans.ts';
import type { Prng } from '../prng.ts';
import type { ScenarioWorld } from '../scenario.ts';
import { CHARGES, GRACE_MS, LOOKUP, type Payment, REFUNDS } from './provider.ts';

const STEPS_MAX = 3;
const LIFETIMES_MS = [2_000, 3_600_000];
const RETRIES = { retryIntervalS: 1, requestTimeoutS: 1 };

export async function payBySaga(world: ScenarioWorld, gid: string, random: Prng): Promise<void> {
  const lifetimeMs = random.pick(LIFETIMES_MS);
  const payloads = drawPayloads(world, random, lifetimeMs, 0.2);
  const steps = payloads.map(
    (): StepOptions => ({
      provider: { lifetimeMs, refusedBy: [402], lookup: random.chance(0.3) ? LOOKUP : undefined },
      compensateProvider: { lifetimeMs },
      // A mutant's refund without a charge then reaches the ledger.
      ...(random.chance(0.5) && { compensateInputs: { charge: '/id' } }),
    }),
  );
  const transaction = inputOf(gid, 'saga', {
    steps: payloads.map(() => ({ action: CHARGES, compensate: REFUNDS })),
    payloads,
    customData: JSON.stringify({ concurrent: random.chance(0.4) }),
    options: {
      ...RETRIES,
      timeoutToFailS: random.pick([0, 1, 3]),
      extensions: { steps, keySeed: gid },
    },
  });
  await ask(world, 'submit', transaction, random);
}

/** Its client may skip the prepare, or die before or after its local commit. Then the check-back decides. */
export async function payByMessage(world: ScenarioWorld, gid: string, random: Prng): Promise<void> {
  const lifetimeMs = random.pick(LIFETIMES_MS);
  const payloads = drawPayloads(world, random, lifetimeMs, 0);
  const steps = payloads.map((): StepOptions => ({ provider: { lifetimeMs } }));
  const concurrent = random.chance(0.4);
  // Each request that a node receives has a new seed.
  const inputWith = (keySeed: string) =>
    inputOf(gid, 'msg', {
      steps: payloads.map(() => ({ action: CHARGES, compensate: '' })),
      payloads,
      queryPrepared: 'http://sender.example/query',
      options: { ...RETRIES, timeoutToFailS: 1, concurrent, extensions: { steps, keySeed } },
    });
  const isPrepared = random.chance(0.7);
  if (isPrepared) await ask(world, 'prepare', inputWith(`${gid} prepare`), random);
  const dies = (): boolean => isPrepared && random.chance(0.15);
  const { local } = world.participants;
  if (dies() || !local.begin(gid)) return;
  const payload = encodeMovement({ account: 0, amount: 0 });
  local.commit({ gid, branchId: '00', op: 'local', payload });
  if (dies()) return;
  // A slow client meets a message that the check-back has already submitted.
  await world.client.pause(random.chance(0.3) ? random.between(0, 3_000) : 0);
  await ask(world, 'submit', inputWith(`${gid} submit`), random);
}

function drawPayloads(
  { participants }: ScenarioWorld,
  random: Prng,
  lifetimeMs: number,
  declineProbability: number,
): Uint8Array[] {
  return drawMovements(random, participants.bank.balances.length, STEPS_MAX).map((move) => {
    const isDeclined = random.chance(declineProbability);
    const payment: Payment = { ...move, isDeclined, keptMs: lifetimeMs + GRACE_MS };
    return new TextEncoder().encode(JSON.stringify(payment));
  });
}

async function ask(
  { client }: ScenarioWorld,
  kind: 'prepare' | 'submit',
  transaction: TransactionInput,
  random: Prng,
): Promise<void> {
  const { gid } = transaction;
  const answer = await client.persist({ kind, transaction, defaults: client.defaults }, random);
  if (answer === undefined) return;
  if (answer.result.kind === 'success') client.accepted(gid);
  else client.demand(answer.result.kind === 'failure', gid, answer.result, kind);
}
