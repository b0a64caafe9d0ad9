// Why a durable workflow has failed, derived from what is stored so that no SDK parses a reason
// (docs/workflow-protocol.md). Pure.

interface StoredFailure {
  readonly reason: string;
  readonly forced?: true | undefined;
  readonly committed?: readonly string[] | undefined;
  readonly generation?: number | undefined;
}

export interface FailureView {
  readonly kind: string;
  readonly step: string | undefined;
  readonly reason: string;
  readonly outcome: 'none' | 'unknown';
}

const KIND_PREFIX = /^(failed|refused|exhausted|cancelled)(?:: |$)/;
const STEP = /^step ([\w.:-]+) /;

export function failureView(stored: StoredFailure): FailureView {
  const { forced, committed = [], generation = 1 } = stored;
  const [prefix = '', explicitKind] = KIND_PREFIX.exec(stored.reason) ?? [];
  const reason = stored.reason.slice(prefix.length);
  const defaultKind = reason.startsWith('Timeout after') ? 'timeout' : 'cancelled';
  return {
    kind: forced === true ? 'stopped' : (explicitKind ?? defaultKind),
    step:
      explicitKind === 'refused' || explicitKind === 'exhausted'
        ? STEP.exec(reason)?.[1]
        : undefined,
    reason,
    outcome: forced === true || committed.length > 0 || generation > 1 ? 'unknown' : 'none',
  };
}

/** `data`: the report of a failed child (engine/execution/durable/child-reports.ts). */
export function withFailureView(data: string): string {
  const report = JSON.parse(data) as StoredFailure;
  return JSON.stringify({ ...report, failure: failureView(report) });
}
