// gRPC's part of the request pipeline.

import type { ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import type { Metadata } from '@grpc/grpc-js';
import type { Logger } from '../../base/ports.ts';
import type { Arrival } from '../listener/access-control.ts';
import { ERROR_CODES } from '../listener/errors.ts';
import type { PermittedRequest, Protocol } from '../listener/pipeline.ts';
import type { Reply } from '../listener/reply.ts';
import { wellFormed } from '../listener/text.ts';
import type { Method } from './method.ts';

/** A call is authorized by its headers, before the library reads a message. */
export interface CallHead extends Arrival {
  readonly stream: ServerHttp2Stream;
}

export interface GrpcRequest extends PermittedRequest {
  readonly method: Method;
  readonly message: never;
  readonly metadata: Metadata;
}

/** `cutShort`: the client may still send bytes that nobody reads. */
export function grpcProtocol(
  logger: Logger,
  cutShort: (socket: Socket) => void,
): Protocol<CallHead, GrpcRequest, Reply<object>> {
  return {
    arrivalOf: (head) => head,
    // A closed stream is skipped later (`onCallArrived`), and its refusal still counts.
    isAbandoned: () => false,
    refuse({ socket, stream }, { code, message, retryAfterMs }) {
      cutShort(socket);
      if (stream.destroyed || stream.closed) return;
      const headers = {
        ':status': 200,
        'content-type': 'application/grpc+proto',
        'grpc-status': ERROR_CODES[code].grpc,
        'grpc-message': encodeURI(wellFormed(message)),
        'assent-code': code,
        ...(retryAfterMs === undefined ? {} : { 'retry-after-ms': Math.ceil(retryAfterMs) }),
      };
      stream.respond(headers, { endStream: true });
    },
    isStandalone: () => false,
    header: ({ metadata }, name) => metadata.get(name).join(),
    handle: ({ method, message }, engine) => method.handle(engine, message),
    report: (wrapped, { method }, reply) => wrapped.answeredByGrpc(method.name, reply),
    logFailure: ({ method }, err) =>
      logger.error({ err, type: method.name }, 'an error occurred while a gRPC call was served'),
    fromError: (reply) => reply,
    codeOf: (reply) => (reply.kind === 'error' ? reply.code : undefined),
  };
}
