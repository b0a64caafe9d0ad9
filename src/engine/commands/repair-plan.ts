// The plan of a repair (an operator's change to one transaction): its effect, and a description for
// the operator. A dry run shows the same plan that the admin command executes, so the two cannot
// diverge.

import type { ReadableState } from '../state/index.ts';
import {
  type Registration,
  restartedAs,
  type Transaction,
  type TransactionStatus,
  truncateText,
} from '../transaction/index.ts';
import type { AdminRejection } from './admin.ts';

/** Identifies a branch row (docs/reference/glossary.md). */
export interface BranchRowRef {
  readonly branchId: string;
  readonly op: string;
}

/** An operator's edit of a call's URL or payload. */
export interface Correction extends BranchRowRef {
  readonly url?: string | undefined;
  readonly payloadBase64?: string | undefined;
  /** The payload is replaced although a call with the old one may have taken effect. */
  readonly force?: boolean | undefined;
}

/** An operator's record of a call's outcome, in place of making the call. */
export interface Resolution extends BranchRowRef {
  /** The JSON that the service would have returned, if other calls take values from it. */
  readonly response?: string | undefined;
  /**
   * An outcome other than `succeeded` needs a call with an idempotency key, or a step of a typed
   * workflow.
   */
  readonly outcome?: 'succeeded' | 'refused' | 'not-done' | undefined;
  /**
   * The node that received the request is configured to add credentials or a signature to calls.
   */
  readonly hasCallSecrets?: boolean | undefined;
}

/** An operator's edit of the headers of a transaction or a step. */
export interface HeaderCorrection {
  /** Absent: the headers of the transaction. */
  readonly branchId?: string | undefined;
  /** In a workflow, only this call of the step. */
  readonly op?: string | undefined;
  /** Null removes a header. Names match in any case. */
  readonly headers: Readonly<Record<string, string | null>>;
  /** The correction is made although it may repeat a call, or give a secret to other services. */
  readonly force?: boolean | undefined;
}

/** A branch whose registration was lost by a restore from a backup. */
export interface LostBranch {
  readonly branchId: string;
  readonly registration: Registration;
  readonly payloadBase64?: string | undefined;
}

/** The repairs that a bulk job can apply. `release` lets a restored transaction continue. */
export type JobAction = 'retry' | 'abort' | 'force-stop' | 'release' | 'restart';

export type RepairRequest = RepairAction & {
  /** Allows a repair of a child workflow that can roll back its ancestors. */
  readonly rollBackParent?: boolean | undefined;
  /** An abort lets a typed workflow run on if a pivot stands. */
  readonly allOrNothing?: boolean | undefined;
  /** An abort ends a typed workflow and its descendants without waiting for a stopping point. */
  readonly now?: boolean | undefined;
  /** A workflow is restarted although its cleanup has run. */
  readonly despiteCleanup?: boolean | undefined;
  /** A retry leaves the calls parked whose success had no receipt. */
  readonly skipsParkedCalls?: boolean;
};

type RepairAction =
  | { readonly action: JobAction | 'reverse' }
  | ({ readonly action: 'add-branch' } & LostBranch)
  | ({ readonly action: 'edit-branch' } & Correction)
  | ({ readonly action: 'edit-headers' } & HeaderCorrection)
  | ({ readonly action: 'resolve-branch' } & Resolution);

export interface RepairContext {
  readonly state: ReadableState;
  readonly timeMs: number;
  readonly by: string;
  readonly reason: string;
  readonly jobId?: string;
  /** How far `timeMs`, the log's timestamp, is ahead of wall-clock time. */
  readonly aheadOfWallMs?: number | undefined;
  /** How far `timeMs` is behind wall-clock time. Only the leader knows. */
  readonly behindMs?: number | undefined;
}

export interface PlannedRepair {
  readonly kind: 'planned';
  /** The transaction after the repair. It is the stored object itself if nothing changes. */
  readonly after: Transaction;
  /** The workflow that a restart creates. */
  readonly successor?: Transaction;
  readonly summary: string;
  /** A sentence on how the transaction goes on, unless the repair begins its rollback. */
  readonly sequel?: string;
  /** The status that is stored, if saving `after` changes it. */
  readonly statusAfter?: TransactionStatus;
  readonly warnings?: readonly string[];
  /** The ids of the branches that are compensated. */
  readonly compensated?: readonly string[];
  /** The ids of the branches that may have run, and will not be compensated. */
  readonly notUndone?: readonly string[];
  readonly family?: readonly FamilyMember[];
  /** The index of the branch row, if the repair concerns only one. */
  readonly row?: number;
  /** Later calls take inputs from the response that the repair records. */
  readonly shapesCalls?: boolean;
  /** Further request fields for the hash by which a repair is checked against its dry run. */
  readonly hashedFields?: readonly unknown[];
}

/** What a repair does to a relative of its workflow. `other` is a descendant of an ancestor. */
export interface FamilyMember {
  readonly gid: string;
  readonly relation: 'ancestor' | 'descendant' | 'other';
  readonly effect: 'rolled-back' | 'may-roll-back' | 'stopped' | 'succeeds' | 'continues';
}

export interface RejectedRepair {
  readonly kind: 'rejected';
  readonly code: AdminRejection;
  readonly message: string;
}

export type Plan = PlannedRepair | RejectedRepair;

const LISTED_BRANCHES_MAX = 10;
/**
 * Forty client-chosen ids must fit into an admin response, where JSON escapes can grow them
 * sixfold.
 */
const LISTED_ID_BYTES_MAX = 100;

export function impossible(message: string): RejectedRepair {
  return { kind: 'rejected', code: 'NOT_POSSIBLE', message };
}

export function rejectAsEnded(stored: Transaction): RejectedRepair {
  const successor = restartedAs(stored);
  return impossible(
    successor === undefined
      ? `the transaction has ended with the status ${stored.state.status}, which is final`
      : `the workflow has ended, and was restarted as ${successor}`,
  );
}

export function unchanged(after: Transaction, because: string): PlannedRepair {
  return { kind: 'planned', after, summary: `Nothing changes, because ${because}.` };
}

/** The branch ids that an operator is shown, limited in number and length. */
export function listedBranchIds(branchIds: readonly string[]): readonly string[] {
  return branchIds.slice(0, LISTED_BRANCHES_MAX).map((id) => truncateText(id, LISTED_ID_BYTES_MAX));
}

/** Such as "2 branches (01, 02)". */
export function branchesText(branchIds: readonly string[]): string {
  const { length } = branchIds;
  if (length === 0) return 'no branch';
  const named = listedBranchIds(branchIds).join(', ');
  if (length === 1) return `branch ${named}`;
  return `${length} branches (${named}${length > LISTED_BRANCHES_MAX ? ' and more' : ''})`;
}

/** Such as "aborted by ann: the order was withdrawn". */
export function attributionText(
  what: string,
  { by, reason }: Pick<RepairContext, 'by' | 'reason'>,
): string {
  return `${what} by ${by}${reason === '' ? '' : `: ${reason}`}`;
}

export function bytesOfBase64(base64: string): Uint8Array {
  const text = atob(base64);
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at += 1) bytes[at] = text.charCodeAt(at);
  return bytes;
}
