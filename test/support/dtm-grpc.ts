// dtm's gRPC API as messages: its methods, and what a body of the HTTP API is called and carries there.

import { fileURLToPath } from 'node:url';
import { loadSync, type PackageDefinition } from '@grpc/proto-loader';

export interface GrpcMethod {
  readonly path: string;
  readonly requestSerialize: (message: object) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => Readonly<Record<string, unknown>>;
}

export function loadProto(file: string): PackageDefinition {
  return loadSync(fileURLToPath(new URL(`../../proto/${file}`, import.meta.url)), {
    keepCase: true,
    longs: Number,
    enums: String,
    defaults: true,
    oneofs: true,
  });
}

export function grpcMethods(file: string, service: string): Readonly<Record<string, GrpcMethod>> {
  return loadProto(file)[service] as unknown as Readonly<Record<string, GrpcMethod>>;
}

type Body = Readonly<Record<string, unknown>>;

const ROUTE_METHODS: Readonly<Record<string, string>> = {
  prepare: 'Prepare',
  submit: 'Submit',
  abort: 'Abort',
  registerBranch: 'RegisterBranch',
  prepareWorkflow: 'PrepareWorkflow',
};

/** What a body of the HTTP API is called and carries over gRPC (docs/internals/protocol.md §3.2). */
export function grpcCallOf(route: string, body: Body): { method: string; message: object } {
  const method = ROUTE_METHODS[route];
  if (method === undefined) throw new Error(`${route} has no method`);
  return { method, message: route === 'registerBranch' ? branchRequest(body) : dtmRequest(body) };
}

function bytesOf(text: unknown): Buffer {
  if (Buffer.isBuffer(text)) return text;
  return Buffer.from(typeof text === 'string' ? text : '');
}

function dtmRequest(body: Body): object {
  return {
    Gid: body['gid'],
    TransType: body['trans_type'],
    CustomedData: body['custom_data'],
    BinPayloads: ((body['payloads'] ?? []) as readonly string[]).map(bytesOf),
    QueryPrepared: body['query_prepared'],
    Steps: body['steps'] === undefined ? '' : JSON.stringify(body['steps']),
    ReqExtra: body['req_extra'],
    RollbackReason: body['rollback_reason'],
    TransOptions: {
      WaitResult: body['wait_result'],
      TimeoutToFail: body['timeout_to_fail'],
      RetryInterval: body['retry_interval'],
      RequestTimeout: body['request_timeout'],
      RetryLimit: body['retry_limit'],
      BranchHeaders: body['branch_headers'],
    },
  };
}

function branchRequest({ gid, trans_type, branch_id, data, ...texts }: Body): object {
  return {
    Gid: gid,
    TransType: trans_type,
    BranchID: branch_id,
    Data: texts,
    BusiPayload: bytesOf(data),
  };
}
