// Resolves a target service once to its addresses and ports, through DNS or a `Directory` (a source
// of service discovery).
//
// Invariant: NXDOMAIN removes a host's addresses, because they may belong to another service by
// now. After any other lookup error, the host keeps its last known addresses.

import { ADDRCONFIG } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import { addressText, type HttpProxy } from '../../../base/addresses.ts';
import { asError } from '../../../base/errors.ts';
import { isOnlyHttp } from '../../../engine/transaction/index.ts';
import type { Directory, Instance } from './directory.ts';
import type { ResolvedAddress } from './endpoint.ts';

export interface ResolverDeps {
  /** Shared by all callers (name-lookups.ts). */
  readonly lookup: LookupFunction;
  readonly directories?: readonly Directory[];
  /** Undefined: the URL is dialled directly. */
  readonly proxyFor?: (url: URL) => HttpProxy | undefined;
}

export interface Resolution {
  readonly resolvedAddresses: readonly ResolvedAddress[];
  /** Why some or all of the addresses are stale. */
  readonly error: Error | undefined;
}

/** Bounds the instances of a target, and the addresses of each. */
export const RESOLVED_ADDRESSES_MAX = 64;

/** From a range for documentation (RFC 5737), so no address in an allowlist matches it. */
const UNKNOWN_ADDRESS = '192.0.2.0';

/**
 * A lookup that yields `UNKNOWN_ADDRESS` instead of failing, for names that may resolve only at a
 * proxy. The egress policy checks their addresses, but they are never dialled.
 */
export function resolvedOrUnknown(lookup: LookupFunction): LookupFunction {
  return (name, options, done) =>
    lookup(name, { ...options, all: true }, (error, found) => {
      const isFound = error === null && found.length > 0;
      done(null, isFound ? found : [{ address: UNKNOWN_ADDRESS, family: 4 }]);
    });
}

export function protocolOf(target: string): string {
  return /^https?:(?=\/\/)/.exec(target)?.[0] ?? (isOnlyHttp(target) ? 'http:' : 'grpc:');
}

/** The host and port in the target itself, without service discovery. */
export function instanceOf(target: string): Instance {
  const protocol = protocolOf(target);
  const url = new URL(protocol === 'grpc:' ? `grpc://${target}` : target);
  const host = url.hostname.replace(/^\[|\]$/g, '');
  const usualPort = protocol === 'http:' ? 80 : 443;
  const port = url.port === '' ? usualPort : Number(url.port);
  return { host, port, name: host, weight: 1, priority: 0 };
}

export function directoryOf({ directories }: ResolverDeps, target: string): Directory | undefined {
  return directories?.find((one) => one.lists(target));
}

/** Never rejects. */
export async function resolveTarget(
  deps: ResolverDeps,
  target: string,
  known: readonly ResolvedAddress[],
): Promise<Resolution> {
  try {
    const listed = await directoryOf(deps, target)?.find(target);
    const instances = listed ?? [instanceOf(target)];
    const protocol = protocolOf(target);
    // Like Node's `connect`, skips address families that this machine lacks. An egress policy
    // written for an IPv4-only machine would forbid the IPv6 addresses.
    const hints = protocol === 'http:' ? ADDRCONFIG : 0;
    const lookup: LookupFunction = (name, options, done) =>
      deps.lookup(name, { ...options, hints }, done);
    const each = await Promise.all(
      instances
        .filter(
          ({ name, port }) =>
            port > 0 && URL.canParse(`grpc://${addressText({ host: name, port })}`),
        )
        // Name servers shuffle their records. Sorting makes the limit keep the same ones each time.
        .sort((a, b) => a.priority - b.priority || a.host.localeCompare(b.host) || a.port - b.port)
        .slice(0, RESOLVED_ADDRESSES_MAX)
        .map((instance) => {
          const url = `${protocol}//${addressText({ host: instance.name, port: instance.port })}`;
          const isProxied = deps.proxyFor?.(new URL(url)) !== undefined;
          const resolve = isProxied ? resolvedOrUnknown(lookup) : lookup;
          return resolveInstance(instance, resolve, known, instances.length > 1);
        }),
    );
    const all = each.flatMap(({ resolvedAddresses }) => resolvedAddresses);
    return {
      resolvedAddresses: listed === undefined && protocol !== 'grpc:' ? byFamily(all) : all,
      error: each.find(({ error }) => error !== undefined)?.error,
    };
  } catch (error) {
    return { resolvedAddresses: known, error: asError(error) };
  }
}

/**
 * Makes the second address family only a fallback, as other HTTP clients do. An operator who uses
 * those would not notice that another process listens on that family, or that the service rejects
 * this machine's address in it.
 */
function byFamily(resolvedAddresses: readonly ResolvedAddress[]): readonly ResolvedAddress[] {
  const family = isIP(resolvedAddresses[0]?.address ?? '');
  return resolvedAddresses.map((one) =>
    isIP(one.address) === family ? one : { ...one, priority: 1 },
  );
}

/** If there are several instances, each one's weight is split among its addresses. */
function resolveInstance(
  instance: Instance,
  lookup: LookupFunction,
  known: readonly ResolvedAddress[],
  isAmongOthers: boolean,
): Promise<Resolution> {
  const { host } = instance;
  return new Promise((resolve) => {
    const found = (all: readonly string[], error?: Error): void => {
      const addresses = [...new Set(all)].slice(0, RESOLVED_ADDRESSES_MAX);
      const weight = instance.weight / (isAmongOthers ? addresses.length : 1);
      resolve({
        resolvedAddresses: addresses.map((address) => ({ ...instance, address, weight })),
        error,
      });
    };
    if (isIP(host) !== 0) {
      found([host]);
      return;
    }
    lookup(host, { all: true }, (error, result) => {
      if (error === null) found(typeof result === 'string' ? [result] : addressesOf(result));
      else if (error.code === 'ENOTFOUND') found([]);
      else found(addressesOf(known.filter((one) => one.host === host)), error);
    });
  });
}

function addressesOf(some: readonly { readonly address: string }[]): string[] {
  return some.map(({ address }) => address);
}
