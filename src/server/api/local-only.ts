// Who may use the routes of /v1 that change the cluster or return payloads: programs on the machine of the node.
//
// Nobody is authenticated, so the address is all that we know of a client. A browser on this machine has that address,
// too. A foreign page can make it send requests, which `Origin` and `Sec-Fetch-Site` show. And it can read the answers if
// its own name is made to point here, which `Host` shows. A proxy on this machine lends its address to everybody, so
// requests that say that they were passed on are refused as well. So are the calls of nodes, because any client
// can name such a route as a step of a saga.

import type { IncomingMessage } from 'node:http';
import { isCallOfNode } from '../../engine/index.ts';
import { isLoopback } from '../config/checks.ts';
import { type Answer, errorAnswer } from './answer.ts';

/** The server ignores further headers, so those of a proxy could be hidden behind so many. */
export const HEADERS_MAX = 100;

const PROXY_HEADERS = ['forwarded', 'x-forwarded-for', 'x-real-ip', 'via'] as const;

/** Undefined: the request may be served. */
export function refusalOfStranger(request: IncomingMessage): Answer | undefined {
  const reason = strangenessOf(request);
  if (reason === undefined) return undefined;
  const message = `this route only answers programs on the machine of the node, but ${reason}`;
  return errorAnswer('LOCAL_ONLY', message);
}

function strangenessOf({ socket, headers, rawHeaders }: IncomingMessage): string | undefined {
  const address = (socket.remoteAddress ?? '').replace(/^::ffff:/, '');
  if (!isLoopback(address)) return `the request came from ${address}`;
  if (rawHeaders.length >= 2 * HEADERS_MAX) return 'the request has too many headers to check them';
  const { host = '', origin, 'sec-fetch-site': site = 'none' } = headers;
  if (!isLoopback(host.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1'))) {
    return `the header Host is "${host.slice(0, 80)}", and not localhost or a loopback address`;
  }
  const isForeignSite = site !== 'none' && site !== 'same-origin';
  if (isForeignSite || (origin !== undefined && origin !== `http://${host}`)) {
    return 'the request came from a foreign web page';
  }
  const passedOn = PROXY_HEADERS.find((name) => headers[name] !== undefined);
  if (passedOn !== undefined) return `the header ${passedOn} shows that a proxy has passed it on`;
  if (isCallOfNode(headers)) return 'the request is a step of a transaction';
  return undefined;
}
