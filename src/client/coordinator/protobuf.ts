// The protobuf messages of dtm's gRPC services, dtmgimp.Dtm and workflow.Workflow. A test compares
// them with the files in proto/. protobufjs is an optional peer, which is loaded at the first use.

import type { Root } from 'protobufjs/light.js';
import { grpcPackageError } from './grpc-channels.ts';

const text = (id: number) => ({ id, type: 'string' });
const bytes = (id: number) => ({ id, type: 'bytes' });
const count = (id: number) => ({ id, type: 'int64' });
const textMap = (id: number) => ({ id, keyType: 'string', type: 'string' });

export const MESSAGE_FIELDS = {
  DtmTransOptions: {
    WaitResult: { id: 1, type: 'bool' },
    TimeoutToFail: count(2),
    RetryInterval: count(3),
    BranchHeaders: textMap(5),
    RequestTimeout: count(6),
    RetryLimit: count(7),
  },
  DtmRequest: {
    Gid: text(1),
    TransType: text(2),
    TransOptions: { id: 3, type: 'DtmTransOptions' },
    CustomedData: text(4),
    BinPayloads: { id: 5, rule: 'repeated', type: 'bytes' },
    QueryPrepared: text(6),
    Steps: text(7),
    ReqExtra: textMap(8),
    RollbackReason: text(9),
  },
  DtmGidReply: { Gid: text(1) },
  DtmBranchRequest: {
    Gid: text(1),
    TransType: text(2),
    BranchID: text(3),
    Data: textMap(5),
    BusiPayload: bytes(6),
  },
  DtmProgressesReply: {
    Transaction: { id: 1, type: 'DtmTransaction' },
    Progresses: { id: 2, rule: 'repeated', type: 'DtmProgress' },
  },
  DtmTransaction: {
    Gid: text(1),
    Status: text(2),
    RollbackReason: text(3),
    Result: text(4),
    TransType: text(100),
    CustomedData: text(101),
    LeaseRun: text(102),
    LeaseMs: text(103),
  },
  DtmProgress: { Status: text(1), BinData: bytes(2), BranchID: text(3), Op: text(4) },
  DtmTopicRequest: { Topic: text(1), URL: text(2), Remark: text(3) },
  WorkflowData: { Data: bytes(1) },
};

type Name = keyof typeof MESSAGE_FIELDS;
export type Fields<N extends Name> = Partial<Record<keyof (typeof MESSAGE_FIELDS)[N], unknown>>;

let loaded: Promise<Root> | undefined;

/** @throws UsageError */
async function loadMessages(): Promise<Root> {
  const nested = Object.entries(MESSAGE_FIELDS).map(
    ([name, fields]) => [name, { fields }] as const,
  );
  // Bundlers accept a missing package only in a `try`.
  try {
    const { default: protobuf } = await import('protobufjs/light.js');
    return protobuf.Root.fromJSON({ nested: Object.fromEntries(nested) });
  } catch (error) {
    throw grpcPackageError(error);
  }
}

export async function encode<N extends Name>(name: N, fields: Fields<N>): Promise<Uint8Array> {
  loaded ??= loadMessages();
  return (await loaded)
    .lookupType(name)
    .encode(wellFormed(fields) as object)
    .finish();
}

/** Absent fields have their defaults. */
export async function decode<Message>(name: Name, message: Uint8Array): Promise<Message> {
  loaded ??= loadMessages();
  const type = (await loaded).lookupType(name);
  return type.toObject(type.decode(message), { defaults: true }) as Message;
}

/** protobufjs would write a lone surrogate, as of a cut text, as invalid UTF-8, which Go rejects. */
function wellFormed(value: unknown): unknown {
  if (typeof value === 'string') return value.replace(/\p{Cs}/gu, '\ufffd');
  const isMessage = typeof value === 'object' && value !== null && !Array.isArray(value);
  if (!isMessage || ArrayBuffer.isView(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, wellFormed(one)]));
}
