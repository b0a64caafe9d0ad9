// A mistake in the handlers stops the node at its start, and does not show as a 404 later.

import { expect, it } from 'vitest';
import { ENDPOINTS, FEATURE_PATHS } from '../../../../src/contract/index.ts';
import { v1Routes } from '../../../../src/server/admin/index.ts';
import { problemHandlers } from '../../../../src/server/admin/problems/routes.ts';

const ALL_REMOVED = Object.values(FEATURE_PATHS);
/** No handler runs, so none needs the parts of a node. */
const routesOf = (ofFeatures: Parameters<typeof v1Routes>[2], removedPaths: readonly string[]) =>
  v1Routes({} as never, {} as never, [problemHandlers([]), ...ofFeatures], removedPaths);

it('an endpoint without a handler is an error', () => {
  const others = ALL_REMOVED.filter((path) => path !== FEATURE_PATHS.archive);
  expect(() => routesOf([], others)).toThrow('GET /v1/backup/status has no handler');
});

it('an endpoint with two handlers is an error', () => {
  const second = { 'GET /v1/node': () => expect.unreachable() };
  expect(() => routesOf([second], ALL_REMOVED)).toThrow('GET /v1/node has two handlers');
});

it('the endpoints of removed features have no routes, and all others have', () => {
  const others = Object.keys(ENDPOINTS).filter(
    (name) => !ALL_REMOVED.some((path) => name.includes(` ${path}`)),
  );
  expect(routesOf([], ALL_REMOVED).map(({ method, path }) => `${method} ${path}`)).toEqual(
    others.map((name) => name.replace(/\{\w+\}/, ':segment')),
  );
});
