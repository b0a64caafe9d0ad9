// What the request pipeline needs of authentication and authorization (server/access implements
// it).

import type { IncomingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import type { Endpoint } from '../../contract/index.ts';
import type { Actor } from '../../engine/commands/index.ts';
import type { Coordinator } from '../../engine/operations/index.ts';
import type { ErrorCode } from './errors.ts';

/** What is known of a request before its body is read. */
export interface Arrival {
  readonly socket: Socket;
  readonly headers: IncomingHttpHeaders;
  /** Only HTTP/1 has these three. */
  readonly httpVersion?: string;
  readonly rawHeaders?: readonly string[];
  readonly url?: string | undefined;
}

export interface Refusal {
  readonly code: ErrorCode;
  readonly message: string;
  readonly retryAfterMs?: number;
}

export interface RouteRule {
  /** The route's name, which never comes from the client. */
  readonly name: string;
  /** Undefined: the table lacks the route, so nobody may use it. */
  readonly needs: Endpoint['needs'] | 'probe' | undefined;
  readonly isOpen: boolean;
  readonly isV1: boolean;
  readonly isChange: boolean;
}

export type Verdict = Actor | Refusal;

/** A request that was accepted. */
export interface Permit {
  readonly rule: RouteRule;
  readonly actor: Actor;
}

export interface AccessControl {
  decide(rule: RouteRule, arrival: Arrival): Verdict | Promise<Verdict>;
  /** The engine, acting in the name of the permit's actor. */
  engineFor(permit: Permit, engine: Coordinator): Coordinator;
  /** Audits the response if it is a denial. */
  onResponse(permit: Permit, code: string | undefined): void;
}
