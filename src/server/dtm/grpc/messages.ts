// Converts between proto/dtmgimp.proto and the engine's types (docs/internals/protocol.md §3.2).

import type { JsonLimits, Transaction } from '../../../engine/transaction/index.ts';
import { InvalidRequestError } from '../../listener/errors.ts';
import { wellFormed } from '../../listener/text.ts';
import {
  leaseView,
  type RawRegistration,
  type RawTransaction,
  type TransactionRef,
  workflowProgresses,
} from '../index.ts';
import { rawStepsOfText } from '../json-body.ts';

type Texts = Readonly<Record<string, string>>;

/** The decoded message, in which absent fields have their defaults. */
export interface DtmRequest {
  readonly Gid: string;
  readonly TransType: string;
  readonly TransOptions: DtmTransOptions | null;
  readonly CustomedData: string;
  readonly BinPayloads: readonly Buffer[];
  readonly QueryPrepared: string;
  readonly Steps: string;
  readonly ReqExtra: Texts;
  readonly RollbackReason: string;
}
export interface DtmTransOptions {
  readonly WaitResult: boolean;
  readonly TimeoutToFail: number;
  readonly RetryInterval: number;
  readonly BranchHeaders: Texts;
  readonly RequestTimeout: number;
  readonly RetryLimit: number;
}
export interface DtmBranchRequest {
  readonly Gid: string;
  readonly TransType: string;
  readonly BranchID: string;
  readonly Op: string;
  readonly Data: Texts;
  readonly BusiPayload: Buffer;
}
export interface DtmTopicRequest {
  readonly Topic: string;
  readonly URL: string;
  readonly Remark: string;
}
export interface DtmProgressesReply {
  readonly Transaction: {
    readonly Gid: string;
    readonly Status: string;
    readonly RollbackReason: string;
    readonly Result: string;
    readonly TransType: string;
    readonly CustomedData: string;
    readonly LeaseRun?: string;
    readonly LeaseMs?: string;
  };
  readonly Progresses: readonly {
    readonly Status: string;
    readonly BinData: Uint8Array;
    readonly BranchID: string;
    readonly Op: string;
  }[];
}

/** @throws InvalidRequestError */
export function rawTransaction(request: DtmRequest, limits: JsonLimits): RawTransaction {
  const options = request.TransOptions;
  return {
    gid: request.Gid,
    type: request.TransType,
    steps: rawStepsOfText(request.Steps, limits),
    payloads: request.BinPayloads,
    queryPrepared: request.QueryPrepared,
    protocol: 'grpc',
    customData: request.CustomedData,
    rollbackReason: request.RollbackReason,
    options: {
      waitResult: options?.WaitResult ?? false,
      // dtm's gRPC API has neither of these two options.
      concurrent: false,
      retryCount: undefined,
      timeoutToFailS: options?.TimeoutToFail,
      requestTimeoutS: options?.RequestTimeout,
      retryIntervalS: options?.RetryInterval,
      retryLimit: options?.RetryLimit,
      branchHeaders: textsOf(options?.BranchHeaders ?? {}, 'BranchHeaders'),
    },
    requestExtra: textsOf(request.ReqExtra, 'ReqExtra'),
  };
}

export function transactionRefOfRequest(request: DtmRequest): TransactionRef {
  return {
    gid: request.Gid,
    type: request.TransType,
    rollbackReason: request.RollbackReason,
  };
}

/** @throws InvalidRequestError */
export function rawRegistration(request: DtmBranchRequest): RawRegistration {
  return {
    gid: request.Gid,
    type: request.TransType,
    branchId: request.BranchID,
    texts: textsOf(request.Data, 'Data'),
    payload: request.BusiPayload,
  };
}

/** Includes the result, for a client that reruns a finished workflow (docs/internals/protocol.md §12.2). */
export function progressesReply(transaction: Transaction): DtmProgressesReply {
  const { gid, type, status, rollbackReason, result } = transaction.state;
  const lease = leaseView(transaction);
  return {
    Transaction: {
      Gid: gid,
      Status: status,
      RollbackReason: wellFormed(rollbackReason),
      Result: result,
      TransType: type,
      CustomedData: wellFormed(transaction.definition.customData),
      ...(lease && { LeaseRun: lease.run, LeaseMs: String(lease.duration_ms) }),
    },
    Progresses: workflowProgresses(transaction).map((progress) => ({
      Status: progress.status,
      BinData: progress.data,
      BranchID: progress.branchId,
      Op: progress.op,
    })),
  };
}

/**
 * Converts a protobuf map. Rejects the key `__proto__`, because the library decodes the map to a
 * plain object.
 */
function textsOf(texts: Texts, field: string): ReadonlyMap<string, string> {
  if (Object.hasOwn(texts, '__proto__')) {
    throw new InvalidRequestError(`${field} must not contain the key __proto__`);
  }
  return new Map(Object.entries(texts));
}
