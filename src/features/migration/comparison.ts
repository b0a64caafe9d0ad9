// Decides whether an imported transaction is the one that a record of dtm describes. The gid does
// not prove that: two stores can use the same one, and a copy of a store diverges from its
// original.

import {
  isFinal,
  type Payload,
  samePayload,
  type Transaction,
} from '../../engine/transaction/index.ts';

/**
 * The least tolerance when creation times are compared: SQL rounds times to seconds, and an import
 * caps them at the current time.
 */
export const CLOCK_SKEW_MS_MIN = 1_000;

const NO_BYTES = new Uint8Array();

/**
 * Names what differs, or returns undefined. `stored` may have progressed since its import.
 * `candidate` is what dtm's record would become if imported now, and `createMs` is when dtm created
 * it. `skewMs` is the most that any import has shifted a time, to fit it into cluster time
 * (docs/reference/glossary.md).
 */
export function differenceOf(
  stored: Transaction,
  candidate: Transaction,
  { createMs, skewMs }: { readonly createMs: number; readonly skewMs: number },
): string | undefined {
  if (stored.state.type !== candidate.state.type) return 'type';
  if (Math.abs(stored.state.createTimeMs - createMs) > skewMs) return 'time of creation';
  if (!hasSameBranches(stored, candidate)) return 'work';
  return canFollow(stored, candidate) ? undefined : 'outcome';
}

function payloadOf({ definition }: Transaction, row: number): Payload {
  return definition.payloads[definition.branches[row]?.payload ?? -1] ?? NO_BYTES;
}

/** Clients may have registered further branches, and an operator may have corrected one. */
function hasSameBranches(stored: Transaction, candidate: Transaction): boolean {
  const { type, customData } = candidate.definition;
  if (type === 'workflow' && customData !== '' && customData !== stored.definition.customData)
    return false;
  const wasEdited = stored.state.repairs?.some(({ action }) => action === 'edit-branch') === true;
  return candidate.definition.branches.every(({ branchId, op, url }, row) => {
    const storedBranch = stored.definition.branches[row];
    if (storedBranch?.branchId !== branchId || storedBranch.op !== op) return false;
    return (
      wasEdited ||
      (storedBranch.url === url && samePayload(payloadOf(stored, row), payloadOf(candidate, row)))
    );
  });
}

/**
 * Whether the stored state can follow from dtm's. Decisions and successes are final, so it must
 * have all of them.
 */
function canFollow({ state }: Transaction, { state: candidate }: Transaction): boolean {
  const lacksSuccess = candidate.branches.some(
    ({ status }, row) => status === 'succeed' && state.branches[row]?.status !== 'succeed',
  );
  if (lacksSuccess) return false;
  if (isFinal(candidate.status)) return state.status === candidate.status;
  if (candidate.status === 'prepared' || state.forced !== undefined) return true;
  if (state.status === 'prepared') return false;
  const goesForward = state.status === 'submitted' || state.status === 'succeed';
  return candidate.status === 'aborting' ? !goesForward : goesForward || candidate.type === 'saga';
}
