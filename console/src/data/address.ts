// Paths and query strings, for page URLs and requests.

import { useMemo } from 'react';
import { navigate as setLocation, useSearch } from 'wouter/use-browser-location';

export type Query = Readonly<
  Record<string, string | number | boolean | readonly string[] | null | undefined>
>;

/** Empty values are left out, and lists are joined by commas. */
export function href(path: string, query: Query = {}): string {
  const pairs = Object.entries(query).map(([name, value]) => [name, String(value ?? '')]);
  const search = new URLSearchParams(pairs.filter(([, value]) => value !== '')).toString();
  return search === '' ? path : `${path}?${search}`;
}

/**
 * Returns a proxy's path prefix. Every page has a single segment, so it is all the earlier ones.
 */
export function pathPrefix(): string {
  // With two slashes at its start, it would name a host.
  return location.pathname.replace(/\/[^/]*$/, '').replace(/^\/+/, '/');
}

/** Returns the page's path without the prefix. */
export function pagePath(): string {
  return location.pathname.slice(location.pathname.lastIndexOf('/'));
}

interface Navigation {
  readonly replace?: boolean;
}

export function navigate(address: string, options: Navigation = {}): void {
  setLocation(pathPrefix() + address, options);
}

function setParams(patch: Query, options: Navigation = {}): void {
  const present = Object.fromEntries(new URLSearchParams(location.search));
  navigate(href(pagePath(), { ...present, ...patch }), options);
}

export function useParams() {
  // wouter's default hook decodes the query again, which would corrupt a gid with a percent sign.
  const search = useSearch();
  return [useMemo(() => new URLSearchParams(search), [search]), setParams] as const;
}
