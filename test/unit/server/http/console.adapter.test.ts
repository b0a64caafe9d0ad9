// How a node serves the files of the console. The files here are the test's own, so it needs no build.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { describe, expect, it, onTestFinished } from 'vitest';
import { CONSOLE_PAGES } from '../../../../src/server/access/index.ts';
import { registerConsole } from '../../../../src/server/http/console.ts';
import { STRICT } from '../access/authorizers.ts';
import { testApi } from '../fakes.ts';

const FILES = [
  'index.html',
  'secret.js',
  'assets/a.js',
  'assets/a.js.br',
  'assets/a.js.gz',
  'assets/a.js.map',
  'assets/b.css',
];

/** A node under the strict profile whose engine is not open yet. Each file holds its own name. */
function startingNode({ isBuilt = true } = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'assent-console-'));
  const remove = () => rmSync(directory, { recursive: true, force: true });
  onTestFinished(remove);
  const build = () => {
    mkdirSync(join(directory, 'assets'));
    for (const name of FILES) writeFileSync(join(directory, name), name);
    // As in the npm package.
    writeFileSync(join(directory, 'assets/packed.js.gz'), gzipSync('packed'));
  };
  if (isBuilt) build();
  const { app } = testApi({ open: false, flags: { ...STRICT, 'api.console': 'false' } }).api;
  registerConsole(app, directory);
  return { build, remove, get: (url: string, headers = {}) => app.inject({ url, headers }) };
}

describe('the files of the console', () => {
  // CO2: the engine of this node is not open.
  it('give the page at each of its addresses, also to a stranger who follows a link from elsewhere', async () => {
    const { get } = startingNode();
    for (const path of CONSOLE_PAGES) {
      const { statusCode, body, headers } = await get(`${path}?gid=1`, {
        'sec-fetch-site': 'cross-site',
      });
      expect([statusCode, body]).toEqual([200, 'index.html']);
      expect(headers).toMatchObject({
        'content-type': 'text/html; charset=utf-8',
        'cache-control': 'no-store',
        'referrer-policy': 'no-referrer',
        'cross-origin-opener-policy': 'same-origin',
      });
      expect(headers['content-security-policy']).toMatch(
        /^default-src 'none'; .*trusted-types 'none'$/,
      );
      expect(String(headers['content-security-policy']).split('; ')).toEqual(
        expect.arrayContaining([
          "script-src 'self'",
          "connect-src 'self'",
          "form-action 'self'",
          "frame-ancestors 'none'",
          "base-uri 'none'",
        ]),
      );
      expect(headers['content-security-policy']).not.toContain('unsafe');
      expect(headers).not.toHaveProperty('strict-transport-security');
    }
  });

  it("CO1: leave dtm's 404 to every other path", async () => {
    const { get } = startingNode();
    const assets = ['', 'c.js', 'a.js.map', 'a.js.br', '..%2Fsecret.js', 'a.js%00', '__proto__'];
    for (const path of [
      '/nope',
      '/stuck/1',
      '/secret.js',
      ...assets.map((name) => `/assets/${name}`),
    ]) {
      const { statusCode, body } = await get(path);
      expect([path, statusCode, body]).toEqual([path, 404, '404 page not found']);
    }
  });

  it('are sent in the best encoding that both sides have, to be kept for good', async () => {
    const { get } = startingNode();
    for (const [name, accepted, file, encoding] of [
      ['a.js', 'gzip, br', 'a.js.br', 'br'],
      ['a.js', 'br; q=0, GZIP;q=0.5', 'a.js.gz', 'gzip'],
      ['a.js', '', 'a.js', undefined],
      ['b.css', 'br', 'b.css', undefined],
    ] as const) {
      const { body, headers } = await get(`/assets/${name}`, { 'accept-encoding': accepted });
      expect([body, headers['content-encoding'], headers.vary]).toEqual([
        `assets/${file}`,
        encoding,
        'accept-encoding',
      ]);
      expect(headers['cache-control']).toContain('immutable');
    }
  });

  it('are decompressed for a client without gzip, if the package has nothing else', async () => {
    const { get } = startingNode();
    const sent = async (accepted: string) => {
      const { rawPayload, headers } = await get('/assets/packed.js', {
        'accept-encoding': accepted,
      });
      return [rawPayload, headers['content-encoding']];
    };
    expect(await sent('br')).toEqual([Buffer.from('packed'), undefined]);
    expect(await sent('br, gzip')).toEqual([gzipSync('packed'), 'gzip']);
  });

  it('CO3: say how they are built while they are missing, and are read once when they are there', async () => {
    const { get, build, remove } = startingNode({ isBuilt: false });
    expect((await get('/')).body).toContain('npm run build');
    build();
    expect((await get('/')).body).toBe('index.html');
    remove();
    expect((await get('/assets/b.css')).body).toBe('assets/b.css');
  });
});
