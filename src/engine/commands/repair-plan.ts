// The plan of a repair: its effect on a transaction, and a description for the operator. A dry run
// shows the same plan that the admin command executes, so the two cannot diverge.

import type { ReadableState } from '../state/index.ts';
import { type Registration, type Transaction, truncateText } from '../transaction/index.ts';
import type { AdminRefusal } from './admin.ts';

export interface NamedRow {
  readonly branchId: string;
  readonly op: string;
}

export interface Correction extends NamedRow {
  readonly url?: string | undefined;
  readonly payloadBase64?: string | undefined;
  /** The payload is replaced although a call with the old one may have taken effect. */
  readonly force?: boolean | undefined;
}

export interface Resolution extends NamedRow {
  /** The JSON that the service would have returned, if other calls take values from it. */
  readonly response?: string | undefined;
  /**
   * Only a keyed call, or a step of a durable workflow, can have an outcome other than `succeeded`.
   */
  readonly outcome?: 'succeeded' | 'refused' | 'not-done' | undefined;
  /** The receiving node adds credentials or a signature to calls. */
  readonly hasCallSecrets?: boolean | undefined;
}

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

export interface LostBranch {
  readonly branchId: string;
  readonly registration: Registration;
  readonly payloadBase64?: string | undefined;
}

export type JobAction = 'retry' | 'abort' | 'force-stop' | 'release';

export type RepairRequest =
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
  readonly aheadMs?: number | undefined;
  /** How far `timeMs` is behind the wall clocks. Only the leader knows. */
  readonly behindMs?: number | undefined;
  readonly clusterVersion?: number | undefined;
}

export interface PlannedRepair {
  readonly kind: 'planned';
  /** The stored transaction itself, if it is already as requested. */
  readonly after: Transaction;
  readonly summary: string;
  readonly warnings?: readonly string[];
  /** The ids of the branches that are compensated. */
  readonly compensated?: readonly string[];
  readonly notUndone?: readonly string[];
  /** The row, if the repair concerns only one. */
  readonly row?: number;
  /** Later calls take inputs from the response that the repair records. */
  readonly shapesCalls?: boolean;
  /** Further fields of the request that the plan's hash covers. */
  readonly hashedFields?: readonly unknown[];
}

export interface RefusedRepair {
  readonly kind: 'refused';
  readonly code: AdminRefusal;
  readonly message: string;
}

export type Plan = PlannedRepair | RefusedRepair;

const NAMED_BRANCHES_MAX = 10;
/** Forty client-chosen ids must fit into an admin response, where JSON can grow them sixfold. */
const NAMED_ID_BYTES_MAX = 100;

export function impossible(message: string): RefusedRepair {
  return { kind: 'refused', code: 'NOT_POSSIBLE', message };
}

export function refuseAsEnded({ state }: Transaction): RefusedRepair {
  return impossible(`the transaction has ended with the status ${state.status}, which is final`);
}

export function unchanged(after: Transaction, because: string): PlannedRepair {
  return { kind: 'planned', after, summary: `Nothing changes, because ${because}.` };
}

/** The branch ids that an operator is shown, limited in number and length. */
export function namedBranches(branchIds: readonly string[]): readonly string[] {
  return branchIds.slice(0, NAMED_BRANCHES_MAX).map((id) => truncateText(id, NAMED_ID_BYTES_MAX));
}

/** Such as "2 branches (01, 02)". */
export function branchesText(branchIds: readonly string[]): string {
  const { length } = branchIds;
  if (length === 0) return 'no branch';
  const named = namedBranches(branchIds).join(', ');
  if (length === 1) return `branch ${named}`;
  return `${length} branches (${named}${length > NAMED_BRANCHES_MAX ? ' and more' : ''})`;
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
