// dtm's gRPC API through the published library: one channel to each node, and every answer held to P7.

import {
  type ChannelCredentials,
  Client,
  credentials,
  Metadata,
  type ServiceError,
  status as Status,
} from '@grpc/grpc-js';
import { expect } from 'vitest';
import { type GrpcMethod, grpcMethods } from '../../../support/dtm-grpc.ts';
import type { LocalCluster } from '../../../support/local-cluster.ts';

export interface GrpcReply {
  readonly code: Status;
  readonly message: string;
  readonly metadata: Metadata;
  readonly reply: Readonly<Record<string, unknown>>;
}

const DTM = grpcMethods('dtmgimp.proto', 'dtmgimp.Dtm');
const HEALTH = grpcMethods('health.proto', 'grpc.health.v1.Health');

function holdToP7(code: Status, message: string): void {
  if (code === Status.ABORTED) expect(message).toMatch(/FAILURE( \(.*\))?$/);
  else if (code === Status.FAILED_PRECONDITION) expect(message).toMatch(/^((?!FAILURE).)*ONGOING$/);
  else expect(message).not.toMatch(/FAILURE|ONGOING/);
}

export class GrpcClient {
  readonly #channels: ReadonlyMap<number, Client>;
  readonly #nodes: number;
  #turn = 0;

  constructor(cluster: LocalCluster, security: ChannelCredentials = credentials.createInsecure()) {
    const channels = cluster.nodes.map(({ id, grpcAddress }): [number, Client] => [
      id,
      new Client(grpcAddress, security, {
        'grpc.use_local_subchannel_pool': 1,
        // An address is no name in TLS.
        'grpc.ssl_target_name_override': 'localhost',
      }),
    ]);
    this.#channels = new Map(channels);
    this.#nodes = cluster.nodes.length;
  }

  /** To the node of `nodeId`, or the next one in turn. */
  async call(
    method: string,
    message: object,
    options: { readonly nodeId?: number; readonly timeoutMs?: number } = {},
  ): Promise<GrpcReply> {
    const reply = await this.#unary(DTM[method], message, options);
    holdToP7(reply.code, reply.message);
    return reply;
  }

  /** The name of the serving status, or the code of the refusal. */
  async health(nodeId: number, service = ''): Promise<unknown> {
    const { code, reply } = await this.#unary(HEALTH['Check'], { service }, { nodeId });
    return code === Status.OK ? reply['status'] : code;
  }

  channel(nodeId: number): Client {
    const channel = this.#channels.get(nodeId);
    if (channel === undefined) throw new Error(`no node ${nodeId}`);
    return channel;
  }

  close(): void {
    for (const channel of this.#channels.values()) channel.close();
  }

  #unary(
    method: GrpcMethod | undefined,
    message: object,
    options: { readonly nodeId?: number; readonly timeoutMs?: number },
  ): Promise<GrpcReply> {
    if (method === undefined) throw new Error('no such method');
    this.#turn += 1;
    const channel = this.channel(options.nodeId ?? 1 + (this.#turn % this.#nodes));
    const deadline = Date.now() + (options.timeoutMs ?? 30_000);
    return new Promise((resolve) => {
      let reply: GrpcReply['reply'] = {};
      const done = (_error: ServiceError | null, value?: GrpcReply['reply']): void => {
        reply = value ?? {};
      };
      const { path, requestSerialize, responseDeserialize } = method;
      const metadata = new Metadata();
      channel
        .makeUnaryRequest(
          path,
          requestSerialize,
          responseDeserialize,
          message,
          metadata,
          { deadline },
          done,
        )
        .on('status', ({ code, details, metadata: trailers }) =>
          resolve({ code, message: code === Status.OK ? '' : details, metadata: trailers, reply }),
        );
    });
  }
}
