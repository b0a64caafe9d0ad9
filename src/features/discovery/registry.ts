// The interface of a service registry, such as Consul, and what its implementations share. Pure.
//
// Invariant: no error quotes a registry's response, and only a complete, well-formed registration
// becomes an instance. A client can name any host as its registry, and could otherwise read that
// host's responses through our errors (SSRF).

import { parseAddress } from '../../base/addresses.ts';
import type { ServiceUrl } from '../../engine/transaction/index.ts';
import type { Instance } from '../../server/participants/discovery/directory.ts';

/** All methods end in bounded time, and reject with a RegistryError. */
export interface Registry {
  find(url: ServiceUrl): Promise<readonly Instance[]>;
  /** Aborts the requests in flight. */
  close(): void;
}

/** This node's entry in its registry. */
export interface RegistryEntry {
  /**
   * Renews the entry, and writes it if it is missing and `isWanted`. Returns true if it was
   * written. Each write notifies all clients that watch the registry, so none is made without need.
   */
  renewOrRegister(isWanted: () => boolean): Promise<boolean>;
  /** Returns false if there was nothing to remove. */
  deregister(): Promise<boolean>;
}

export class RegistryError extends Error {
  override readonly name: string = 'RegistryError';
  /**
   * The registry's other servers would give the same error, so there is no point in trying them.
   */
  readonly isFinal: boolean;

  constructor(message: string, isFinal = false) {
    super(message);
    this.isFinal = isFinal;
  }
}

export type Fields = Readonly<Record<string, unknown>>;

export const DEFAULT_WEIGHT = 100;
const WEIGHT_MIN = 0.01;
const WEIGHT_MAX = 65_535;
export const INSTANCES_MAX = 256;
/**
 * The most JSON values to parse, twice those of 256 instances in Consul. Parsing a megabyte of
 * brackets would take 100 ms.
 */
const VALUES_MAX = 40_000;

/** Returns undefined if the text is malformed, or too long to parse. */
export function jsonIn(text: string, valuesMax = VALUES_MAX): unknown {
  if (text.split(/[[{,]/, valuesMax).length === valuesMax) return undefined;
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

export function fieldsOf(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {};
}

export function listOf(value: unknown): readonly Fields[] {
  return Array.isArray(value) ? value.map(fieldsOf) : [];
}

export function textOf(value: unknown): string {
  return typeof value === 'string' ? value : '';
}

export function instanceAt(address: unknown, rawWeight?: unknown): Instance | undefined {
  const hostPort = typeof address === 'string' ? parseAddress(address) : undefined;
  if (hostPort === undefined || !URL.canParse(`http://${String(address)}`)) return undefined;
  const number = typeof rawWeight === 'object' ? 0 : Number(rawWeight);
  const weight = number > 0 ? Math.min(Math.max(number, WEIGHT_MIN), WEIGHT_MAX) : DEFAULT_WEIGHT;
  return { ...hostPort, name: hostPort.host, weight, priority: 0 };
}

export function instanceOn(host: unknown, port: unknown, weight?: unknown): Instance | undefined {
  if (typeof host !== 'string' || (typeof port !== 'string' && typeof port !== 'number'))
    return undefined;
  return instanceAt(`${host.includes(':') ? `[${host}]` : host}:${String(port)}`, weight);
}

/** The gRPC address among the URLs that a service of the Go framework Kratos registers. */
export function grpcAddressIn(urls: readonly unknown[]): string | undefined {
  return urls.flatMap((url) => /^grpcs?:\/\/([^/?]+)/.exec(textOf(url))?.[1] ?? [])[0];
}

/**
 * Takes the first `INSTANCES_MAX`, and removes duplicates, because a restarted instance can be
 * listed twice for a while.
 */
export function distinct(found: readonly (Instance | undefined)[]): readonly Instance[] {
  const all = found.filter((one) => one !== undefined).slice(0, INSTANCES_MAX);
  return [...new Map(all.map((one) => [`${one.host} ${one.port}`, one])).values()];
}
