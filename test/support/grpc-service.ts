// Real loopback gRPC services for tests of participants: they take any method, and see bytes and
// metadata as they came.

import {
  Metadata,
  Server,
  ServerCredentials,
  type ServerUnaryCall,
  type ServiceDefinition,
  type status as Status,
  type sendUnaryData,
} from '@grpc/grpc-js';

export interface SeenCall {
  readonly path: string;
  readonly authority: string;
  /** The client's address and port. */
  readonly peer: string;
  readonly message: Buffer;
  readonly metadata: Metadata;
  readonly deadlineMs: number;
  readonly cancelled: () => boolean;
  readonly sendMetadata: (metadata: Metadata) => void;
}

export type GrpcAnswer = (call: SeenCall, answer: sendUnaryData<Buffer>) => void;

export interface GrpcTestService {
  /** host:port */
  readonly address: string;
  readonly seen: SeenCall[];
  close(): void;
}

const bytes = (message: Buffer): Buffer => message;

function serviceOf(paths: readonly string[]): ServiceDefinition {
  return Object.fromEntries(
    paths.map((path) => [
      path,
      {
        path,
        requestStream: false,
        responseStream: false,
        requestSerialize: bytes,
        requestDeserialize: bytes,
        responseSerialize: bytes,
        responseDeserialize: bytes,
      },
    ]),
  );
}

export async function startGrpcService(
  answer: GrpcAnswer,
  options: {
    readonly paths?: readonly string[];
    readonly credentials?: ServerCredentials;
    readonly host?: string;
    readonly port?: number;
    /** False: `seen` stays empty, as a long run needs. */
    readonly records?: boolean;
    /** For each connection. */
    readonly streamsMax?: number;
  } = {},
): Promise<GrpcTestService> {
  const { paths = ['/busi.Busi/TransIn'], credentials, port = 0, streamsMax } = options;
  const { host = '127.0.0.1', records = true } = options;
  const seen: SeenCall[] = [];
  const server = new Server(
    streamsMax === undefined ? {} : { 'grpc.max_concurrent_streams': streamsMax },
  );
  const handler = (call: ServerUnaryCall<Buffer, Buffer>, done: sendUnaryData<Buffer>): void => {
    const one: SeenCall = {
      path: call.getPath(),
      authority: call.getHost(),
      peer: call.getPeer(),
      message: call.request,
      metadata: call.metadata,
      deadlineMs: Number(call.getDeadline()) - Date.now(),
      cancelled: () => call.cancelled,
      sendMetadata: (metadata: Metadata) => call.sendMetadata(metadata),
    };
    if (records) seen.push(one);
    answer(one, done);
  };
  server.addService(serviceOf(paths), Object.fromEntries(paths.map((path) => [path, handler])));
  const bound = await new Promise<number>((resolve, reject) => {
    server.bindAsync(
      `${host}:${port}`,
      credentials ?? ServerCredentials.createInsecure(),
      (error, at) => (error === null ? resolve(at) : reject(error)),
    );
  });
  return { address: `${host}:${bound}`, seen, close: () => server.forceShutdown() };
}

export const answerOk: GrpcAnswer = (_call, answer) => answer(null, Buffer.alloc(0));

export function answerStatus(code: Status, details: string): GrpcAnswer {
  return (_call, answer) => answer({ code, details, metadata: new Metadata() });
}

/** Responds with OK whatever the handler gives, as a faulty interceptor does. */
export function swallowingErrors(handler: GrpcAnswer): GrpcAnswer {
  return (call, answer) => handler(call, () => answer(null, Buffer.alloc(0)));
}
