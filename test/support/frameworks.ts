// The client's routes in real frameworks, in front of and behind each kind of body parser.

import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import express from 'express';
import fastify from 'fastify';
import { onTestFinished } from 'vitest';
import { createRouter, type RouterOptions, type Routes } from '../../src/client/index.ts';

const require = createRequire(import.meta.url);

export const EXPRESS_VERSIONS = [
  ['Express 4', require('express4') as typeof express],
  ['Express 5', express],
] as const;

export const PREFIX = '/api/assent';

export type Mount = (
  routes: Routes,
  options?: Partial<RouterOptions>,
) => RequestListener | Promise<RequestListener>;

/** Serves on loopback until the test ends, and resolves to the origin. */
export async function listen(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** It serves unsigned calls, unless the options have `signature`. */
const routerOf = (routes: Routes, options: Partial<RouterOptions> = {}) =>
  createRouter(routes, { signature: false, ...options });

const inFetch: Mount = (routes, options) => {
  const handle = routerOf(routes, { ...options, prefix: PREFIX }).fetch;
  return (request, response) => {
    const { method = '', url } = request;
    const body = method === 'POST' ? (Readable.toWeb(request) as ReadableStream) : null;
    const headers = request.headers as Record<string, string>;
    void handle(new Request(`http://app${url}`, { method, headers, body, duplex: 'half' })).then(
      async (answer) =>
        response.writeHead(answer.status, [...answer.headers].flat()).end(await answer.text()),
    );
  };
};

const inFastify: Mount = async (routes, options) => {
  // The application's limit is for its own routes.
  const app = fastify({ bodyLimit: 10 });
  await app.register(routerOf(routes, options).fastify, { prefix: PREFIX });
  await app.ready();
  return (request, response) => app.routing(request, response);
};

const PARSERS: Readonly<Record<string, (of: typeof express) => express.RequestHandler[]>> = {
  'without a parser': () => [],
  'behind express.json()': (of) => [of.json()],
  'behind a lax express.json()': (of) => [of.json({ strict: false })],
  'behind express.raw()': (of) => [of.raw({ type: () => true })],
  'behind express.text()': (of) => [of.text({ type: () => true })],
  'behind a parser of other types': (of) => [of.urlencoded({ extended: false, type: 'x/y' })],
};

export const MOUNTS: readonly (readonly [string, Mount])[] = [
  ['Fetch', inFetch],
  ['Fastify', inFastify],
  ...EXPRESS_VERSIONS.flatMap(([version, of]) =>
    Object.entries(PARSERS).map(([place, parsers]): [string, Mount] => [
      `${version} ${place}`,
      (routes, options) => {
        const app = of().set('env', 'test');
        for (const parser of parsers(of)) app.use(parser);
        app.use(PREFIX, routerOf(routes, options).express);
        return (request, response) => void app(request, response);
      },
    ]),
  ),
];
