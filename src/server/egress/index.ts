export { listenersOf } from './cluster-ports.ts';
export { Egress } from './egress.ts';
export {
  type GuardedRequest,
  type GuardedResponse,
  guardedRequest,
  RESPONSE_BYTES_MAX,
  RequestTimeoutError,
} from './guarded-http.ts';
