// Why a typed workflow has failed, as structured fields. They are derived from the stored
// reason, so that no SDK has to parse it (docs/workflow-protocol.md). Pure.

import { parseRollbackReason } from '../../../../engine/descriptions/index.ts';
import type { Effect } from '../../../../engine/transaction/index.ts';

interface StoredFailure {
  readonly reason: string;
  readonly forced?: true | undefined;
  /** The steps that a commit point made final, and that were therefore not compensated. */
  readonly committed?: readonly string[] | undefined;
  /** The number of the workflow's run, from 1. Continue-as-new starts the next. */
  readonly generation?: number | undefined;
  /** Absent if there are none, and in the reports of children that ended before cluster version 14. */
  readonly effects?: readonly Effect[] | undefined;
}

export interface FailureView {
  readonly kind: string;
  readonly step: string | undefined;
  readonly reason: string;
  /** `none`: everything was rolled back. `unknown`: some of its effects may remain. */
  readonly outcome: 'none' | 'unknown';
  readonly effects?: readonly Effect[];
}

const STEP = /^step ([\w.:-]+) /;

export function failureView(stored: StoredFailure): FailureView {
  const { forced, committed = [], generation = 1, effects = [] } = stored;
  const { kind, reason } = parseRollbackReason(stored.reason);
  return {
    kind: forced === true ? 'stopped' : kind,
    step: kind === 'refused' || kind === 'exhausted' ? STEP.exec(reason)?.[1] : undefined,
    reason,
    outcome: forced === true || committed.length > 0 || generation > 1 ? 'unknown' : 'none',
    ...(effects.length > 0 && { outcome: 'unknown', effects }),
  };
}

/**
 * Adds the view to `data`, the JSON that a failed child workflow has reported to its parent
 * (engine/execution/typed-workflows/child-reports.ts).
 */
export function withFailureView(data: string): string {
  const report = JSON.parse(data) as StoredFailure;
  return JSON.stringify({ ...report, effects: undefined, failure: failureView(report) });
}
