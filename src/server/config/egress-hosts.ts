// Normalizes and classifies the host of a URL, in any notation. Pure.

import { isIP } from 'node:net';
import ipaddr from 'ipaddr.js';

export type Address = ipaddr.IPv4 | ipaddr.IPv6;
export type Range = readonly [base: Address, bits: number];

/** Returns undefined for a DNS name. An IPv4-mapped IPv6 address becomes the IPv4 address. */
export function addressOf(host: string): Address | undefined {
  const bare = host.replace(/^\[|(%.*|\])$/g, '');
  if (isIP(bare) === 0) return undefined;
  // The library would read ::1.2.3.4 as mapped, and a URL has no such form.
  return ipaddr.process(
    isIP(bare) === 4 ? bare : new URL(`http://[${bare}]`).hostname.slice(1, -1),
  );
}

/** Normalizes a host: `0x7f.1` is `127.0.0.1`, and `Shop.Example.` is `shop.example`. */
export function normalizeHost(host: string): string {
  const url = `http://${host}`;
  const read = URL.canParse(url) ? new URL(url).hostname : host.toLowerCase();
  return addressOf(read)?.toString() ?? read.replace(/\.$/, '');
}

export function isIn(address: Address, [base, bits]: Range): boolean {
  return address.kind() === base.kind() && address.match(base, bits);
}

const LAST_FOUR = [12, 13, 14, 15];
/** IPv6 ranges that lead to an IPv4 address, and the bytes that hold it. */
const IPV4_EMBEDDINGS: readonly (readonly [Range, readonly number[]])[] = [
  [ipaddr.parseCIDR('::/96'), LAST_FOUR],
  [ipaddr.parseCIDR('::ffff:0:0:0/96'), LAST_FOUR],
  [ipaddr.parseCIDR('64:ff9b::/96'), LAST_FOUR],
  [ipaddr.parseCIDR('2002::/16'), [2, 3, 4, 5]],
  // Each network chooses the length of its own prefix for NAT64 (RFC 6052 §2.2), so all are tried.
  ...[LAST_FOUR, [9, 10, 11, 12], [7, 9, 10, 11], [6, 7, 9, 10]].map(
    (offsets) => [ipaddr.parseCIDR('64:ff9b:1::/48'), offsets] as const,
  ),
];

/** The address, and every IPv4 address to which a gateway could take a connection to it. */
export function equivalentAddresses(address: Address): readonly Address[] {
  const bytes = address.toByteArray();
  const embedded = IPV4_EMBEDDINGS.filter(([range]) => isIn(address, range))
    .map(([, offsets]) => offsets.map((offset) => bytes[offset] ?? 0))
    // A leading zero byte is only prefix padding, as in ::1. No gateway routes to such an address.
    .filter(([first]) => first !== 0);
  return [address, ...embedded.map((octets) => new ipaddr.IPv4(octets))];
}

const METADATA = 'the metadata service of a cloud';
const DANGEROUS_RANGES = Object.entries({
  '0.0.0.0/8': 'an unspecified address',
  '::/128': 'an unspecified address',
  '169.254.0.0/16': 'link-local, where clouds have their metadata service',
  'fe80::/10': 'link-local',
  'fd00:ec2::/32': METADATA,
  'fd20:ce::254/128': METADATA,
  '100.100.100.200/32': METADATA,
  '168.63.129.16/32': METADATA,
  '192.0.0.192/32': METADATA,
  '224.0.0.0/4': 'a multicast address',
  'ff00::/8': 'a multicast address',
  '240.0.0.0/4': 'a reserved address',
  '2001::/32': 'a Teredo tunnel',
}).map(([range, what]) => ({ range: ipaddr.parseCIDR(range), what }));

/** Describes the address if no service belongs there, such as a cloud's metadata service. */
export function describeIfDangerous(address: Address): string | undefined {
  return DANGEROUS_RANGES.find(({ range }) => isIn(address, range))?.what;
}

const LOOPBACK = ['127.0.0.0/8', '0.0.0.0/8', '::/127'].map((range) => ipaddr.parseCIDR(range));

/** Whether a connection to it stays on this machine, whichever addresses the machine has. */
export function isLoopbackAddress(address: Address): boolean {
  return LOOPBACK.some((range) => isIn(address, range));
}

/** Whether the name is reserved for loopback (RFC 6761 §6.3). */
export function isLoopbackName(name: string): boolean {
  return name === 'localhost' || name.endsWith('.localhost');
}
