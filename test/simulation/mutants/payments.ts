// Mutants by which a provider without a barrier would keep or repeat a payment.

import type { Mutant } from './types.ts';

const mutant = (
  name: string,
  what: string,
  knownSeed: number,
  edit: Mutant['edits'][number],
): Mutant => ({
  name,
  level: 'payments',
  what,
  knownSeed,
  edits: [edit],
});

export const PAYMENT_MUTANTS: readonly Mutant[] = [
  mutant('refundOvertakesCharge', 'a compensation does not wait for the outcome of its action', 1, {
    file: 'engine/patterns/keyed-steps.ts',
    replace: 'return isResolving(transaction, action) ? action : row;',
    by: 'return action < 0 ? action : row;',
  }),
  mutant('refundsDeclinedCharge', 'a refused action is compensated', 1, {
    file: 'engine/patterns/keyed-steps.ts',
    replace: "action.status === 'failed' ||",
    by: '',
  }),
  mutant('trustsFormerLeadersSilence', "a leader takes its predecessor's call for unsent", 1, {
    file: 'engine/machine/keys.ts',
    replace: '{ ...key, sinceMs: timeMs, sender: term }',
    by: '{ ...key, sinceMs: timeMs, sender: term + 1 }',
  }),
  mutant('repeatsExpiredKey', 'an unknown outcome is repeated after the lifetime of its key', 2, {
    file: 'engine/scheduler/keyed-calls.ts',
    replace: 'Math.max(at.nowMs, wallMs) >= keyExpiresMs(key)',
    by: 'keyExpiresMs(key) < 0',
  }),
  mutant(
    'believesEarlyLookup',
    'a lookup that finds nothing counts while the action is on its way',
    1,
    {
      file: 'engine/scheduler/keyed-calls.ts',
      replace: 'if (result.atMs >= settledMs) return result;',
      by: 'if (result.atMs >= 0) return result;',
    },
  ),
];
