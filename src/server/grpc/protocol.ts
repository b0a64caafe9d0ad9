// Adapts gRPC calls to the request pipeline that all protocols share (listener/pipeline.ts).

import type { Logger } from '../../base/ports.ts';
import type { Headers } from '../http2/index.ts';
import type { RequestHead } from '../listener/access-control.ts';
import { ERROR_CODES } from '../listener/errors.ts';
import type { PermittedRequest, Protocol } from '../listener/pipeline.ts';
import type { Reply } from '../listener/reply.ts';
import type { Ticket, WaitObserver } from '../listener/ticket.ts';
import type { Method } from './method.ts';
import { sendStatus } from './status.ts';
import type { TransferHost } from './transfer.ts';
import type { CallStream } from './transport.ts';

/** A call before its message is read. It is authorized by these headers alone. */
export interface CallHead extends RequestHead {
  readonly headers: Headers;
  readonly stream: CallStream;
  readonly connection: TransferHost & WaitObserver;
}

export interface GrpcRequest extends PermittedRequest {
  readonly method: Method;
  readonly message: never;
  readonly headers: Headers;
  readonly ticket: Ticket;
  readonly call: { readonly isGone: boolean };
}

export function grpcProtocol(logger: Logger): Protocol<CallHead, GrpcRequest, Reply<object>> {
  return {
    headOf: (head) => head,
    // Never drops a call here: a closed stream is skipped later, and a denial must still count.
    isAbandoned: () => false,
    refuse({ connection, stream }, { code, message, retryAfterMs }) {
      connection.requestAborted();
      sendStatus(stream, { code: ERROR_CODES[code].grpc, message, errorCode: code, retryAfterMs });
    },
    isStandalone: () => false,
    isGone: ({ call }) => call.isGone,
    header: ({ headers }, name) => headers[name] ?? '',
    handle: ({ method, message, ticket }, engine) => method.handle(engine, message, ticket),
    report: (wrapped, { method }, reply) => wrapped.onGrpcResponse(method.name, reply),
    logFailure: ({ method }, err) =>
      logger.error({ err, type: method.name }, 'an error occurred while a gRPC call was served'),
    fromError: (reply) => reply,
    errorOf: (reply) =>
      reply.kind === 'error' && reply.code !== undefined
        ? { code: reply.code, message: reply.message }
        : undefined,
  };
}
