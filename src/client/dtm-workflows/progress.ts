// The recorded steps of a dtm-style workflow: their encoding, and their index for replay. Pure.
//
// Source: docs/internals/protocol.md §10.5. Steps are indexed by `<branch_id>-<op>`. A failed step's bytes
// are its reason: the HTTP body, the gRPC error as Go prints it, or a local step's message.

import type { WorkflowProgress } from '../coordinator/coordinator.ts';
import { FailureError, messageOf, ServiceFailure, UsageError } from '../core/errors.ts';
import { isUint8Array } from '../core/realms.ts';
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

/** Bytes, a string, or nothing. Encode other values yourself. */
export type StepValue = Uint8Array | string | undefined;

export function stepBytes(value: StepValue): Uint8Array {
  if (value === undefined) return new Uint8Array();
  if (typeof value === 'string') return Buffer.from(value);
  if (isUint8Array(value)) return value;
  throw new UsageError(
    `data and results of a workflow are text or bytes, not ${typeof value}: use JSON.stringify`,
  );
}

/** The prefix of the record of a step that has succeeded with a result that cannot be recorded. */
const UNRECORDED_PREFIX = Buffer.from('\0assent: unrecorded\0');
/**
 * At three bytes per character, a substitute result fits in the 768 bytes that the coordinator
 * records even for a workflow at its size limit.
 */
const CAUSE_CHARS_MAX = 200;

/** Never throws: without a recorded result, each resumed run would repeat the step's effect. */
export function recordOf(value: StepValue): Uint8Array {
  try {
    return stepBytes(value);
  } catch (error) {
    return unrecorded(error);
  }
}

function unrecorded(cause: unknown): Uint8Array {
  return Buffer.concat([UNRECORDED_PREFIX, Buffer.from(shortMessageOf(cause))]);
}

function shortMessageOf(cause: unknown): string {
  return messageOf(cause).slice(0, CAUSE_CHARS_MAX);
}

export function substituteFor({ kind }: StepResult, cause: unknown): StepResult {
  if (kind === 'succeed') return { kind, data: unrecorded(cause) };
  const reason = `the step has failed, and its reason cannot be recorded: ${shortMessageOf(cause)}`;
  return { kind, error: new FailureError(reason) };
}

export function failureBytes(error: FailureError): Uint8Array {
  return error instanceof ServiceFailure ? error.recorded : Buffer.from(error.message);
}

/** Undefined if the data is the step's own result. */
export function whyUnrecorded(data: Uint8Array): string | undefined {
  if (!UNRECORDED_PREFIX.equals(data.subarray(0, UNRECORDED_PREFIX.length))) return undefined;
  return Buffer.from(data.subarray(UNRECORDED_PREFIX.length)).toString();
}
