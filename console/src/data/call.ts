// One request to /v1, without retries.

import type { EndpointName, InputOf, ResponseOf } from '../../../src/contract/index.ts';
import { createStore } from '../store.ts';
import { href, pathPrefix, type Query } from './address.ts';
import { now, setClock } from './clock.ts';

/** A node serves this from memory, so a timeout means that the node is down or frozen. */
const PROBE = 'GET /v1/node';
const PROBE_TIMEOUT_MS = 6_000;
const READ_TIMEOUT_MS = 20_000;
const CHANGE_TIMEOUT_MS = 45_000;
/** A new member has five minutes to catch up. */
const MEMBERS_TIMEOUT_MS = 330_000;
const UNCERTAIN = ['NO_ANSWER', 'OUTCOME_UNKNOWN', 'CHANGE_UNFINISHED', 'INTERNAL'];

export class ApiError extends Error {
  readonly code: string;
  /** 0 if no node responded. */
  readonly status: number;
  /** A change was sent, and its outcome is unknown. */
  readonly isOutcomeUnknown: boolean;

  constructor(code: string, status: number, message: string, isMutating = false) {
    super(message);
    this.code = code;
    this.status = status;
    this.isOutcomeUnknown = isMutating && UNCERTAIN.includes(code);
  }
}

/** While the node is unreachable, the time of its last response. */
export const lostSinceMs = createStore<number | null>(null);
/** Who is logged in. Null means nobody, and undefined that it is not known yet. */
export const identity = createStore<ResponseOf<'GET /v1/whoami'> | null | undefined>(undefined);

/** A token that could not be exchanged for a cookie. It goes with each request, until the page is left. */
export const heldToken = createStore<string | undefined>(undefined);

identity.subscribe(() => {
  if (identity.get() !== null) return;
  heldToken.set(undefined);
  lostSinceMs.set(null);
});

let respondedMs = now();
let isProbing = false;

/** One request can fail for reasons of its own, so only the probe says whether the node is lost. */
function probe(): void {
  if (isProbing || !identity.get()?.permissions.includes('status:read')) return;
  isProbing = true;
  const end = (): void => {
    isProbing = false;
  };
  call(PROBE, {}).then(end, end);
}

function requestFor(name: EndpointName, input: Query, token: string | undefined): Request {
  const [method = '', pattern = ''] = name.split(' ');
  const path =
    pathPrefix() +
    pattern.replace(/\{(\w+)\}/, (_, field: string) => {
      const value = String(input[field] ?? '');
      // A browser normalizes dot segments however they are encoded, and would request another path.
      if (/^\.{0,2}$/.test(value)) {
        throw new ApiError(
          'INVALID_REQUEST',
          400,
          `A browser cannot ask for the ${field} "${value}".`,
        );
      }
      return encodeURIComponent(value);
    });
  const fields = Object.fromEntries(
    Object.entries(input).filter(([field]) => !pattern.includes(`{${field}}`)),
  );
  const headers = new Headers();
  const csrf = identity.get()?.csrf;
  if (csrf && method !== 'GET') headers.set('assent-csrf', csrf);
  if (token !== undefined) headers.set('authorization', `Bearer ${token}`);
  if (method !== 'POST') return new Request(href(path, fields), { method, headers });
  headers.set('content-type', 'application/json');
  return new Request(path, { method, headers, body: JSON.stringify(fields) });
}

function timeoutOf(name: EndpointName): number {
  if (name === PROBE) return PROBE_TIMEOUT_MS;
  if (name.startsWith('GET')) return READ_TIMEOUT_MS;
  return name.startsWith('POST /v1/members') ? MEMBERS_TIMEOUT_MS : CHANGE_TIMEOUT_MS;
}

async function exchange(request: Request, signal: AbortSignal) {
  const response = await fetch(request, { signal, cache: 'no-store' });
  const body = (await response.json()) as { code?: string; message?: string; nowMs?: number };
  if (!response.ok && typeof body.code !== 'string') throw new Error('a proxy has answered');
  return { response, body };
}

export async function call<N extends EndpointName>(
  name: N,
  input: InputOf<N>,
  signal?: AbortSignal,
  token = heldToken.get(),
): Promise<ResponseOf<N>> {
  const fields = input as Query;
  const request = requestFor(name, fields, token);
  const isMutating = request.method !== 'GET' && fields['dryRun'] !== true;
  const requester = identity.get();
  const timeout = AbortSignal.timeout(timeoutOf(name));
  const { response, body } = await exchange(
    request,
    signal ? AbortSignal.any([signal, timeout]) : timeout,
  ).catch(() => {
    signal?.throwIfAborted();
    if (name === PROBE) lostSinceMs.set(respondedMs);
    else probe();
    throw new ApiError('NO_ANSWER', 0, '', isMutating);
  });
  if (body.nowMs !== undefined) setClock(body.nowMs);
  respondedMs = now();
  if (name === PROBE) lostSinceMs.set(null);
  if (response.ok) return body as ResponseOf<N>;
  // A late 401 for the previous login, or a mistyped token, does not end the current login.
  if (response.status === 401 && requester === identity.get() && !name.includes('/login'))
    identity.set(null);
  throw new ApiError(body.code ?? '', response.status, body.message ?? '', isMutating);
}
