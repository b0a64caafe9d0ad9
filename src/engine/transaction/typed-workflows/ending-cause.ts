/**
 * Everything that can end a typed workflow before its function has returned. The names are stored.
 * patterns/typed-workflows/ending-rule.ts has the rule for each, and the tests are generated from this list.
 */
export const ENDING_CAUSES = [
  // The function has failed, which includes an uncaught refusal and the failure of a child.
  'failure',
  // The program's plain cancellation, and an operator's plain abort.
  'cancel',
  'abort',
  // Either of those two, when it has reached a descendant.
  'parentCancel',
  'parentAbort',
  'forceStop',
  // The all-or-nothing cancellation of a program, a schedule or an operator.
  'tryCancel',
  'timeout',
  // A step that is not optional has used up its attempts.
  'exhausted',
  // The parent is rolling back, and nobody has cancelled or aborted it.
  'parentRollback',
] as const;

export type EndingCause = (typeof ENDING_CAUSES)[number];
