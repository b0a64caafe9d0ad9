// The paths of a target's URLs, the prefixes that operators give, and the routes into which paths
// are grouped. Pure.
//
// Invariant: spellings of a path that most servers treat alike give the same path. Otherwise a call
// could get past a pause.

import { unambiguousUrl } from './calls.ts';
import { parseServiceUrl } from './service-url.ts';
import { withoutPlainScheme } from './target-name.ts';
import type { Protocol } from './types.ts';

/** The wildcard for one segment of a route or a prefix. */
const ANY = '*';
const SEGMENTS_MAX = 8;
const SEGMENT_LENGTH_MAX = 100;
const CACHED_MAX = 256;

/** Most paths need no normalization, and parsing a URL takes many times as long as this. */
const PLAIN = /^https?:\/\/[\w.:-]+((?:\/[\w~-][\w.~-]{0,99}){1,8})(?:[?#]|$)/;

/** Paths by URL. URLs whose path depends on the protocol are not cached. */
const cache = new Map<string, string>();

/** A URL's path, without the query, and cut to the longest prefix. For gRPC, `/service/method`. */
export function calledPathOf(protocol: Protocol, url: string): string {
  let path = cache.get(url) ?? PLAIN.exec(url)?.[1];
  if (path === undefined) {
    const isOfRegistry = /^(?!https?:)\w+:\/\//i.test(url);
    path = joined(segmentsOf(rawPathOf(isOfRegistry ? unambiguousUrl(protocol, url) : url)));
    if (cache.size >= CACHED_MAX) cache.clear();
    if (!isOfRegistry || !/^(?:discovery|nacos):\/\/\w/.test(url)) cache.set(url, path);
  }
  return path;
}

function rawPathOf(rawUrl: string): string {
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

/** Escapes are decoded, except for slashes, which ids contain. `;v=1` is no part of a segment. */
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

/** An operator's prefix, spelled as paths are. Undefined: it is not of `PREFIX_FORM`. */
export function prefixOf(text: string): string | undefined {
  if (text.trim() === '' || /[?#]|:\/\//.test(text)) return undefined;
  // `/..` would pause everything, and `/mail*` nothing.
  const isMistaken = (one: string): boolean => /^(?:\.|%2e){1,2}(?:;|$)|.\*|\*./i.test(one);
  if (text.trim().split(/[/\\]/).some(isMistaken)) return undefined;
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
// number: a position that has had many values gets no further names.

/** Numbers, UUIDs, hashes, `ord_8f3k21x9` and e-mail addresses, but not `v2` or `shop.v1.Pay`. */
const ID = /^\d|^[\da-f-]{16,}$|\d{3}|(?:\d[a-z_-]+){2}\d|[^\w.~:-]|^.{65}/i;
const CHILDREN_MAX = 32;
const DEPTH_MAX = 6;

type Children = Map<string, Children>;

/** The routes of one target. */
export class RouteNames {
  readonly #root: Children = new Map();
  readonly #namesMax: () => number;
  count = 0;
  /** Whether a path was given `*` because the limit on names was reached. */
  isFull = false;

  constructor(namesMax: () => number) {
    this.#namesMax = namesMax;
  }

  /** The route has exactly those of `prefixes` that the path has. */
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
