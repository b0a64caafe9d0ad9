// What an operator must do about a kind of error (docs/reference/api.md).

/** Whether no retry helps against this error, so that an operator must record the call's outcome. */
export function needsResolution(errorKind: string | undefined): boolean {
  return errorKind === 'outcome_unknown' || errorKind === 'refund_rejected';
}
