// Recognizes an incoming request as a branch call made by a node, whatever route it took. Pure.
//
// The egress policy cannot see that a load balancer leads back to the cluster. Headers alone do not
// show it either: a service may pass all that it was called with on to the coordinator, when it
// registers a branch of its own. But it does not pass on the query, which every call has
// (docs/protocol.md §4.2, §4.3). A redirect can drop the query, so one that seems to lead to a
// coordinator is marked.

import { unescape as percentDecoded } from 'node:querystring';
import { isCallOfNode } from './http/call-headers.ts';

const REDIRECT_MARK = 'assent-redirected';
/** Anywhere in a path, because a proxy may take a prefix away or normalize the path. */
const COORDINATOR_WORDS = /dtmsvr|json-rpc/i;
const ROUTES_OF_SERVICES = /^\/api\/(?:dtmsvr\/|json-rpc)/;

/** The headers with which a redirect to `url` is followed. */
export function markedForRedirect(headers: string[], url: URL): string[] {
  const isSuspect = COORDINATOR_WORDS.test(percentDecoded(url.pathname));
  return isSuspect ? [REDIRECT_MARK, '1', ...headers] : headers;
}

/** Whether a request must be refused as a transaction's step. `target`: its path and query. */
export function isCallLoop(headers: Readonly<Record<string, unknown>>, target: string): boolean {
  if (!isCallOfNode(headers)) return false;
  const [path = ''] = target.split('?', 1);
  if (!ROUTES_OF_SERVICES.test(path)) return path !== '/api/ping';
  const query = new URLSearchParams(target.slice(path.length));
  return query.has('branch_id') || query.has('method') || headers[REDIRECT_MARK] !== undefined;
}
