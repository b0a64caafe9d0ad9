// What a barrier call records and checks when its handler ends, so that the repeats of a request
// end as it did (sequence.ts BS1, BS2).

import { clearImmediate, setImmediate } from 'node:timers';
import type { Branch } from '../branches/branch.ts';
import { UsageError } from '../core/errors.ts';
import type { RowStore } from './markers.ts';
import { checkNoDuplicate, type Refusal, releaseMarker } from './pending.ts';
import {
  type BarrierRow,
  checkStored,
  isFinalRefusal,
  isRefusal,
  nameOf,
  noteOf,
  originOf,
  REFUSED,
  WENT_ON,
} from './rules.ts';
import { isConstant } from './stand-in.ts';

/** Each repeat stores one more refusal, and reads the earlier ones. This bounds what it costs. */
const NEXT_CALLS_MAX = 3;

interface RefusedCall {
  readonly own: BarrierRow;
  readonly refusal: Refusal;
  /** Whether an earlier request has stored the refusal. */
  readonly isRepeat: boolean;
  /** Stores the request's refusals that are not stored yet. */
  readonly store: () => Promise<void> | undefined;
}

/** A refusal after this call is outside the barrier, so it must block a delayed attempt's next call. */
export function watchPivot(branch: Branch, call: RowStore, own: BarrierRow): void {
  const next = Number(own.barrierId) + 1;
  branch.calls.checkAtEnd(async (failure) => {
    if (failure === undefined || branch.barrierCount >= next) return;
    checkStored(await call.storeRefusal({ ...own, barrierId: String(next).padStart(2, '0') }));
  });
}

/** Of each request's last refusal. */
const waits = new WeakMap<Branch, { hasWaited: boolean; readonly turn: NodeJS.Immediate }>();

/**
 * Returns a function for the end checks: whether the event loop has turned since the request's last
 * refusal. If not, the handler has asked no provider.
 */
function watchWaiting(branch: Branch): () => boolean {
  const last = {
    hasWaited: false,
    turn: setImmediate(() => {
      last.hasWaited = true;
    }),
  };
  waits.set(branch, last);
  return () => {
    const { turn, hasWaited } = waits.get(branch) ?? last;
    clearImmediate(turn);
    return hasWaited;
  };
}

/**
 * A repeat must go on after a refusal if an earlier request did. Otherwise a handler that catches
 * only its own FailureError subclass would refuse a request whose fallback has taken effect.
 */
export function watchFallback(branch: Branch, call: RowStore, refused: RefusedCall): void {
  const { own, refusal, isRepeat, store } = refused;
  const isLast = (): boolean => branch.barrierCount <= Number(own.barrierId);
  // A fallback to a provider leaves no row of its own. The first request to end decides this one.
  const sequel = (reason: string) => call.storeRefusal(noteOf(own, 'on', reason));
  const wentOn = async (): Promise<void> => {
    if (!isLast()) return;
    await store();
    await sequel(WENT_ON);
  };
  const problem = `${nameOf(own)} was refused in an earlier request, which went on. Its repeat must too: catch FailureError itself`;
  const hasWaited = watchWaiting(branch);
  let closed: BarrierRow | undefined;
  // First, because the other checks store refusals that would block a duplicate's next call.
  branch.calls.checkAtEnd(async (failure) => {
    if (hasWaited() && isRefusal(failure)) closed = await checkNoDuplicate(call, own, refusal);
  });
  branch.calls.unlessFailure(wentOn);
  if (isRepeat) requireNextCall(branch, call, own, problem);
  branch.calls.checkAtEnd(async (failure) => {
    if (failure === undefined) return;
    // Such a failure has left effects.
    if (!isRefusal(failure)) {
      await wentOn();
      return;
    }
    // A handler may also throw a constant because its fallback has refused.
    const isOwn = hasWaited() && isConstant(refusal.marker?.kind ?? '');
    if (isRepeat && failure === refusal.error && !isOwn && isLast() && !refusal.isInDoubt()) {
      const outcome = await sequel(REFUSED);
      if (outcome !== 'stored' && outcome.found === WENT_ON) throw new UsageError(problem);
    }
    await releaseMarker(call, own, refusal, { isFinal: isFinalRefusal(branch), closed });
  });
}

/**
 * If the handler succeeds or refuses without a call after the refused one, this blocks the next
 * call of other requests, and fails the request if one has taken effect.
 */
export function requireNextCall(
  branch: Branch,
  call: RowStore,
  refused: BarrierRow,
  problem: string,
): void {
  branch.calls.checkAtEnd(async () => {
    const last = Number(refused.barrierId);
    if (branch.barrierCount > last) return;
    for (let next = last + 1; next <= last + NEXT_CALLS_MAX; next += 1) {
      const outcome = await call.storeRefusal({
        ...refused,
        barrierId: String(next).padStart(2, '0'),
      });
      if (outcome === 'stored') return;
      const isBlocked =
        outcome.found !== refused.op && originOf(String(outcome.found)) !== undefined;
      if (outcome.found !== REFUSED && !isBlocked) throw new UsageError(problem);
    }
  });
}
