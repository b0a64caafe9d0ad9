// Resolves a target once to its addresses and ports.
//
// Invariant: "there is no such name" is a response, because its old addresses may belong to another
// service by now. Every other error of a lookup says nothing, and what was known of that host
// stays.

import { ADDRCONFIG } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import { addressText, type HttpProxy } from '../../../base/addresses.ts';
import { asError } from '../../../base/errors.ts';
import { isOnlyHttp } from '../../../engine/transaction/index.ts';
import type { Directory, Instance } from './directory.ts';
import type { Place } from './endpoint.ts';

export interface NamePorts {
  /** The same for all callers (name-lookups.ts). */
  readonly lookup: LookupFunction;
  readonly directories?: readonly Directory[];
  /** Undefined: it is dialled directly. */
  readonly proxyFor?: (url: URL) => HttpProxy | undefined;
}

export interface Found {
  readonly places: readonly Place[];
  /** Why some or all of them are only those that were known. */
  readonly error: Error | undefined;
}

/** Of the instances of a target, and of the addresses of each (P8). */
export const PLACES_MAX = 64;

/** From a range for documentation (RFC 5737), so no address in an allowlist matches it. */
const UNKNOWN_ADDRESS = '192.0.2.0';

/** For names that may resolve only at a proxy. Their addresses are checked, and never dialled. */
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

/** The host and the port that a target names by itself. */
export function instanceOf(target: string): Instance {
  const protocol = protocolOf(target);
  const url = new URL(protocol === 'grpc:' ? `grpc://${target}` : target);
  const host = url.hostname.replace(/^\[|\]$/g, '');
  const usualPort = protocol === 'http:' ? 80 : 443;
  const port = url.port === '' ? usualPort : Number(url.port);
  return { host, port, name: host, weight: 1, priority: 0 };
}

export function directoryOf({ directories }: NamePorts, target: string): Directory | undefined {
  return directories?.find((one) => one.lists(target));
}

/** It never rejects. */
export async function findPlaces(
  ports: NamePorts,
  target: string,
  known: readonly Place[],
): Promise<Found> {
  try {
    const listed = await directoryOf(ports, target)?.find(target);
    const instances = listed ?? [instanceOf(target)];
    const protocol = protocolOf(target);
    // Like Node's `connect`. A policy for an IPv4-only machine would forbid the other addresses.
    const hints = protocol === 'http:' ? ADDRCONFIG : 0;
    const lookup: LookupFunction = (name, options, done) =>
      ports.lookup(name, { ...options, hints }, done);
    const each = await Promise.all(
      instances
        .filter(
          ({ name, port }) =>
            port > 0 && URL.canParse(`grpc://${addressText({ host: name, port })}`),
        )
        // Name servers shuffle their responses, and of too many the same should be taken each time.
        .sort((a, b) => a.priority - b.priority || a.host.localeCompare(b.host) || a.port - b.port)
        .slice(0, PLACES_MAX)
        .map((instance) => {
          const url = `${protocol}//${addressText({ host: instance.name, port: instance.port })}`;
          const isProxied = ports.proxyFor?.(new URL(url)) !== undefined;
          const resolve = isProxied ? resolvedOrUnknown(lookup) : lookup;
          return placesOf(instance, resolve, known, instances.length > 1);
        }),
    );
    const all = each.flatMap(({ places }) => places);
    return {
      places: listed === undefined && protocol !== 'grpc:' ? byFamily(all) : all,
      error: each.find(({ error }) => error !== undefined)?.error,
    };
  } catch (error) {
    return { places: known, error: asError(error) };
  }
}

/**
 * The second address family is a fallback, as in other HTTP clients. So it may have gone unnoticed
 * that another process listens there, or that the service rejects this machine's other address.
 */
function byFamily(places: readonly Place[]): readonly Place[] {
  const family = isIP(places[0]?.address ?? '');
  return places.map((one) => (isIP(one.address) === family ? one : { ...one, priority: 1 }));
}

/** Among others, an instance must not get more calls because it has more addresses. */
function placesOf(
  instance: Instance,
  lookup: LookupFunction,
  known: readonly Place[],
  isAmongOthers: boolean,
): Promise<Found> {
  const { host } = instance;
  return new Promise((resolve) => {
    const found = (all: readonly string[], error?: Error): void => {
      const addresses = [...new Set(all)].slice(0, PLACES_MAX);
      const weight = instance.weight / (isAmongOthers ? addresses.length : 1);
      resolve({ places: addresses.map((address) => ({ ...instance, address, weight })), error });
    };
    if (isIP(host) !== 0) {
      found([host]);
      return;
    }
    lookup(host, { all: true }, (error, answer) => {
      if (error === null) found(typeof answer === 'string' ? [answer] : addressesOf(answer));
      else if (error.code === 'ENOTFOUND') found([]);
      else found(addressesOf(known.filter((one) => one.host === host)), error);
    });
  });
}

function addressesOf(some: readonly { readonly address: string }[]): string[] {
  return some.map(({ address }) => address);
}
