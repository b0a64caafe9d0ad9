// IP addresses of clients and sockets.

import { isIP, type Socket } from 'node:net';
import ipaddr from 'ipaddr.js';

export function parseIp(address: string): ipaddr.IPv4 | ipaddr.IPv6 | undefined {
  const [plain = ''] = address.split('%');
  return isIP(plain) !== 0 && ipaddr.isValid(plain) ? ipaddr.process(plain) : undefined;
}

/** The rate-limiting key of a client. An IPv6 host can use any address of its /64. */
export function networkOf(address: string): string {
  return (
    (address.includes(':') ? parseIp(address)?.toByteArray().slice(0, 8).join() : undefined) ??
    address
  );
}

/**
 * Detects a TCP self-connect, which keeps others from listening on the port. Check right after
 * connecting, and reset it: a normal close would hold the port for a minute.
 */
export function isSelfConnect({
  localPort,
  remotePort,
  localAddress,
  remoteAddress,
}: Socket): boolean {
  return localPort !== undefined && localPort === remotePort && localAddress === remoteAddress;
}
