// Says in one sentence why a call gave no result, so that whoever reads it need not know the
// protocol: `POST /orders answered 201; only 200 means done`. Pure.

import type { CallOutcome } from '../../engine/targets/index.ts';

/** Longer paths are truncated in a message, to bound its size (architecture.md P8). */
const PATH_LENGTH_MAX = 200;

/** Descriptions of network errors, by the code in their message. */
const NETWORK_ERRORS: readonly (readonly [RegExp, string])[] = [
  [/ECONNREFUSED/, 'connection refused'],
  [/ENOTFOUND/, 'host name not found'],
  [/EAI_AGAIN/, 'host name not resolved for now'],
  [/EHOSTUNREACH|ENETUNREACH/, 'no route to the host'],
  [/UND_ERR_CONNECT_TIMEOUT|Connect Timeout|ETIMEDOUT/, 'connecting timed out'],
  [/ECONNRESET|EPIPE|other side closed/, 'connection closed by the other side'],
  [/silent for too long/, 'this node needed the connection for other services'],
  [/CERT|certificate|self-signed|SSL|TLS/i, 'TLS failed'],
];

export type UnknownOutcome = Extract<CallOutcome, { readonly detail: string }>;

/** The HTTP method and path, or the gRPC method, without the query. */
export function requestName(method: string, path: string): string {
  const queryAt = path.indexOf('?');
  const bare = queryAt === -1 ? path : path.slice(0, queryAt);
  const shown = bare.length <= PATH_LENGTH_MAX ? bare : `${bare.slice(0, PATH_LENGTH_MAX)}…`;
  return method === '' ? shown : `${method} ${shown}`;
}

/**
 * `reason` is this node's description, and `cause` the text from the participant or the network.
 */
export function unknownOutcome(reason: string, cause: string, durationMs: number): UnknownOutcome {
  const detail = cause === '' ? reason : `${reason}: ${cause}`;
  return { kind: 'unknown', reason, detail, durationMs };
}

/** Why a complete response means neither success, failure nor "still in progress". */
export function unusableResponse(status: number): string {
  if (status === 200) return 'answered 200, but without a result of JSON-RPC';
  const redirect = status >= 300 && status < 400 && status !== 304;
  const where = redirect ? ' without saying where to go' : '';
  return `answered ${status}${where}; only 200 means done`;
}

/**
 * Why a response does not match the step's outcome rule, which maps responses to results.
 * `lacksField`: the status means success, but the body has none of the values that the rule lists.
 */
export function unmatchedResponse(status: number, lacksField: boolean): string {
  return lacksField
    ? `sent an answer (${status}) without a value that the outcome rule lists`
    : `answered ${status}, which is no result by the outcome rule`;
}

/**
 * For a status that counts as a rejection only on the first attempt, because the retry of a
 * successful call can get it too. Workers use the same message (client/durable/attempt.ts).
 */
export function refusalOfRepeat(status: number): string {
  return `answered ${status}, which refuses only a first attempt, and this may be a repeat (if the provider has declined it, record that with "assent txn resolve")`;
}

export function noResponseWithin(timeoutMs: number, isConnected: boolean): string {
  return isConnected
    ? `did not answer within ${timeoutMs} ms`
    : `found no connection within ${timeoutMs} ms`;
}

/** A response began, and could not be read to its end. `status`: 0 if it had none. */
export function unreadableResponse(status: number): string {
  return status === 0
    ? 'sent an answer in a form that cannot be read'
    : `answered ${status} in a form that cannot be read`;
}

/** `text`: the error text of the network or of a library. */
export function networkFailure(text: string, status = 0): string {
  const description = NETWORK_ERRORS.find(([pattern]) => pattern.test(text))?.[1];
  const what = status === 0 ? 'got no answer' : `sent an answer (${status}) that is not complete`;
  return `${what}: ${description ?? 'the call broke off'}`;
}
