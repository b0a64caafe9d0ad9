// Replaces the end of an attempt that the cluster has rejected with one that it can record. Pure.

import type { InvalidRequestError } from '../../core/errors.ts';
import { shortenedResult } from '../steps/results.ts';
import type { AttemptEnd } from './attempt.ts';

/** The longest backoff that the protocol allows. */
const MANUAL_RETRY_DELAY_MS = 3_650 * 86_400_000;

export function substituteFor(
  end: AttemptEnd,
  { message }: InvalidRequestError,
): readonly AttemptEnd[] {
  if (end.type !== 'result') return [];
  // If no shorter result is left, record an attempt that only an operator retries.
  return [
    shortenedResult(end, message) ?? {
      type: 'attempt',
      name: end.name,
      op: 'action',
      outcome: 'unknown',
      error_kind: 'other',
      detail: `has ended, but that cannot be recorded, and a retry repeats it: ${message}`,
      duration_ms: 0,
      retry_in_ms: MANUAL_RETRY_DELAY_MS,
    },
  ];
}
