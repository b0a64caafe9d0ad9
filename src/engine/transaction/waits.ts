// Why a transaction, or one of its calls, waits for something other than a time.

/** The time of a wait that no clock ends. The wait's reason is a field beside that time. */
export const NEVER_MS = Number.POSITIVE_INFINITY;

/**
 * Why a call is not sent again until an operator acts. `receipt`: its service has reported a success
 * without a receipt. `resolution`: its outcome is unknown, and a repeat could take effect twice.
 */
export type CallWait = 'receipt' | 'resolution';

/**
 * Why a whole transaction is parked. Only a `fault`, which is an internal error, ends by itself.
 * `uncommittedRestore` is a restore that has kept a change which may never have been committed.
 */
export type ParkingCause =
  | 'fault'
  | 'retryLimit'
  | 'refusedStart'
  | 'restore'
  | 'uncommittedRestore';

/**
 * `turn`: its concurrency key, or its turn in a schedule. `event`: a signal, a child or its parent.
 * `pause`: the end of a pause rule. Every other reason needs an operator's repair.
 */
export type WaitReason = 'event' | 'turn' | 'pause' | CallWait | Exclude<ParkingCause, 'fault'>;

/** The position in this list is stored, so append new reasons. */
export const WAIT_REASONS = [
  'event',
  'turn',
  'receipt',
  'resolution',
  'retryLimit',
  'refusedStart',
  'restore',
  'uncommittedRestore',
  'pause',
] as const satisfies readonly WaitReason[];

export function needsOperator(reason: WaitReason | undefined): boolean {
  return reason !== undefined && reason !== 'event' && reason !== 'turn' && reason !== 'pause';
}

/** Whether the whole transaction is parked until an operator acts. */
export function awaitsOperator({
  parked,
}: {
  readonly parked: { readonly cause: ParkingCause } | undefined;
}): boolean {
  return parked !== undefined && parked.cause !== 'fault';
}

/** A time as people and clients are told it. Undefined: none is planned. */
export function plannedTime(timeMs: number | undefined): number | undefined {
  return timeMs === NEVER_MS ? undefined : timeMs;
}

/**
 * The reasons for which a restored transaction is parked. A record from below cluster version 20 has
 * no cause, so the decoder knows a hold by these texts.
 */
export const HOLD_TEXTS = {
  restore: 'it comes from restored data, and waits for its release',
  uncommittedRestore:
    'it comes from restored data, and waits for its release; its last change may not have been committed',
} as const satisfies Partial<Record<ParkingCause, string>>;

export const REFUSED_START_TEXT = 'its start was refused';
