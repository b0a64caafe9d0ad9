// What an HTTP call and the connection pools know of each other.

import type { BranchCall } from '../../../engine/targets/index.ts';
import type { HttpMethod } from '../../../engine/transaction/index.ts';
import type { Endpoint, HealthObservation } from '../discovery/endpoint.ts';
import type { Endpoints } from '../discovery/endpoints.ts';
import type { Connections } from '../target.ts';
import type { HttpBody } from './form.ts';

/** Aborts the current request. Valid from `onRequestStart` until the request ends. */
export interface RequestController {
  abort(reason: Error): void;
  /** Part of the response has arrived, and waits for its turn (../fair-scheduler.ts). */
  readonly hasUnread?: boolean;
}

/** The names are in lower case. */
export type ResponseHeaders = Readonly<Record<string, string | string[] | undefined>>;

/** What a connection reports. */
interface ResponseHandler {
  onRequestStart(controller: RequestController): void;
  onResponseStart(controller: RequestController, status: number, headers: ResponseHeaders): void;
  onResponseData(controller: RequestController, chunk: Buffer): void;
  onResponseEnd(): void;
  onResponseError(controller: RequestController | undefined, error: Error): void;
}

/** One connection per call in flight, so a request never waits behind another. */
export interface HttpConnections extends Connections {
  /** From now on the connection reports to the call. */
  dispatch(call: DispatchedCall): void;
}

export interface DispatchedCall extends ResponseHandler {
  /** The gid is only used in log lines. */
  readonly gid: string | undefined;
  /** For the test kit, which cannot identify the step from a request without dtm's query string. */
  readonly call?: BranchCall | undefined;
  readonly path: string;
  readonly method: HttpMethod;
  /** Names and values, alternating. */
  readonly headers: string[];
  readonly body: HttpBody;
}

/**
 * A route in the network sense: the connection pool of one address of a target service. Each
 * `dispatch` is followed by one `ended`.
 */
export interface Route {
  readonly endpoint: Endpoint;
  dispatch(call: DispatchedCall): void;
  ended(observation: HealthObservation | undefined): void;
}

export interface RoutedCall extends DispatchedCall {
  readonly isSettled: boolean;
  /** Set before `onRequestStart`. From then on, the call reports its end to the route. */
  route: Route | undefined;
}

/** The connections to all addresses of a target. */
export interface Routes extends Connections {
  readonly endpoints: Endpoints;
  dispatch(call: RoutedCall): void;
  /** Nothing was written to `tried`. If there is no other address, the call gets `error` again. */
  failOver(call: RoutedCall, tried: Route, error: Error): void;
}
