// Every error code that the API can answer with, in one place. docs/errors.md is tested against it.
//
// Invariant (P7): FAILURE and ONGOING, HTTP 409 and 425, gRPC ABORTED (10) and FAILED_PRECONDITION
// (9) are answers about transactions. No code of this catalogue uses them: a client would take a
// condition of the cluster for a business result.

export interface ErrorSpec {
  readonly http: number;
  readonly grpc: number;
  readonly retryable: boolean;
  /** `none`: certainly not done. `unknown`: may have been done; repeat with the same gid. */
  readonly outcome: 'none' | 'unknown';
  readonly meaning: string;
}

export const ERROR_CODES = {
  INVALID_REQUEST: {
    http: 500,
    grpc: 3,
    retryable: false,
    outcome: 'none',
    meaning:
      'The body or a parameter is wrong. The message names the field, its value and what is allowed. The status is 500 because dtm answers so.',
  },
  MALFORMED_HTTP: {
    http: 400,
    grpc: 3,
    retryable: false,
    outcome: 'none',
    meaning: 'The bytes are not an HTTP request.',
  },
  NOT_FOUND: {
    http: 404,
    grpc: 12,
    retryable: false,
    outcome: 'none',
    meaning: 'There is no such route, or it does not take this method.',
  },
  METHOD_NOT_ALLOWED: {
    http: 405,
    grpc: 12,
    retryable: false,
    outcome: 'none',
    meaning: 'This path of /v1 takes other methods. The header Allow lists them.',
  },
  RECEIVE_TIMEOUT: {
    http: 408,
    grpc: 4,
    retryable: true,
    outcome: 'none',
    meaning: 'The whole request did not arrive within api.receiveTimeoutMs.',
  },
  BODY_TOO_LARGE: {
    http: 413,
    grpc: 8,
    retryable: false,
    outcome: 'none',
    meaning: 'The body is longer than api.bodyBytesMax, or than the leader allows.',
  },
  HEADERS_TOO_LARGE: {
    http: 431,
    grpc: 8,
    retryable: false,
    outcome: 'none',
    meaning: 'The headers are longer than api.headerBytesMax.',
  },
  NO_LEADER: {
    http: 503,
    grpc: 14,
    retryable: true,
    outcome: 'none',
    meaning:
      'This node found no leader in time. Either the nodes are electing one, or a majority of them is down.',
  },
  OVERLOADED: {
    http: 503,
    grpc: 14,
    retryable: true,
    outcome: 'none',
    meaning: 'This node or the leader has as much work as it can take. Try again later.',
  },
  NO_SPACE: {
    http: 503,
    grpc: 14,
    retryable: true,
    outcome: 'none',
    meaning:
      'The disk is nearly full. Transactions that are running go on, but new ones are refused.',
  },
  DRAINING: {
    http: 503,
    grpc: 14,
    retryable: true,
    outcome: 'none',
    meaning: 'This node is stopping. Use another one.',
  },
  STARTING: {
    http: 503,
    grpc: 14,
    retryable: true,
    outcome: 'none',
    meaning: 'This node is starting, and still reads its data.',
  },
  RECOVERING: {
    http: 503,
    grpc: 14,
    retryable: true,
    outcome: 'none',
    meaning: 'This node found damage in its data, and is being repaired by the other nodes.',
  },
  QUARANTINED: {
    http: 503,
    grpc: 14,
    retryable: true,
    outcome: 'none',
    meaning:
      'The cluster was restored from older data. It changes nothing until an operator releases it.',
  },
  READ_TIMEOUT: {
    http: 503,
    grpc: 14,
    retryable: true,
    outcome: 'none',
    meaning: 'A majority of the nodes did not confirm in time that the answer is current.',
  },
  OUTCOME_UNKNOWN: {
    http: 504,
    grpc: 4,
    retryable: true,
    outcome: 'unknown',
    meaning:
      'The request may have been carried out, or may still be. Repeat it with the same gid, or query the gid.',
  },
  BAD_REQUEST: {
    http: 400,
    grpc: 3,
    retryable: false,
    outcome: 'none',
    meaning:
      'The body or a parameter of a request to /v1 is wrong. The message names the field, its value and what is allowed.',
  },
  WRONG_HOST: {
    http: 421,
    grpc: 7,
    retryable: false,
    outcome: 'none',
    meaning: 'The name in the header Host is not in security.allowedHosts.',
  },
  RATE_LIMITED: {
    http: 429,
    grpc: 8,
    retryable: true,
    outcome: 'none',
    meaning:
      'This client or its address has sent too many requests, or too many wrong credentials. Retry-After says how long to wait.',
  },
  PROVIDER_DOWN: {
    http: 503,
    grpc: 14,
    retryable: true,
    outcome: 'none',
    meaning:
      'A JWT or a login cannot be checked, because the identity provider does not answer. Tokens still work.',
  },
  OWN_CALL: {
    http: 403,
    grpc: 7,
    retryable: false,
    outcome: 'none',
    meaning:
      'The request is a step of a transaction. Of a coordinator, a step may only call /api/ping.',
  },
  NO_SUCH_MEMBER: {
    http: 404,
    grpc: 5,
    retryable: false,
    outcome: 'none',
    meaning: 'The cluster has no member with this id.',
  },
  UNAUTHENTICATED: {
    http: 401,
    grpc: 16,
    retryable: false,
    outcome: 'none',
    meaning: 'The request needs credentials and has none, or they are wrong, expired or revoked.',
  },
  FORBIDDEN: {
    http: 403,
    grpc: 7,
    retryable: false,
    outcome: 'none',
    meaning: 'The client may not do this. The message says what it lacks.',
  },
  NO_SUCH_THING: {
    http: 404,
    grpc: 5,
    retryable: false,
    outcome: 'none',
    meaning:
      'A request to /v1 names a transaction, a job, a token or the like that does not exist.',
  },
  NOT_POSSIBLE: {
    http: 422,
    grpc: 3,
    retryable: false,
    outcome: 'none',
    meaning: 'A request to /v1 does not fit the state of what it names. The message says why.',
  },
  CHANGE_REFUSED: {
    http: 422,
    grpc: 3,
    retryable: false,
    outcome: 'none',
    meaning:
      'This change of the members, the leader or the cluster version is not possible. The message says why.',
  },
  CHANGE_UNSAFE: {
    http: 422,
    grpc: 3,
    retryable: false,
    outcome: 'none',
    meaning:
      'After this change the cluster would stop, or would not survive a failure. `tolerance` says how many voters may fail before and after it.',
  },
  CHANGE_UNFINISHED: {
    http: 504,
    grpc: 4,
    retryable: true,
    outcome: 'unknown',
    meaning:
      'The change did not end in time, and a part of it may be made. The message says what it waits for. Repeat the request to go on.',
  },
  INTERNAL: {
    http: 500,
    grpc: 13,
    retryable: false,
    outcome: 'unknown',
    meaning: 'This is a defect of the server. Its log has the details.',
  },
} as const satisfies Readonly<Record<string, ErrorSpec>>;

export type ErrorCode = keyof typeof ERROR_CODES;

/** A request that is refused for what it says. Expected: never logged as an error. */
export class InvalidRequestError extends Error {
  override readonly name = 'InvalidRequestError';
  readonly code = 'INVALID_REQUEST';
  readonly outcome = 'none';
}

/** The tables of docs/errors.md. */
export function errorsTable(): string {
  const lines = ['| code | HTTP | gRPC | retry | outcome | meaning |', '|---|---|---|---|---|---|'];
  for (const [code, spec] of Object.entries(ERROR_CODES)) {
    const retry = spec.retryable ? 'yes' : 'no';
    lines.push(
      `| \`${code}\` | ${spec.http} | ${spec.grpc} | ${retry} | ${spec.outcome} | ${spec.meaning} |`,
    );
  }
  return lines.join('\n');
}
