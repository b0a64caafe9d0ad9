// The hook by which an optional feature, such as tracing, intercepts dtm's HTTP and gRPC requests.

import type { Coordinator } from '../../engine/operations/index.ts';

/** Returns undefined if the request is to go to the engine directly. */
export type RequestWrapper = (
  engine: Coordinator,
  header: (name: string) => unknown,
) => WrappedRequest | undefined;

/** Proxies the engine during one request, and is notified of the response. */
export interface WrappedRequest extends Coordinator {
  onHttpResponse(route: { readonly method: string; readonly path: string }, status: number): void;
  onGrpcResponse(
    method: string,
    reply: { readonly kind: string; readonly code?: string | undefined },
  ): void;
}
