// The gRPC status codes that the protocol uses.
//
// Source: the gRPC specification of status codes; docs/internals/protocol.md §3.3, §4.4.

export const GrpcStatus = {
  ok: 0,
  cancelled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  permissionDenied: 7,
  failedPrecondition: 9,
  aborted: 10,
  unimplemented: 12,
  unavailable: 14,
  unauthenticated: 16,
} as const;

/** grpc-js's messages for a call that was never sent. */
const NOT_SENT =
  /No connection established|Name resolution failed|Channel closed before call started/;

export function saysNotSent(status: { readonly code: number; readonly details: string }): boolean {
  return status.code === GrpcStatus.unavailable && NOT_SENT.test(status.details);
}
