// Looks up the access rule of an API route by its method and path pattern.

import type { RouteRule } from '../listener/access-control.ts';
import { DEV_RULES, RULES, type Rule } from './table.ts';

/** dtm's routes with these permissions change state, even with GET. */
const MUTATING_PERMISSIONS: readonly unknown[] = [
  'txn:operate',
  'topic:write',
] satisfies Rule['needs'][];

/** The rule for a request that matches no route, and so gets "not found". */
export const NO_ROUTE: RouteRule = {
  name: 'no route',
  needs: 'nothing',
  allowsAnonymous: false,
  isV1: false,
  isMutating: false,
};

const keyOf = (name: string): string => name.replace(/\{\w+\}|:\w+/g, '{}');

const BY_KEY: ReadonlyMap<string, RouteRule> = new Map(
  Object.entries({ ...RULES, ...DEV_RULES }).map(([name, { needs, allowsAnonymous }]) => {
    const isV1 = name.includes(' /v1/');
    const isMutating = !name.startsWith('GET ') || (!isV1 && MUTATING_PERMISSIONS.includes(needs));
    return [keyOf(name), { name, needs, allowsAnonymous, isV1, isMutating }];
  }),
);

/** `method` is an HTTP method, `gRPC` or `JSON-RPC`. */
export function ruleOf(method: string, path: string): RouteRule {
  const name = `${method} ${path}`;
  return (
    BY_KEY.get(keyOf(name)) ?? BY_KEY.get(`ANY ${path}`) ?? { ...NO_ROUTE, name, needs: undefined }
  );
}
