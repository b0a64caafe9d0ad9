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
  // A cluster below version 13 rejects only the timestamp, so try again without it.
  const { now_ms: nowMs, ...untimed } = end;
  if (nowMs !== undefined) return [{ ...untimed, isUntimed: true }];
  // Nodes before 0.15 accept no result at all once the workflow is over its size limits. Then
  // record an attempt that only an operator retries.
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
