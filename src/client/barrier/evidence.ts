// What a barrier and the cluster tell each other, so that a lost record is not taken for a call that
// never came (docs/internals/protocol.md §10.7). Pure.

/** The response header that lists the barrier calls which are on record. */
export const RECEIPT_HEADER = 'assent-barrier';
export const EMPTY_RECEIPT = 'none';
const RECEIPT_IDS_MAX = 16;

export interface BarrierHints {
  /** The barrier calls that the action, or an earlier attempt of this call, has recorded. */
  readonly ids: readonly string[];
  /** How old a record may be that `ids` lacks. */
  readonly ageSeconds: number;
  /** No compensation will block a delayed attempt, so a refusal must. */
  readonly isPivot: boolean;
  /** The cluster retries this action of a saga after a refusal. */
  readonly isRetried: boolean;
  /** The record of the action may be that of an earlier workflow with this gid. */
  readonly isReused: boolean;
  /** This call is a cleanup, and its workflow's rollback has left nothing. */
  readonly isAllUndone: boolean;
  /** Of a check-back: the database that has run the local transaction. Empty if it is not stated. */
  readonly databaseId: string;
}

export const NO_HINTS: BarrierHints = {
  ids: [],
  ageSeconds: 0,
  isPivot: false,
  isRetried: false,
  isReused: false,
  isAllUndone: false,
  databaseId: '',
};

export function hintsFrom(value: (name: string) => string | undefined): BarrierHints {
  return {
    ids: value('barrier_ids')?.split('.') ?? [],
    ageSeconds: Number(value('barrier_age')) || 0,
    isPivot: value('barrier_pivot') === '1',
    isRetried: value('barrier_retried') === '1',
    isReused: value('barrier_reused') === '1',
    isAllUndone: value('cleanup_outcome') === 'none',
    databaseId: value('barrier_db') ?? '',
  };
}

export function receiptOf(barrierIds: readonly string[]): string {
  const listed = barrierIds.filter(({ length }) => length === 2).sort();
  return listed.slice(0, RECEIPT_IDS_MAX).join('.') || EMPTY_RECEIPT;
}

/** As the cluster reads the header. */
export function isReceipt(value: string | undefined): boolean {
  return /^(?:none|\d\d(?:\.\d\d){0,15})$/.test(value ?? '');
}
