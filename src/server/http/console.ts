// Serves the web console, a single-page app: the same HTML at each of its paths, and its assets.
//
// Invariants
//   CO1. A requested name is only ever used as a map key, and never as a path on disk.
//   CO2. It needs neither the engine nor a quorum, because the console is wanted most when these
//       are missing.
//   CO3. The files are read at the first request for one of them. All responses share these bytes,
//       so the requests need no admission control.

import { readdir, readFile } from 'node:fs/promises';
import { extname, join } from 'node:path';
import { TLSSocket } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { gunzip } from 'node:zlib';
import type { FastifyInstance } from 'fastify';
import { CONSOLE_PAGES } from '../access/index.ts';

/** The folder is the same whether this file runs from src/ or from dist/. */
export const CONSOLE_DIRECTORY = fileURLToPath(new URL('../../../dist/console', import.meta.url));

const HEADERS = {
  'content-security-policy': [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self' data:",
    "font-src 'self'",
    "connect-src 'self'",
    "form-action 'self'",
    "frame-ancestors 'none'",
    "base-uri 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join('; '),
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'permissions-policy': 'camera=(), microphone=(), geolocation=(), payment=(), usb=()',
  'cache-control': 'no-store',
};
const YEAR_SECONDS = 365 * 24 * 3_600;

/** Files of other kinds, such as source maps, are not served. */
const TYPES: ReadonlyMap<string, string> = new Map([
  ['.js', 'text/javascript; charset=utf-8'],
  ['.css', 'text/css; charset=utf-8'],
  ['.svg', 'image/svg+xml'],
]);
/** The best comes first. Browsers ask for brotli only over TLS and on their own machine. */
const ENCODINGS = [
  { name: 'br', suffix: '.br' },
  { name: 'gzip', suffix: '.gz' },
] as const;

const NOT_BUILT =
  'This node runs, but its web console has not been built.\n' +
  'Run "npm run build" in the checkout of Assent, and load this page again.\n';

interface Build {
  readonly page: Buffer;
  readonly assets: ReadonlyMap<string, Buffer>;
}

async function readBuild(directory: string): Promise<Build> {
  const page = await readFile(join(directory, 'index.html'));
  const assets = new Map<string, Buffer>();
  // Reads one file at a time, because the Raft log needs the same thread pool.
  for (const entry of await readdir(join(directory, 'assets'), { withFileTypes: true })) {
    if (entry.isFile())
      assets.set(entry.name, await readFile(join(directory, 'assets', entry.name)));
  }
  // The npm package has only the gzip files, to stay small.
  for (const [name, bytes] of assets) {
    const plain = name.replace(/\.gz$/, '');
    if (!assets.has(plain)) assets.set(plain, await promisify(gunzip)(bytes));
  }
  return { page, assets };
}

function acceptedEncodings(header = ''): readonly string[] {
  return header.split(',').flatMap((item) => {
    const [name = '', weight = ''] = item.toLowerCase().split(';');
    return /^q=0(\.0*)?$/.test(weight.trim()) ? [] : [name.trim()];
  });
}

export function registerConsole(app: FastifyInstance, directory: string): void {
  let reading: Promise<Build | undefined> | undefined;
  function build(): Promise<Build | undefined> {
    reading ??= readBuild(directory).catch((error: unknown) => {
      reading = undefined;
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      return undefined;
    });
    return reading;
  }

  for (const path of CONSOLE_PAGES) {
    app.get(path, async (request, reply) => {
      const page = (await build())?.page;
      void reply.headers(HEADERS);
      // HSTS applies to every port of a host, and developers run everything on localhost.
      if (request.raw.socket instanceof TLSSocket && request.hostname !== 'localhost') {
        void reply.header('strict-transport-security', `max-age=${YEAR_SECONDS}`);
      }
      return page === undefined
        ? reply.code(404).type('text/plain; charset=utf-8').send(NOT_BUILT)
        : reply.type('text/html; charset=utf-8').send(page);
    });
  }

  app.get<{ Params: { name: string } }>('/assets/:name', async (request, reply) => {
    const { name } = request.params;
    const type = TYPES.get(extname(name));
    const assets = (await build())?.assets;
    if (type === undefined || assets?.has(name) !== true) {
      reply.callNotFound();
      return reply;
    }
    const accepted = acceptedEncodings(request.headers['accept-encoding']);
    const encoding = ENCODINGS.find(
      (one) => accepted.includes(one.name) && assets.has(name + one.suffix),
    );
    return reply
      .headers({
        ...HEADERS,
        // The name of a file has the hash of its content.
        'cache-control': `public, max-age=${YEAR_SECONDS}, immutable`,
        vary: 'accept-encoding',
        ...(encoding && { 'content-encoding': encoding.name }),
      })
      .type(type)
      .send(assets.get(name + (encoding?.suffix ?? '')));
  });
}
