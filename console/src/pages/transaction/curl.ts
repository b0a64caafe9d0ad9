// A branch call as a curl command, with the request that a node sends (docs/internals/protocol.md §4.2).

import { quote } from '../../ui/escaping.ts';
import type { Detail, Row } from './model.ts';

/** Headers that a node does not forward, and names that curl would read as a file. */
const OMITTED_HEADERS =
  /^(@.*|accept-encoding|assent-options|assent-park-after-retries|assent-step-timeouts|connection|content-length|expect|host|keep-alive|proxy-connection|te|trailer|transfer-encoding|upgrade)$/i;

export function base64Of(text: string): string {
  return btoa(
    Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(''),
  );
}

/**
 * The steps of a workflow are called by its client, and other protocols wrap the payload. A keyed
 * call that differed from the node's could charge twice.
 */
export function isPlainHttp({ protocol, type }: Detail, { url, idempotencyKey }: Row): boolean {
  if (idempotencyKey !== undefined) return false;
  return (
    protocol !== 'json-rpc' && type !== 'workflow' && /^https?:/i.test(url) && URL.canParse(url)
  );
}

/** The detail must have been read with its payloads. */
export function curlOf({ gid, type, data }: Detail, row: Row): string {
  const { url, branchId, op, payload } = row;
  const address = new URL(url);
  const query = new URLSearchParams({ branch_id: branchId, gid, op, trans_type: type });
  address.search += `${address.search === '' ? '' : '&'}${query.toString()}`;
  address.hash = '';
  const headers = new Map([
    ['content-type', 'application/json'],
    ['accept', 'application/json'],
  ]);
  // Curl sends line breaks as they are, so they could begin a second request.
  for (const [name, value] of [data?.headers, row.headers].flatMap((some) =>
    Object.entries(some ?? {}),
  ))
    if (!OMITTED_HEADERS.test(name) && !/[\r\n:]/.test(name) && !/[\r\n]/.test(value))
      headers.set(name.toLowerCase(), value);
  // The URL can be that of a node, which would take a request without this mark for one of its local admin.
  headers.set('assent-call', '1');
  const line = [
    `curl -i --globoff ${quote(address.href)}`,
    ...[...headers].map(
      ([name, value]) => `-H ${quote(value === '' ? `${name};` : `${name}: ${value}`)}`,
    ),
  ].join(' ');
  if (payload === null || payload.data === '')
    return type === 'xa' ? `${line} --data-raw ''` : line;
  return payload.encoding === 'utf8'
    ? `${line} --data-raw ${quote(payload.data)}`
    : `printf %s ${quote(payload.data)} | base64 -d | ${line} --data-binary @-`;
}
