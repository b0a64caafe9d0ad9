// Determines a client's address behind trusted proxies, and applies the allowlist and denylist.

import { parseIp } from '../../base/ip.ts';
import { itemsOf } from '../../base/parse.ts';
import { type AddressRange, rangeOf } from '../config/access-lists.ts';
import type { Config } from '../config/index.ts';
import type { RequestHead } from '../listener/access-control.ts';
import { mayHaveTruncatedHeaders, peerOf } from './request-head.ts';

/** The address of a client that its proxy has not named in a trustworthy way. No list admits it. */
const UNKNOWN = 'unknown';
const PROXIES_MAX = 16;
const CACHED_MAX = 4_096;

function rangesOf(list: string): readonly AddressRange[] {
  return itemsOf(list)
    .map(rangeOf)
    .filter((range) => range !== undefined);
}

function isIn(address: AddressRange[0] | undefined, ranges: readonly AddressRange[]): boolean {
  return ranges.some((range) => address?.kind() === range[0].kind() && address.match(range));
}

/** The IP allowlist, denylist, trusted networks and trusted proxies of the `security` settings. */
export class AddressLists {
  readonly #allowed: readonly AddressRange[];
  readonly #denied: readonly AddressRange[];
  readonly #proxies: readonly AddressRange[];
  readonly #trusted: readonly AddressRange[];
  /** Parsing an address costs more than the rest of a request's authorization. */
  readonly #isTrusted = new Map<string, boolean>();

  constructor({ security }: Config) {
    this.#allowed = rangesOf(security.allowedAddresses);
    this.#denied = rangesOf(security.deniedAddresses);
    this.#proxies = rangesOf(security.trustedProxies);
    this.#trusted = rangesOf(security.trustedNetworks);
  }

  /** Whether the client needs no credentials to run transactions. */
  trusts(client: string): boolean {
    if (this.#trusted.length === 0) return false;
    let isTrusted = this.#isTrusted.get(client);
    if (isTrusted === undefined) {
      if (this.#isTrusted.size >= CACHED_MAX) this.#isTrusted.clear();
      isTrusted = isIn(parseIp(client), this.#trusted);
      this.#isTrusted.set(client, isTrusted);
    }
    return isTrusted;
  }

  /** Each proxy appends its client. Entries before the last untrusted address can be spoofed. */
  clientOf(head: RequestHead): string {
    const peer = peerOf(head);
    if (this.#proxies.length === 0 || !isIn(parseIp(peer), this.#proxies)) return peer;
    if (mayHaveTruncatedHeaders(head)) return UNKNOWN;
    const hops = String(head.headers['x-forwarded-for'] ?? peer)
      .split(',')
      .slice(-PROXIES_MAX);
    let client: AddressRange[0] | undefined;
    for (const hop of hops.reverse()) {
      // Some proxies add the port.
      client = parseIp(hop.trim().replace(/^\[(.*)\](?::\d+)?$|^([\d.]+):\d+$/, '$1$2'));
      if (!isIn(client, this.#proxies)) break;
    }
    return client?.toString() ?? UNKNOWN;
  }

  admits(client: string): boolean {
    if (this.#allowed.length + this.#denied.length === 0) return true;
    const address = parseIp(client);
    if (address === undefined || isIn(address, this.#denied)) return false;
    return this.#allowed.length === 0 || isIn(address, this.#allowed);
  }
}
