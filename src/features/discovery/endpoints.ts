// The addresses under which this node registers in Consul or Nacos.

import { networkInterfaces } from 'node:os';
import { type HostPort, parseAddress } from '../../base/addresses.ts';
import { itemsOf } from '../../base/parse.ts';

export interface OwnEndpoint extends HostPort {
  readonly scheme: string;
}

/** `text` is discovery.endpoint: `host:port`, or for kratos a list of URLs. */
export function endpointsIn(text: string): readonly OwnEndpoint[] {
  return itemsOf(text).flatMap((item) => {
    const [, scheme = 'grpc', address = ''] = /^(?:(\w+):\/\/)?([^?]*)/.exec(item) ?? [];
    const hostPort = parseAddress(address);
    if (hostPort === undefined) return [];
    return {
      scheme,
      host: hostPort.host === '0.0.0.0' ? ownAddress() : hostPort.host,
      port: hostPort.port,
    };
  });
}

/** Finds this node's address in the same way as go-zero. */
function ownAddress(): string {
  const first = Object.values(networkInterfaces())
    .flat()
    .find((one) => one?.family === 'IPv4' && !one.internal);
  return process.env['POD_IP'] || (first?.address ?? '127.0.0.1');
}
