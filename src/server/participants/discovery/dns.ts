// Direct DNS queries: SRV records, and addresses if name servers are configured.
//
// A host like `_http._tcp.pay.example` without a port means its SRV records (RFC 2782). TLS
// certificates are verified for `pay.example` and not for a record's host, because whoever forges a
// record chooses that host (RFC 9525).

import dns from 'node:dns';
import type { LookupFunction } from 'node:net';
import type { Directory } from './directory.ts';
import { instanceOf, type ResolverDeps } from './resolve.ts';

/** A target (docs/reference/glossary.md) always has a port, so the default counts as none. */
const SRV_TARGET = /^(?:http:\/\/(_[\w.-]+)(?::80)?|(?:https:\/\/)?(_[\w.-]+)(?::443)?)$/;
/** Consul has a tag in the place of the protocol: `_pay._blue.service.consul`. */
const SRV_HOST = /^_[\w-]+\._(?:tcp|[\w-]+(?=\.service\.))\.([a-z0-9][\w.-]*)$/i;
const TRIES = { timeout: 1_000, tries: 2 };
/** Concurrent queries share a resolver. A long-lived one would miss changed name servers. */
const RESOLVER_MS = 100;

/** The name of the service, if the target stands for SRV records. */
export function srvServiceOf(target: string): string | undefined {
  const [, plain, secure] = SRV_TARGET.exec(target) ?? [];
  return SRV_HOST.exec(plain ?? secure ?? '')?.[1];
}

/** Without `servers`, the machine's name servers are used, and `system` resolves addresses. */
export function serviceNames(
  servers: readonly string[],
  system: LookupFunction,
  refreshMs: number,
): Required<Omit<ResolverDeps, 'proxyFor'>> {
  let shared: { readonly resolver: dns.promises.Resolver; readonly untilMs: number } | undefined;
  const query = async <T>(name: string, send: (to: dns.promises.Resolver) => Promise<T[]>) => {
    const nowMs = performance.now();
    if (shared === undefined || nowMs >= shared.untilMs) {
      const resolver = new dns.promises.Resolver(TRIES);
      if (servers.length > 0) resolver.setServers(servers);
      shared = { resolver, untilMs: nowMs + RESOLVER_MS };
    }
    try {
      return await send(shared.resolver);
    } catch (cause) {
      const { code } = cause as NodeJS.ErrnoException;
      if (code === dns.NOTFOUND || code === dns.NODATA || code === dns.BADNAME) return [];
      // The resolver's error, such as ECONNREFUSED, would be mistaken for one from the service.
      throw dnsTimeoutError(name);
    }
  };
  const srv: Directory = {
    refreshMs,
    lists: (target) => srvServiceOf(target) !== undefined,
    find: async (target) => {
      const { host } = instanceOf(target);
      const service = srvServiceOf(target) ?? host;
      const records = await query(host, (to) => to.resolveSrv(host));
      // The host "." means that the service is not offered (RFC 2782).
      return records
        .filter(({ name }) => name !== '' && name !== '.')
        .map(({ name, port, weight, priority }) => ({
          host: name,
          name: service,
          port,
          weight,
          priority,
        }));
    },
  };
  const lookup: LookupFunction = (name, options, done) => {
    if (servers.length === 0 || name === 'localhost') {
      system(name, options, done);
      return;
    }
    const both = [query(name, (to) => to.resolve4(name)), query(name, (to) => to.resolve6(name))];
    void Promise.allSettled(both).then((results) => {
      const found = results
        .flatMap((result) => (result.status === 'fulfilled' ? result.value : []))
        .map((address) => ({ address, family: address.includes(':') ? 6 : 4 }));
      const isKnown = found.length > 0 || results.every(({ status }) => status === 'fulfilled');
      done(isKnown ? null : dnsTimeoutError(name), found);
    });
  };
  return { lookup, directories: [srv] };
}

function dnsTimeoutError(name: string): Error {
  return new Error(`EAI_AGAIN no name server gave an answer for ${name}`);
}
