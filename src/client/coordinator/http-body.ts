// The JSON bodies of dtm's HTTP routes. Pure.
//
// Source: docs/internals/protocol.md §1.3, §1.4.

import { payloadText } from '../core/payload.ts';
import {
  type BranchRegistration,
  extensionFields,
  headersOnWire,
  type TransactionRequest,
} from '../transactions/transaction.ts';

type JsonObject = Record<string, unknown>;

/** Omits undefined fields, because some servers treat null as a value. */
function withoutUndefined(fields: JsonObject): JsonObject {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}

function optionFields({ options, rules }: TransactionRequest): JsonObject {
  return {
    wait_result: options.waitResult === true ? true : undefined,
    timeout_to_fail: options.timeoutToFailSeconds,
    request_timeout: options.requestTimeoutSeconds,
    retry_interval: options.retryIntervalSeconds,
    branch_headers: headersOnWire(options, rules),
    retry_limit: options.retryLimit,
  };
}

export function transactionBody(request: TransactionRequest): JsonObject {
  const { options, payloads } = request;
  return withoutUndefined({
    gid: request.gid,
    trans_type: request.transactionType,
    steps: request.steps,
    payloads: payloads?.map((payload, step) => payloadText(payload, `the payload of step ${step}`)),
    custom_data: request.customData,
    query_prepared: request.queryPrepared,
    rollback_reason: request.rollbackReason,
    req_extra: request.requestExtra,
    protocol: options.branchProtocol ?? 'http',
    concurrent: request.concurrent ?? false,
    all_or_nothing: request.isAllOrNothing,
    ...optionFields(request),
    ...extensionFields(options),
  });
}

/** The server accepts only string values here. */
export function registrationBody(registration: BranchRegistration): Record<string, string> {
  const { gid, transactionType, branchId, payload, fields } = registration;
  return {
    gid,
    trans_type: transactionType,
    branch_id: branchId,
    ...fields,
    ...(payload === undefined
      ? {}
      : { data: payloadText(payload, `the data of branch ${branchId}`) }),
  };
}
