// Query strings, for page URLs and requests.

import { useMemo } from 'react';
import { navigate, useSearch } from 'wouter/use-browser-location';

export type Query = Readonly<
  Record<string, string | number | boolean | readonly string[] | null | undefined>
>;

/** Empty values are left out, and lists are joined by commas. */
export function href(path: string, query: Query = {}): string {
  const pairs = Object.entries(query).map(([name, value]) => [name, String(value ?? '')]);
  const search = new URLSearchParams(pairs.filter(([, value]) => value !== '')).toString();
  return search === '' ? path : `${path}?${search}`;
}

function setParams(patch: Query, options: { readonly replace?: boolean } = {}): void {
  const present = Object.fromEntries(new URLSearchParams(location.search));
  navigate(href(location.pathname, { ...present, ...patch }), options);
}

export function useParams() {
  // wouter's default hook decodes the query again, which would corrupt a gid with a percent sign.
  const search = useSearch();
  return [useMemo(() => new URLSearchParams(search), [search]), setParams] as const;
}
