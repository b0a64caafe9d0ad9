// Requests of a careless sender, made while the check-back of a prepared message runs. None may be accepted.

import type { Coordinator } from '../../src/engine/operations/index.ts';
import { DAY_MS } from './client.ts';
import { inputOf } from './plans.ts';
import { InvariantViolated } from './violation.ts';

const TIMEOUT_MS = 2_000;
const defaults = {
  timeoutToFailMs: 8_000,
  retryIntervalMs: 1_000,
  requestTimeoutMs: 1_000,
  retentionMs: DAY_MS,
  preparedExpiryMs: 20_000,
  strictResubmit: false,
};
const payloads = [new TextEncoder().encode('another amount, and no JSON')];

export async function misuse(gid: string, coordinator: Coordinator | undefined): Promise<void> {
  const isAccepted = async (transaction: ReturnType<typeof inputOf>) => {
    const outcome = await coordinator?.execute(
      { kind: 'prepare', transaction, defaults },
      TIMEOUT_MS,
    );
    return outcome?.kind === 'applied' && outcome.result.kind === 'success';
  };
  if (await isAccepted(inputOf(gid, 'msg', { payloads })))
    throw new InvariantViolated('P1', `a prepare of ${gid} with another payload was confirmed`);
  const steps = [{ action: 'http://bank.example/?method=receive', compensate: '' }];
  if (await isAccepted(inputOf(`${gid}-rpc`, 'msg', { protocol: 'json-rpc', steps, payloads })))
    throw new InvariantViolated('P4', `${gid}-rpc was accepted, and can never be delivered`);
}
