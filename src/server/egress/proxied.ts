// Connects a node's outgoing HTTP requests through a proxy, under the egress policy.

import { connect, isIP, type Socket } from 'node:net';
import { type buildConnector, errors } from 'undici';
import { addressText, type HttpProxy } from '../../base/addresses.ts';
import { instanceOf, resolvedOrUnknown } from '../participants/discovery/resolve.ts';
import { Tunnel } from '../threads/index.ts';
import type { Network } from './network.ts';

interface ProxyRoute {
  readonly egress: Network;
  readonly url: URL;
  readonly proxy: HttpProxy;
  readonly timeoutMs: number;
  /** Adds TLS to a tunnel. */
  readonly dial: buildConnector.connector;
}

/** `onConnected` receives the address for which the policy has allowed the destination. */
export function proxiedConnector(
  { egress, url, proxy, timeoutMs, dial }: ProxyRoute,
  onConnected: (socket: Socket, address: string) => void,
): buildConnector.connector {
  const { lookup } = egress;
  const destination = instanceOf(url.origin);
  const resolve = egress.guard(resolvedOrUnknown(lookup), url.origin);
  const open = (address: string, ...[options, done]: Parameters<buildConnector.connector>) => {
    const isPlain = url.protocol === 'http:';
    const socket = isPlain
      ? connect({ host: proxy.host, port: proxy.port, lookup, noDelay: true })
      : (new Tunnel(proxy, addressText(destination), lookup) as unknown as Socket);
    const timer = setTimeout(() => {
      socket.destroy(new errors.ConnectTimeoutError(`no connection through the proxy in time`));
    }, timeoutMs);
    const failed = (error: Error): void => {
      clearTimeout(timer);
      done(error, null);
    };
    const opened: buildConnector.Callback = (...result) => {
      if (result[0] === null) onConnected(result[1], address);
      done(...result);
    };
    socket.once('error', failed).once('connect', () => {
      clearTimeout(timer);
      socket.off('error', failed);
      if (isPlain) opened(null, socket);
      else dial({ ...options, httpSocket: socket }, opened);
    });
  };
  return (options, done) => {
    if (isIP(destination.host) !== 0) open(destination.host, options, done);
    else
      resolve(destination.host, {}, (error, address) => {
        if (error === null) open(address as string, options, done);
        else done(error, null);
      });
  };
}
