// What a barrier call records and checks when its handler ends, so that the repeats of a request
// end as it did (sequence.ts).

import type { Branch } from '../branches/branch.ts';
import { isRefusal, OngoingError, UsageError } from '../core/errors.ts';
import type { RowStore } from './markers.ts';
import { checkNoDuplicate, type Refusal, releaseMarker, warnOnce } from './pending.ts';
import {
  type BarrierRow,
  checkStored,
  isFinalRefusal,
  nameOf,
  noteOf,
  originOf,
  REFUSED,
  WENT_ON,
} from './rules.ts';
import type { Awaitable } from './steps.ts';

/** Each repeat stores one more refusal, and reads the earlier ones. This bounds what it costs. */
const NEXT_CALLS_MAX = 3;
const STAYS_REFUSED =
  'a barrier call stays refused, because its handler keeps ending with another error, and may have paid in another way. To wait for a top-up, rethrow the FailureError, because the cluster retries this call. See "Release a pending refusal" in docs/reference/barriers.md';

const undoneOf = (action: BarrierRow): BarrierRow => noteOf(action, 'undone', 'undone');

interface RefusedCall {
  readonly own: BarrierRow;
  readonly refusal: Refusal;
  /** Whether an earlier request has stored the refusal. */
  readonly isRepeat: boolean;
  /** Stores the request's refusals that are not stored yet. */
  readonly store: () => Promise<void> | undefined;
}

/**
 * If the handler refuses after a pivot's barrier call, no row records that. So store the refusal
 * under the next barrier id, which blocks the next call of a delayed attempt.
 */
export function watchPivot(branch: Branch, call: RowStore, own: BarrierRow): void {
  const next = Number(own.barrierId) + 1;
  branch.calls.checkAtEnd(async (failure) => {
    if (failure === undefined || branch.barrierCount >= next) return;
    checkStored(await call.storeRefusal({ ...own, barrierId: String(next).padStart(2, '0') }));
  });
}

/**
 * Records how the handler goes on after a refusal, because a fallback to a provider leaves no
 * barrier row. The first request to record this wins, and its reason is returned.
 */
async function decideSequel(call: RowStore, own: BarrierRow, reason: string): Promise<unknown> {
  const outcome = await call.storeRefusal(noteOf(own, 'on', reason));
  return outcome === 'stored' ? reason : outcome.found;
}

/** Records how a handler goes on after a refusal, and holds its repeats to that. */
export function watchFallback(branch: Branch, call: RowStore, refused: RefusedCall): void {
  const { own, refusal, isRepeat, store } = refused;
  const isFinal = isFinalRefusal(branch);
  const isLast = (): boolean => branch.barrierCount <= Number(own.barrierId);
  const declaration = noteOf(own, 'fallback', 'declared');
  const problem = `${nameOf(own)} was refused in an earlier request, which then took a fallback. Every retry must take that fallback too: catch FailureError itself, and not a subclass`;
  let isDeclared = false;
  let closed: BarrierRow | undefined;
  branch.recordFallback = async () => {
    await store();
    await call.storeRefusal(declaration);
    // The cluster may already have another request's refusal.
    if ((await decideSequel(call, own, WENT_ON)) === REFUSED && isFinal) throw refusal.error;
    if (isFinal && (await call.read(undoneOf(own))) !== undefined)
      throw new Error(`${nameOf(own)} was compensated, so its fallback must not begin`);
    isDeclared = true;
  };
  // First, because the other checks store refusals that would block a duplicate's next call.
  branch.calls.checkAtEnd(async (failure) => {
    if (failure === undefined && isLast()) {
      await store();
      await decideSequel(call, own, WENT_ON);
    } else if (isDeclared && isRefusal(failure))
      closed = await checkNoDuplicate(call, own, refusal);
  });
  if (isRepeat) requireNextCall(branch, call, own, problem);
  branch.calls.checkAtEnd(async (failure) => {
    if (!isRefusal(failure)) return;
    const mayMissFallback = isRepeat && !isDeclared && isLast();
    if (mayMissFallback && (await decideSequel(call, own, REFUSED)) === WENT_ON) {
      // Any other refusal may be that of an undeclared fallback.
      if (failure === refusal.error || (await call.read(declaration)) !== undefined)
        throw new UsageError(problem);
    }
    await releaseMarker(call, own, refusal, { isFinal, closed });
  });
  // The marker stays after an error, because an undeclared fallback may have paid.
  branch.calls.checkAfterError((error) => {
    if (!refusal.isJoined || isFinal || isRepeat || isDeclared) return;
    warnOnce(STAYS_REFUSED);
    // Only an operator can release the call, so report an error. ONGOING would show only as a
    // warning.
    if (error instanceof OngoingError) throw new Error(`${STAYS_REFUSED}: ${error.message}`);
  });
}

/** Called by a compensation whose action was refused, so that no fallback begins after it. */
export function blockFallback(call: RowStore, action: BarrierRow): Awaitable<unknown> {
  return call.storeRefusal(undoneOf(action));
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
