// Converts between the client's requests and records, and the messages of dtm's gRPC services.
//
// Source: docs/internals/protocol.md §3.2, §3.5.

import {
  type BranchRegistration,
  extensionFields,
  headersOnWire,
  type TransactionRequest,
} from '../transactions/transaction.ts';
import type { Subscription, WorkflowProgress, WorkflowRecord } from './coordinator.ts';
import { decode, encode, type Fields } from './protobuf.ts';

type Texts<Name extends string> = Readonly<Record<Name, string>>;

interface ProgressesReply {
  readonly Transaction: Partial<Texts<keyof Fields<'DtmTransaction'>>> | null;
  readonly Progresses: readonly (Texts<'Status' | 'BranchID' | 'Op'> & {
    readonly BinData: Uint8Array;
  })[];
}

/** Assent's own options go into a header, because dtm's messages have no fields for them. */
function transactionOptions({ options, rules }: TransactionRequest): Fields<'DtmTransOptions'> {
  const fields = extensionFields(options);
  return {
    WaitResult: options.waitResult,
    TimeoutToFail: options.timeoutToFailSeconds,
    RetryInterval: options.retryIntervalSeconds,
    BranchHeaders: headersOnWire(options, rules ? { ...fields, ...rules } : fields),
    RequestTimeout: options.requestTimeoutSeconds,
    RetryLimit: options.retryLimit,
  };
}

export function transactionMessage(request: TransactionRequest): Promise<Uint8Array> {
  return encode('DtmRequest', {
    Gid: request.gid,
    TransType: request.transactionType,
    TransOptions: transactionOptions(request),
    CustomedData: request.customData,
    BinPayloads: request.payloads,
    QueryPrepared: request.queryPrepared,
    Steps: request.steps && JSON.stringify(request.steps),
    ReqExtra: request.requestExtra,
    RollbackReason: request.rollbackReason,
  });
}

export function registrationMessage(registration: BranchRegistration): Promise<Uint8Array> {
  const { gid, transactionType, branchId, fields, payload } = registration;
  return encode('DtmBranchRequest', {
    Gid: gid,
    TransType: transactionType,
    BranchID: branchId,
    Data: fields,
    BusiPayload: payload?.length ? payload : undefined,
  });
}

export function topicMessage({ topic, url, remark }: Subscription): Promise<Uint8Array> {
  return encode('DtmTopicRequest', { Topic: topic, URL: url, Remark: remark });
}

export async function parseGid(reply: Uint8Array): Promise<string> {
  return (await decode<Texts<'Gid'>>('DtmGidReply', reply)).Gid;
}

export async function parseWorkflowReply(
  message: Uint8Array,
): Promise<{ readonly gid: string; readonly record: WorkflowRecord }> {
  const reply = await decode<ProgressesReply>('DtmProgressesReply', message);
  const transaction = reply.Transaction ?? {};
  const durationMs = Number(transaction.LeaseMs);
  const progresses = reply.Progresses.map(
    ({ Status, BinData, BranchID, Op }): WorkflowProgress => ({
      status: Status,
      data: BinData,
      branchId: BranchID,
      op: Op,
    }),
  );
  const record = {
    status: transaction.Status ?? '',
    rollbackReason: transaction.RollbackReason ?? '',
    result: Buffer.from(transaction.Result ?? '', 'base64'),
    transactionType: transaction.TransType ?? '',
    customData: transaction.CustomedData ?? '',
    lease: durationMs > 0 ? { run: transaction.LeaseRun ?? '', durationMs } : undefined,
    progresses,
  };
  return { gid: transaction.Gid ?? '', record };
}

export async function parseWorkflowData(message: Uint8Array): Promise<Uint8Array> {
  return (await decode<{ readonly Data: Uint8Array }>('WorkflowData', message)).Data;
}
