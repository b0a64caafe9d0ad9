// The recorded progress of a workflow. Pure.
//
// Source: docs/protocol.md §10.5. Steps are indexed by `<branch_id>-<op>`. A failed step's bytes
// are its reason: the HTTP body, the gRPC error as Go prints it, or a local step's message.

import type { WorkflowProgress } from '../coordinator/coordinator.ts';
import { type FailureError, ServiceFailure } from '../errors.ts';
import { parseIdentity, type StepIdentity } from './step-identity.ts';

export type StepOp = 'action' | 'commit' | 'rollback' | 'business';

export type StepResult =
  | { readonly kind: 'succeed'; readonly data: Uint8Array }
  | { readonly kind: 'failed'; readonly error: FailureError };

/** The suffix of the branch id in the row that marks a branch as in doubt. */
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

export class Progress {
  readonly #steps = new Map<string, StepResult>();
  /** The branches whose step has started, with its identity if the client recorded one. */
  readonly started = new Map<string, StepIdentity | undefined>();
  /** The ops of the second phase, if it has started. */
  readonly phases = new Set<string>();

  /** The branches that were refused on a retry, so that an earlier attempt may still arrive. */
  readonly doubted = new Set<string>();

  constructor(progresses: readonly WorkflowProgress[]) {
    const ids = new Set(progresses.map(({ branchId }) => branchId));
    // The in-doubt row is written before the refusal, so after a crash between them a retry may
    // have succeeded.
    for (const { branchId, status } of progresses)
      if (status === 'failed' && ids.has(branchId + IN_DOUBT_SUFFIX)) this.doubted.add(branchId);
    for (const { branchId, op, status, data } of progresses) {
      if (branchId.endsWith(IN_DOUBT_SUFFIX)) continue;
      if (op === 'business') this.started.set(branchId, parseIdentity(data));
      else if (op === 'action') this.started.set(branchId, this.started.get(branchId));
      // A branch that is in doubt is rolled back in either phase.
      else if (!this.doubted.has(branchId)) this.phases.add(op);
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
