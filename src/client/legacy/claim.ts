// Stores at a position of a repeated call (id-sequence.ts) which gid its request has. The claim is
// a saga that calls nothing, so the cluster compares its payload with a repeat's.

import type { Coordinator } from '../coordinator/coordinator.ts';
import { HttpCoordinator } from '../coordinator/http-coordinator.ts';
import { AlreadyEndedError, GidTakenError, RefusedError } from '../core/errors.ts';
import { payloadBytes } from '../core/payload.ts';
import { remembered } from '../transactions/transaction.ts';
import { notSent } from './id-sequence.ts';
import type { Claim } from './positions.ts';

const NONE = new Uint8Array();

/** dtm's SQL stores reject every repeat, and keep the payload only in the branches. */
function holds(error: unknown, payload: Uint8Array): boolean {
  const hasRecord = error instanceof GidTakenError || error instanceof RefusedError;
  const branches = (hasRecord ? error.transaction?.branches : undefined) ?? [];
  return branches.some((one) => one.url === '' && Buffer.from(payload).equals(one.payload ?? NONE));
}

async function exists(coordinator: Coordinator, gid: string): Promise<boolean> {
  const canQuery = gid !== '' && coordinator instanceof HttpCoordinator;
  return canQuery && (await coordinator.query(gid)) !== undefined;
}

export function claimOn(coordinator: Coordinator): Claim {
  return async (position, gid, isRemembered) => {
    const payload = payloadBytes({ payload: { gid } });
    const claim = {
      gid: position,
      transactionType: 'saga',
      options: {},
      steps: [{ action: '', compensate: '' }],
      payloads: [payload],
    } as const;
    try {
      await coordinator.submit(remembered(claim, isRemembered));
    } catch (error) {
      if (holds(error, payload)) return;
      // A claim ends at once, so its transaction can outlast it. A repeat of that starts nothing.
      if (error instanceof AlreadyEndedError && (await exists(coordinator, gid))) return;
      // These would pass for the outcome of the application's transaction.
      if (error instanceof RefusedError || error instanceof AlreadyEndedError)
        throw notSent(`its position cannot be compared with an earlier attempt's (${position})`);
      throw error;
    }
  };
}
