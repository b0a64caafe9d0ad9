// Detects a response that belongs to another request, as from a proxy that caches or mixes up
// responses. Pure.
//
// Source: docs/reference/errors.md, "A response for another gid".

import { unescape as decodeLeniently } from 'node:querystring';
import { CoordinatorError } from '../core/errors.ts';
import { isJsonObject, type JsonObject } from '../core/realms.ts';

/** A node returns this header as it came. dtm does not. */
export const GID_HEADER = 'assent-gid';

/** A longer gid is invalid, and the node must get the chance to say so. */
const GID_CHARS_MAX = 128;

/** The gid in a request's body or query. Empty if it has none. */
export function askedGid(route: string, body: JsonObject | undefined): string {
  const query = route.split('?')[1];
  const gid = body?.['gid'] ?? (query && new URLSearchParams(query).get('gid'));
  return typeof gid === 'string' ? gid : '';
}

/** Empty if the request goes without the header. */
export function gidHeaderOf(gid: string): string {
  // The buffer replaces a lone surrogate, for which the encoder would throw.
  return gid.length > GID_CHARS_MAX ? '' : encodeURIComponent(Buffer.from(gid).toString());
}

/** @throws CoordinatorError */
export function checkEchoedGid(asked: string, echoed: string | undefined): void {
  if (echoed !== undefined && echoed !== gidHeaderOf(asked))
    throw otherGidError(asked, decodeLeniently(echoed));
}

/** Checks the record in a response, which dtm has too. @throws CoordinatorError */
export function checkRecordGid(asked: string, { transaction }: JsonObject): void {
  const named = isJsonObject(transaction) ? transaction['gid'] : undefined;
  if (typeof named === 'string') checkNamedGid(asked, named);
}

/** @throws CoordinatorError */
export function checkNamedGid(asked: string, named: string): void {
  if (asked !== '' && named !== '' && named !== asked) throw otherGidError(asked, named);
}

function otherGidError(asked: string, named: string): CoordinatorError {
  const request = asked === '' ? 'no gid' : `the gid ${asked}`;
  const message = `the response is for the gid ${named.slice(0, GID_CHARS_MAX)}, but the request was for ${request}`;
  return new CoordinatorError(message, 200, 'unknown');
}
