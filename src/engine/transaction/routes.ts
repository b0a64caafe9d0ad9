// Normalizes the URL paths of calls to a target service, and the path prefixes by which operators
// pause or limit calls. Groups paths into routes, such as `/orders/*/pay`. Pure.
//
// Invariant: spellings of a path that most servers treat alike give the same path. Otherwise a call
// could bypass an operator's pause.

import { unambiguousUrl } from './calls.ts';
import { queueAddressOf } from './queue-address.ts';
import { parseServiceUrl } from './service-url.ts';
import { withoutPlainScheme } from './target-name.ts';
import type { Protocol } from './types.ts';

/** The wildcard for one segment of a route or a prefix. */
const ANY = '*';
const SEGMENTS_MAX = 8;
const SEGMENT_LENGTH_MAX = 100;
const CACHED_MAX = 256;

/** Matches a path that needs no normalization, as most do. Parsing the URL is many times slower. */
const PLAIN = /^https?:\/\/[\w.:-]+((?:\/[\w~-][\w.~-]{0,99}){1,8})(?:[?#]|$)/;

/** Paths by URL. URLs whose path depends on the protocol are not cached. */
const cache = new Map<string, string>();

/**
 * A URL's path, without the query, and truncated to the maximum length of a prefix. For gRPC,
 * `/service/method`.
 */
export function calledPathOf(protocol: Protocol, url: string): string {
  let path = cache.get(url) ?? PLAIN.exec(url)?.[1];
  if (path === undefined) {
    const isRegistryUrl = /^(?!https?:)\w+:\/\//i.test(url);
    path = joined(segmentsOf(rawPathOf(isRegistryUrl ? unambiguousUrl(protocol, url) : url)));
    if (cache.size >= CACHED_MAX) cache.clear();
    if (!isRegistryUrl || !/^(?:discovery|nacos):\/\/\w/.test(url)) cache.set(url, path);
  }
  return path;
}

function rawPathOf(rawUrl: string): string {
  const address = queueAddressOf(rawUrl);
  // Check-backs get their own route, so that their timeouts do not limit the queue's workflows.
  if (address !== undefined) return address.barrier === undefined ? '/workflows' : '/check-backs';
  const url = withoutPlainScheme(rawUrl);
  if (/^https?:\/\//i.test(url)) return pathnameOf(url);
  if (!/^\w+:\/\//.test(url)) return pathnameOf(`http://${url}`);
  return pathnameOf(`http://host${parseServiceUrl(url)?.path ?? ''}`);
}

function pathnameOf(url: string): string {
  try {
    return new URL(url).pathname;
  } catch {
    return '';
  }
}

/** Decodes escapes, except for slashes, which ids can contain. Drops parameters such as `;v=1`. */
function segmentsOf(pathname: string): string[] {
  const plain = pathname.replace(/%[\da-f]{2}/gi, (escaped) => {
    const character = String.fromCodePoint(Number.parseInt(escaped.slice(1), 16));
    return /(?![%?#/\\])[!-~]/.test(character) ? character : escaped.toUpperCase();
  });
  const segments: string[] = [];
  for (const part of plain.split(/[/\\]/)) {
    const [segment = ''] = part.split(';', 1);
    if (segment === '..') segments.pop();
    else if (segment !== '' && segment !== '.') segments.push(segment);
  }
  return segments;
}

function joined(segments: readonly string[]): string {
  const kept = segments.slice(0, SEGMENTS_MAX).map((one) => one.slice(0, SEGMENT_LENGTH_MAX + 1));
  return kept.length === 0 ? '/' : ['', ...kept].join('/');
}

function split(path: string): string[] {
  return path === '/' ? [] : path.slice(1).split('/');
}

export const PREFIX_FORM = `a path such as /mail or /shop.Payments, without a query or .., with * only as a whole segment, and of at most ${SEGMENTS_MAX} segments of ${SEGMENT_LENGTH_MAX} characters`;

/** Normalizes an operator's prefix like a path. Undefined if it does not match `PREFIX_FORM`. */
export function prefixOf(text: string): string | undefined {
  if (text.trim() === '' || /[?#]|:\/\//.test(text)) return undefined;
  // Rejects likely mistakes: `/..` would pause everything, and `/mail*` nothing.
  const isLikelyMistake = (one: string): boolean => /^(?:\.|%2e){1,2}(?:;|$)|.\*|\*./i.test(one);
  if (text.trim().split(/[/\\]/).some(isLikelyMistake)) return undefined;
  const segments = segmentsOf(pathnameOf(`http://host/${text.trim()}`));
  const fits =
    segments.length <= SEGMENTS_MAX && segments.every(({ length }) => length <= SEGMENT_LENGTH_MAX);
  return fits ? joined(segments) : undefined;
}

/** Compares whole segments: `/mail` covers `/mail/send`, and not `/mailbox`. */
export function hasPrefix(path: string, prefix: string): boolean {
  const segments = split(path);
  return split(prefix).every(
    (one, at) => one === segments[at] || (one === ANY && at < segments.length),
  );
}

// ------------------------------------------------------------------------------------------------
// A route is a path with `*` in place of its ids. Ids that look like words are recognized by their
// cardinality: once a position has had many distinct values, further ones become `*`.

/** Numbers, UUIDs, hashes, `ord_8f3k21x9` and e-mail addresses, but not `v2` or `shop.v1.Pay`. */
const ID = /^\d|^[\da-f-]{16,}$|\d{3}|(?:\d[a-z_-]+){2}\d|[^\w.~:-]|^.{65}/i;
const CHILDREN_MAX = 32;
const DEPTH_MAX = 6;

/** The path with `*` for each segment that looks like an id. */
export function withoutIds(path: string): string {
  return /\d/.test(path) ? path.replace(/[^/]+/g, (one) => (ID.test(one) ? ANY : one)) : path;
}

/** Whether a path of the route can have the prefix. A route has lost its ids, and its deepest segments. */
export function mayHavePrefix(route: string, prefix: string): boolean {
  const names = split(route);
  return split(prefix).every((one, at) =>
    at < names.length
      ? one === names[at] || one === ANY || names[at] === ANY
      : names.length >= DEPTH_MAX,
  );
}

type Children = Map<string, Children>;

/** Derives the routes of one target service, from a trie of at most `namesMax` path segments. */
export class RouteNames {
  readonly #root: Children = new Map();
  readonly #namesMax: () => number;
  count = 0;
  /** Whether a segment that does not look like an id became `*` because a limit was reached. */
  isFull = false;

  constructor(namesMax: () => number) {
    this.#namesMax = namesMax;
  }

  /** The path's route. It keeps enough segments to match the same `prefixes` as the path. */
  routeOf(path: string, prefixes: readonly string[] = []): string {
    const names = this.#namesOf(split(path).slice(0, DEPTH_MAX));
    for (const prefix of prefixes.filter((one) => hasPrefix(path, one))) {
      for (const [at, segment] of split(prefix).entries())
        if (segment !== ANY || at >= names.length) names[at] = segment;
    }
    return joined(names);
  }

  #namesOf(segments: readonly string[]): string[] {
    const names: string[] = [];
    let children = this.#root;
    for (const segment of segments) {
      const hasCapacity = this.count < this.#namesMax();
      const isNamed =
        children.has(segment) || (hasCapacity && children.size < CHILDREN_MAX && !ID.test(segment));
      const name = isNamed ? segment : ANY;
      names.push(name);
      this.isFull ||= !isNamed && !ID.test(segment);
      let next = children.get(name);
      if (next === undefined) {
        if (!hasCapacity) break;
        next = new Map();
        children.set(name, next);
        this.count += 1;
      }
      children = next;
    }
    return names;
  }
}
