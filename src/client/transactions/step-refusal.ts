// Finds the refusal (a service's 409 or FAILURE response) that made a saga roll back. Pure.

import type { TransactionRecord } from './transaction-record.ts';

/** A service's business failure (409 or FAILURE) that made a saga roll back. */
export interface StepRefusal {
  /**
   * The step's name, if any. Like `branchId` and `status`, it is set only if the client uses HTTP.
   */
  readonly step: string | undefined;
  readonly branchId: string | undefined;
  readonly url: string;
  /** Undefined for a gRPC service, and with a dtm server. */
  readonly status: number | undefined;
  /** The first KiB of the response. Empty without the permission to read payloads. */
  readonly body: string;
}

/** The form of a rollback reason (docs/internals/protocol.md §5.12). */
const REASON =
  /^(?:current status '\w+', cannot \w+\. (?:effects remain\. )?)?url:(\S*) return failed: ?(.*?)(?: FAILURE)?$/s;

/**
 * Returns undefined if no service has refused. Without a record, it reads the rollback reason in
 * `message`.
 */
export function refusalOf(
  record: TransactionRecord | undefined,
  message = '',
): StepRefusal | undefined {
  const [, url, body = ''] = REASON.exec(record?.rollbackReason ?? message) ?? [];
  const failed = record?.branches.filter(
    ({ op, status }) => op === 'action' && status === 'failed',
  );
  // Several steps of a concurrent saga can refuse. The reason names the one that decided.
  const branch = failed?.find((one) => one.url === url) ?? failed?.[0];
  if (branch === undefined) {
    return url === undefined
      ? undefined
      : { step: undefined, branchId: undefined, url, status: undefined, body };
  }
  const { name: step, branchId, responseStatus: status, responseBody = body } = branch;
  return { step, branchId, url: branch.url, status, body: responseBody };
}
