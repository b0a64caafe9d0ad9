// How a feature sees dtm's requests over HTTP and gRPC, for example to trace them.

import type { Coordinator } from '../../engine/operations/index.ts';

/** Undefined: this request goes to the engine directly. */
export type RequestWrapper = (
  engine: Coordinator,
  header: (name: string) => unknown,
) => WrappedRequest | undefined;

/** Stands in for the engine during one request, and is notified of the response. */
export interface WrappedRequest extends Coordinator {
  onHttpResponse(route: { readonly method: string; readonly path: string }, status: number): void;
  onGrpcResponse(
    method: string,
    reply: { readonly kind: string; readonly code?: string | undefined },
  ): void;
}
