// The gRPC side of a run: clients of the nodes, and the service that the nodes call.

import { Client, credentials, Metadata, type ServiceError, status as Status } from '@grpc/grpc-js';
import { grpcCallOf, grpcMethods } from '../../../support/dtm-grpc.ts';
import { type GrpcTestService, startGrpcService } from '../../../support/grpc-service.ts';
import type { Books } from '../history/books.ts';

const METHODS = grpcMethods('dtmgimp.proto', 'dtmgimp.Dtm');
export const BANK_PATH = '/bank.Bank/Move';

export function startGrpcBank(host: string, books: Books): Promise<GrpcTestService> {
  return startGrpcService(
    ({ metadata }, respond) => {
      const part = (name: string) => String(metadata.get(`dtm-${name}`)[0] ?? '');
      const { status } = books.call(part('gid'), part('branch_id'), part('op'));
      if (status === 200) respond(null, Buffer.alloc(0));
      else respond({ code: status === 409 ? Status.ABORTED : Status.INTERNAL, details: 'no' });
    },
    { host, paths: [BANK_PATH], records: false },
  );
}

export class GrpcClients {
  readonly #clients = new Map<string, Client>();

  /** Resolves to the call's error, or to null. `body` is that of the HTTP route. */
  call(address: string, route: string, body: Record<string, unknown>, timeoutMs: number) {
    const client =
      this.#clients.get(address) ??
      new Client(address, credentials.createInsecure(), {
        // Each attempt in a history is one call.
        'grpc.enable_retries': 0,
        'grpc.enable_http_proxy': 0,
        'grpc.initial_reconnect_backoff_ms': 100,
        'grpc.max_reconnect_backoff_ms': 500,
      });
    this.#clients.set(address, client);
    const { method, message } = grpcCallOf(route, body);
    const { path, requestSerialize, responseDeserialize } = METHODS[method]!;
    const options = { deadline: Date.now() + timeoutMs };
    return new Promise<ServiceError | null>((resolve) => {
      const codec = [path, requestSerialize, responseDeserialize] as const;
      client.makeUnaryRequest(...codec, message, new Metadata(), options, resolve);
    });
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
  }
}
