// The recorded steps of a dtm-style workflow, for replay. Pure.
//
// Source: docs/protocol.md §10.5. Steps are indexed by `<branch_id>-<op>`. A failed step's bytes
// are its reason: the HTTP body, the gRPC error as Go prints it, or a local step's message.

import type { WorkflowProgress } from '../coordinator/coordinator.ts';
import { type FailureError, ServiceFailure } from '../core/errors.ts';
import { parseIdentity, type StepIdentity } from './step-identity.ts';

/** A `business` record is not a call. It marks a branch as started, or as in doubt. */
export type StepOp = 'action' | 'commit' | 'rollback' | 'business';

export type StepResult =
  | { readonly kind: 'succeed'; readonly data: Uint8Array }
  | { readonly kind: 'failed'; readonly error: FailureError };

/** Appended to a branch's id in the extra record that marks it as in doubt (see `inDoubt`). */
export const IN_DOUBT_SUFFIX = '-doubted';

/** The prefix with which dtm's Go client records a gRPC failure. */
const GRPC_FAILURE = 'rpc error: code = Aborted desc = ';

export function recordedGrpcFailure(details: string): Uint8Array {
  return Buffer.from(GRPC_FAILURE + details);
}

function replayedFailure(data: Uint8Array): FailureError {
  const text = Buffer.from(data).toString();
  const reason = text.startsWith(GRPC_FAILURE) ? text.slice(GRPC_FAILURE.length) : text;
  return new ServiceFailure(reason, data);
}

/** The steps that earlier executions of a workflow have recorded, indexed for replay. */
export class Progress {
  readonly #steps = new Map<string, StepResult>();
  /** The branches whose step has started, with its identity if the client recorded one. */
  readonly started = new Map<string, StepIdentity | undefined>();
  /** The second-phase ops (`commit`, `rollback`) that have been recorded so far. */
  readonly phases = new Set<string>();

  /** The branches in doubt: a retry failed, but an earlier attempt may still reach the service. */
  readonly inDoubt = new Set<string>();

  constructor(progresses: readonly WorkflowProgress[]) {
    const ids = new Set(progresses.map(({ branchId }) => branchId));
    // The in-doubt marker counts only if the failure is recorded too. The marker is written first,
    // so after a crash between the two writes a later retry may have succeeded.
    for (const { branchId, status } of progresses)
      if (status === 'failed' && ids.has(branchId + IN_DOUBT_SUFFIX)) this.inDoubt.add(branchId);
    for (const { branchId, op, status, data } of progresses) {
      if (branchId.endsWith(IN_DOUBT_SUFFIX)) continue;
      if (op === 'business') this.started.set(branchId, parseIdentity(data));
      else if (op === 'action') this.started.set(branchId, this.started.get(branchId));
      // A branch in doubt is rolled back even on commit, so its ops do not show the phase.
      else if (!this.inDoubt.has(branchId)) this.phases.add(op);
      const failed = status === 'failed';
      this.#steps.set(
        `${branchId}-${op}`,
        failed ? { kind: 'failed', error: replayedFailure(data) } : { kind: 'succeed', data },
      );
    }
  }

  hasStarted(branchId: string): boolean {
    return this.started.has(branchId);
  }

  get(branchId: string, op: StepOp): StepResult | undefined {
    return this.#steps.get(`${branchId}-${op}`);
  }
}

export function resultData(result: StepResult): Uint8Array {
  if (result.kind === 'failed') throw result.error;
  return result.data;
}
