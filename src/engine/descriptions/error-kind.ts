// Classifies an attempt's error, for grouping and filtering. The transport states the kind. Only
// for attempts of nodes and SDKs before 0.22 is it parsed from their description, which then proves
// nothing about their effect (transaction/attempt-evidence.ts).
//
// Invariants
//   EK1. Nothing that a participant or a client wrote decides the kind, or becomes a part of it.

import { type Attempt, CRASHES_WORKER_DETAIL } from '../transaction/index.ts';

/** The method and the path with which most descriptions begin. A path has no spaces. */
const REQUEST = /^(?:(?:GET|POST|PUT|PATCH|DELETE) )?\S*\/\S* /;

const KINDS: readonly (readonly [RegExp, string])[] = [
  [/^(?:answered \d+[^:;]*: |[^:;]*)refused by the egress policy/, 'egress_denied'],
  [/^did not answer within/, 'timeout'],
  [/^found no connection within|^got no answer: connecting timed out/, 'connect_timeout'],
  [/^got no answer: connection refused/, 'connection_refused'],
  [/^got no answer: host name/, 'dns'],
  [/^got no answer: no route/, 'unreachable'],
  [/^got no answer: TLS/, 'tls'],
  [/^got no answer|^was refused unread/, 'connection_lost'],
  [/^no access token/, 'no_access_token'],
  [/^outcome unknown, and not repeated/, 'outcome_unknown'],
  [/^threw /, 'exception'],
  [/^lost its lease/, 'lease_lost'],
  [/^nondeterminism/, 'nondeterminism'],
  [/^sent an answer/, 'bad_answer'],
  [/^invalid |^unsupported protocol|^cannot be sent|^branch header/, 'invalid_call'],
];

/** Undefined: the attempt succeeded. */
export function errorKindOf(
  attempt: Pick<Attempt, 'outcome' | 'detail' | 'error'>,
): string | undefined {
  switch (attempt.outcome) {
    case 'success':
      return undefined;
    case 'failure':
      return 'refused';
    case 'ongoing':
      return 'ongoing';
    case 'unknown':
      if (attempt.error?.kind === 'lease_lost' && attempt.detail === CRASHES_WORKER_DETAIL)
        return 'crashes_worker';
      return attempt.error?.kind ?? kindOfDescription(attempt.detail.replace(REQUEST, ''));
  }
}

function kindOfDescription(description: string): string {
  // Checked first: the participant's own text follows a 200, and could match `KINDS` (EK1).
  if (description.startsWith('answered 200')) return 'bad_answer';
  const known = KINDS.find(([pattern]) => pattern.test(description));
  if (known !== undefined) return known[1];
  const [, status, code] = /^answered (?:(\d{3})\b|([A-Z_]{2,20});)/.exec(description) ?? [];
  if (status !== undefined) return `http_${status}`;
  return code === undefined ? 'other' : `grpc_${code.toLowerCase()}`;
}

const CONNECT_FAILURE_KINDS: ReadonlySet<unknown> = new Set([
  'connect_timeout',
  'connection_refused',
  'dns',
  'unreachable',
  'tls',
]);

/** Whether this kind says that no connection was made. */
export function isConnectFailure(errorKind: string | undefined): boolean {
  return CONNECT_FAILURE_KINDS.has(errorKind);
}
