// Mutants by which a provider without a barrier would keep or repeat a payment.

import type { Mutant } from './types.ts';

const mutant = (
  name: string,
  what: string,
  knownSeed: number,
  ...edits: Mutant['edits']
): Mutant => ({
  name,
  level: 'payments',
  what,
  knownSeed,
  edits,
});

export const PAYMENT_MUTANTS: readonly Mutant[] = [
  mutant('refundOvertakesCharge', 'a compensation does not wait for the outcome of its action', 1, {
    file: 'engine/patterns/keyed-steps.ts',
    replace: 'return isResolving(transaction, action) ? action : row;',
    by: 'return action < 0 ? action : row;',
  }),
  mutant('refundsDeclinedCharge', 'a refused action is compensated', 1, {
    file: 'engine/patterns/keyed-steps.ts',
    replace: '!mayHaveEffect(keyedStateOf(action))',
    by: "keyedStateOf(action).kind === 'never_sent'",
  }),
  mutant('trustsFormerLeadersSilence', "a leader takes its predecessor's call for unsent", 3, {
    file: 'engine/execution/keys.ts',
    replace: 'asAnnounced(key, timeMs, term)',
    by: '{ ...key, sinceMs: timeMs, term, sender: term + 1 }',
  }),
  mutant('repeatsExpiredKey', 'an unknown outcome is repeated after the lifetime of its key', 2, {
    file: 'engine/scheduler/keyed-calls.ts',
    replace: 'keyMayHaveExpired(key, at, isAnnouncedIn(key, at.term))',
    by: 'at.nowMs < 0',
  }),
  mutant(
    'believesEarlyLookup',
    'a lookup that finds nothing counts while the action is on its way',
    3,
    {
      file: 'engine/scheduler/keyed-calls.ts',
      replace: 'if (result.atMs >= settledMs) return result;',
      by: 'if (result.atMs >= 0) return result;',
    },
  ),
  mutant(
    'messageRepeatsExpiredKey',
    'a message is delivered again after the lifetime of its key',
    2,
    {
      file: 'engine/scheduler/keyed-calls.ts',
      replace: 'if (hasExpired || (',
      by: "if ((hasExpired && transaction.state.type !== 'msg') || (",
    },
  ),
  mutant(
    'workflowRefundOvertakesCharge',
    'the cluster refunds a call of a run before it knows its outcome',
    1,
    {
      file: 'engine/patterns/typed-workflows/pattern.ts',
      replace: 'return withActionsResolvedFirst(transaction, pending, actions);',
      by: 'return actions;',
    },
  ),
  mutant(
    'rollbackWaitsForProgram',
    'the cluster leaves the repeat of a call to a program that is down',
    1,
    {
      file: 'engine/patterns/typed-workflows/pattern.ts',
      replace: 'return withActionsResolvedFirst(transaction, pending, actions);',
      by: `const resolving = withActionsResolvedFirst(transaction, pending, actions);
  return resolving === actions ? actions : waiting(undefined, response);`,
    },
  ),
  mutant(
    'codeRefundOvertakesCharge',
    'a run compensates code before it knows its outcome',
    2,
    {
      file: 'server/dtm/http/typed-workflows/workflow-view.ts',
      replace: 'const called = rowToCall(transaction, row);',
      by: 'const called = row;',
    },
    {
      file: 'engine/execution/typed-workflows/keyed.ts',
      replace: '[rowToCall(transaction, row)]',
      by: '[row]',
    },
  ),
  mutant('trustsRunsLastAttempt', 'a refused connection counts for the earlier attempts too', 2, {
    file: 'engine/execution/typed-workflows/step-results.ts',
    replace: "keyStateOf(key).kind === 'issued'",
    by: 'event.isUnsent && key !== undefined',
  }),
  mutant('runTakesTimeoutForUnsent', 'a run reports a call that has timed out as not sent', 2, {
    file: 'client/typed-workflows/worker/attempt.ts',
    replace: "resolve({ kind: 'unknown', detail, errorKind: 'timeout' });",
    by: "resolve({ kind: 'unknown', detail, delivery: 'unsent' });",
  }),
  mutant(
    'runRepeatsExpiredKey',
    'a run repeats a call after the lifetime of its key',
    2,
    {
      file: 'engine/execution/typed-workflows/keyed.ts',
      replace: 'keyMayHaveExpired(key, moment, isFirstCall) ||',
      by: '',
    },
    {
      file: 'client/typed-workflows/worker/attempt.ts',
      replace: 'waitedMs >= key.expires_in_ms',
      by: 'waitedMs < 0',
    },
  ),
  mutant('runRenewsKey', 'the lifetime of a key starts again with each run', 120, {
    file: 'engine/execution/typed-workflows/checkpoint.ts',
    replace: 'draft.change(row, asPossiblySent(progress));',
    by: 'draft.change(row, asPossiblySent({ ...progress, key: { ...progress.key, sinceMs: at.timeMs } }));',
  }),
  mutant(
    'refundsDeclinedCardOnSuccess',
    'a workflow that succeeds refunds the card that was declined',
    1,
    {
      file: 'engine/execution/typed-workflows/draft.ts',
      replace: "step?.status === 'failed' && step.key === undefined",
      by: "step?.status === 'failed'",
    },
  ),
  mutant('runDropsChargeId', 'a run does not record the response that the refund needs', 1, {
    file: 'client/typed-workflows/worker/tasks.ts',
    replace: 'schema !== undefined || isInput',
    by: 'schema !== undefined',
  }),
];
