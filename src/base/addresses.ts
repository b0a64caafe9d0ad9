// Formats and parses `host:port` addresses, as the cluster configuration stores them.

import { isIPv6 } from 'node:net';

export interface HttpProxy extends HostPort {
  /** The value of Proxy-Authorization. */
  readonly authorization: string | undefined;
}

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

const ADDRESS = /^(?:\[([^\]]{2,80})\]|([\w.-]{1,253})):([1-9]\d{0,4})$/;

export function addressText({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Returns undefined unless the text is `host:port` or `[IPv6]:port`. */
export function parseAddress(text: string): HostPort | undefined {
  const [, bracketed, name, digits] = ADDRESS.exec(text) ?? [];
  const host = bracketed !== undefined && isIPv6(bracketed) ? bracketed : name;
  const port = Number(digits);
  return host === undefined || port > 65_535 ? undefined : { host, port };
}
