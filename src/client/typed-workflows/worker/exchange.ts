// Sends the HTTP request of a typed workflow's step as the cluster would: it follows redirects, and
// decodes the body.

import { Decompressor } from '../../../shared/compression/decompressor.ts';
import { redacted } from '../../../shared/credentials/redaction.ts';
import type { Redirection } from '../../../shared/responses/gateway-pages.ts';
import { type BranchCall, branchUrl } from '../../branches/branch-caller.ts';
import type { HttpRequest } from '../../coordinator/http-request.ts';
import type { HttpResponse } from '../../coordinator/http-response.ts';
import type { ServiceResponse } from './response.ts';

const REDIRECTS: readonly number[] = [301, 302, 303, 307, 308];
const REDIRECTS_MAX = 10;
/** Bounds the memory of one response. Far above the size of a step result that can be recorded. */
const BODY_BYTES_MAX = 16 * 1024 * 1024;

export async function exchange(
  send: (request: HttpRequest) => Promise<HttpResponse>,
  call: BranchCall,
): Promise<ServiceResponse> {
  const { signal } = call;
  const first = branchUrl(call);
  let { method = 'POST', payload: body, headers } = call;
  let redirection: Redirection | undefined;
  let hasLeftOrigin = false;
  const redirectedFrom: string[] = [];
  for (let count = 0; ; count += 1) {
    const url = redirection?.to.href ?? first;
    const response = await send({
      method,
      url,
      body,
      headers,
      signal,
      rawBytesMax: BODY_BYTES_MAX,
      branch: call,
      hasLeftOrigin,
      redirectedFrom,
    });
    const { status, raw } = response;
    const to = count < REDIRECTS_MAX ? redirectOf(response, url) : undefined;
    if (to === undefined)
      return {
        status,
        text: await textOf(response),
        retryAfter: raw?.retryAfter,
        receipt: raw?.receipt,
        verdict: raw?.verdict,
        redirection,
      };
    redirectedFrom.push(url);
    hasLeftOrigin ||= to.origin !== new URL(first).origin;
    // Any header may be a credential, so none goes to another host.
    if (!isSameHost(new URL(url), to)) headers = undefined;
    if (status < 307) [method, body] = ['GET', undefined];
    redirection = {
      from: new URL(first),
      to,
      lostBody: body === undefined,
      isRepeated: body !== undefined,
    };
  }
}

async function textOf({ status, bytes, raw }: HttpResponse): Promise<string | undefined> {
  if (raw?.isCut === true) return undefined;
  const coded = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const decoded = await new Decompressor(BODY_BYTES_MAX).decode(coded, raw?.coding ?? '');
  return decoded && redacted(decoded.toString(), raw?.echoes ?? [], status < 300);
}

function redirectOf({ status, raw }: HttpResponse, url: string): URL | undefined {
  const location = REDIRECTS.includes(status) ? (raw?.location ?? '') : '';
  const to = location !== '' && URL.canParse(location, url) ? new URL(location, url) : undefined;
  return to?.protocol === 'http:' || to?.protocol === 'https:' ? to : undefined;
}

function isSameHost(from: URL, to: URL): boolean {
  return from.hostname === to.hostname && (from.protocol === 'http:' || to.protocol === 'https:');
}
