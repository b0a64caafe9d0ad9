// The test kit's simulated HTTP messages between the application, the cluster and the services.

import type { Activity } from './work.ts';

export const CLUSTER_URL = 'http://assent.test';

/** The code of the application that has sent a request, or has begun a step. */
export interface Sender {
  /** The dependencies of the sender's client, which identify its process. */
  readonly deps: object;
  /** The handler, step or test function that was running (work.ts). */
  readonly activity: Activity | undefined;
  /** Whether the sender has crashed since. */
  readonly hasCrashed: () => boolean;
}

/**
 * The branch that a call belongs to. It is carried separately, because a call with an idempotency
 * key omits it from the query string.
 */
export interface BranchRef {
  readonly gid: string;
  readonly transactionType: string;
  readonly branchId: string;
  readonly op: string;
}

export interface SentRequest {
  readonly from: 'cluster' | 'program';
  readonly sender?: Sender;
  readonly branch?: BranchRef | undefined;
  /**
   * The fault that the test kit injects into this call to a fake provider, such as for payments.
   */
  readonly fault?: 'slow' | 'decline' | undefined;
  readonly method: string;
  readonly url: URL;
  readonly headers: readonly [string, string][];
  readonly body: Buffer | undefined;
}

export interface ReceivedResponse {
  readonly status: number;
  /** The headers, by lowercase name. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
  /** What made the handler respond with 500. */
  readonly thrown?: Error;
}

export function textResponse(status: number, text: string): ReceivedResponse {
  return { status, headers: {}, body: Buffer.from(text) };
}

export function jsonResponse(status: number, value: unknown): ReceivedResponse {
  const headers = { 'content-type': 'application/json' };
  return { status, headers, body: Buffer.from(JSON.stringify(value)) };
}

export function branchRefOf({ url, branch }: SentRequest): BranchRef {
  const query = (name: string): string | undefined => url.searchParams.get(name) ?? undefined;
  return {
    gid: branch?.gid ?? query('gid') ?? '',
    transactionType: branch?.transactionType ?? query('trans_type') ?? '',
    branchId: branch?.branchId ?? query('branch_id') ?? '',
    op: branch?.op ?? query('op') ?? '',
  };
}

export function connectionReset(): Error {
  return Object.assign(new Error('read ECONNRESET'), { code: 'ECONNRESET' });
}

export function connectionRefused(why: string): Error {
  return Object.assign(new Error(`ECONNREFUSED: ${why}`), { code: 'ECONNREFUSED' });
}
