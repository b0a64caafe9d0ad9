// Says in one sentence why a call gave no result, so that whoever reads it need not know the
// protocol: `POST /orders answered 201; only 200 means done`. Pure.

import type { CallOutcome } from '../../engine/targets/index.ts';

/** A path may be very long. In a sentence it is cut (P8). */
const PATH_LENGTH_MAX = 200;

/** Words for errors of the network, by the code that their text contains. */
const NETWORK_WORDS: readonly (readonly [RegExp, string])[] = [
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

/** What was asked: the method of HTTP and the path, or the method of gRPC. Without any query. */
export function requestName(method: string, path: string): string {
  const queryAt = path.indexOf('?');
  const bare = queryAt === -1 ? path : path.slice(0, queryAt);
  const shown = bare.length <= PATH_LENGTH_MAX ? bare : `${bare.slice(0, PATH_LENGTH_MAX)}…`;
  return method === '' ? shown : `${method} ${shown}`;
}

/** `reason` in this node's own words; `said` is what the participant or the network said. */
export function unknownOutcome(reason: string, said: string, durationMs: number): UnknownOutcome {
  const detail = said === '' ? reason : `${reason}: ${said}`;
  return { kind: 'unknown', reason, detail, durationMs };
}

/** Why a response that was received whole is no result. */
export function unusableAnswer(status: number): string {
  if (status === 200) return 'answered 200, but without a result of JSON-RPC';
  const redirect = status >= 300 && status < 400 && status !== 304;
  const where = redirect ? ' without saying where to go' : '';
  return `answered ${status}${where}; only 200 means done`;
}

/** The same under a client's rule for outcomes. `lacksField`: by its status it would be a success. */
export function unruledAnswer(status: number, lacksField: boolean): string {
  return lacksField
    ? `sent an answer (${status}) without a value that the outcome rule lists`
    : `answered ${status}, which is no result by the outcome rule`;
}

/** A worker has the same words (client/durable/attempt.ts). */
export function refusalOfRepeat(status: number): string {
  return `answered ${status}, which refuses only a first attempt, and this may be a repeat (if the provider has declined it, record that with "assent txn resolve")`;
}

export function noAnswerWithin(timeoutMs: number, isConnected: boolean): string {
  return isConnected
    ? `did not answer within ${timeoutMs} ms`
    : `found no connection within ${timeoutMs} ms`;
}

/** A response began, and could not be read to its end. `status`: 0 if it had none. */
export function unreadableAnswer(status: number): string {
  return status === 0
    ? 'sent an answer in a form that cannot be read'
    : `answered ${status} in a form that cannot be read`;
}

/** `text`: the error text of the network or of a library. */
export function brokenOff(text: string, status = 0): string {
  const words = NETWORK_WORDS.find(([pattern]) => pattern.test(text))?.[1];
  const what = status === 0 ? 'got no answer' : `sent an answer (${status}) that is not complete`;
  return `${what}: ${words ?? 'the call broke off'}`;
}
