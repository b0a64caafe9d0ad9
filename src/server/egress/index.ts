export { retryAfterMsOf } from '../../shared/responses/retry-after.ts';
export { listenersOf } from './cluster-ports.ts';
export type { UrlCheck } from './egress.ts';
export { Egress } from './egress.ts';
export {
  GuardedClient,
  type GuardedRequest,
  type GuardedResponse,
  guardedRequest,
  RESPONSE_BYTES_MAX,
  RequestTimeoutError,
} from './guarded-http.ts';
export { withoutPolicy } from './network.ts';
