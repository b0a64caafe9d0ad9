// The packed packages in each module system. test/deploy/package/test-kit.test.ts has Vitest.

import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildSync, transformSync } from 'esbuild';
import { beforeAll, describe, expect, it } from 'vitest';
import * as client from '../../../src/client/index.ts';
import * as kit from '../../../src/testing/index.ts';
import { freePort } from '../../support/free-ports.ts';
import { blocksOf, ROOT } from '../../support/pattern-pages.ts';
import {
  install,
  NODES,
  newProject,
  outcomeOf,
  packedAssent,
  packedClient,
  SETUP_MS,
} from './project.ts';

const TOOLS = ['publint@0.3.25', '@arethetypeswrong/cli@0.18.5', 'jest@30.5.2'];
const project = newProject('modules');
const tools = newProject('tools');
const bare = newProject('bare');
const tarballs = new Map<string, string>();

beforeAll(async () => {
  tarballs.set('assent', await packedAssent(project));
  tarballs.set('assent-client', await packedClient(project));
  await install(project, '--omit=optional', ...tarballs.values(), '@types/node@20.19.43');
  await install(bare, tarballs.get('assent-client')!);
  symlinkSync(join(ROOT, 'node_modules/libsql'), join(project, 'node_modules/libsql'));
}, SETUP_MS);

let toolsInstalled: Promise<void> | undefined;

/** In another project, because Jest needs its native resolver, an optional dependency. */
async function tool(name: string): Promise<string> {
  toolsInstalled ??= install(tools, ...TOOLS);
  await toolsInstalled;
  return join(tools, 'node_modules/.bin', name);
}

/** Writes the source in the module system of the file's extension. */
function written(file: string, source: string, folder = project): string {
  const format = file.endsWith('.mjs') ? 'esm' : 'cjs';
  const code = file.endsWith('ts') ? source : transformSync(source, { loader: 'ts', format }).code;
  writeFileSync(join(folder, file), code);
  return file;
}

/** With the flag, `require` gets the CommonJS build, as it does under Jest. */
const node = (file: string, folder = project) =>
  outcomeOf([process.execPath, '--no-experimental-require-module', file], folder);

describe.each(['assent', 'assent-client'])('the package %s', (name) => {
  it('passes publint', async () => {
    const command = [await tool('publint'), '--strict', tarballs.get(name)!];
    expect(await outcomeOf(command, project)).toMatch(/^exit 0\n/);
  });

  it('has the right types for every resolution', async () => {
    const outcome = await outcomeOf([await tool('attw'), tarballs.get(name)!], project);
    expect(outcome).toMatch(/^exit 0\n.*No problems found/s);
  });
});

it.each([
  ['node10', 'commonjs', ['program.ts']],
  ['node16', 'node16', ['program.cts', 'program.mts', 'mixed.mts']],
  ['bundler', 'esnext', ['program.ts']],
])('compiles with moduleResolution %s', async (resolution, module, files) => {
  const source = `import { AssentClient } from 'assent/client';
    import { FailureError } from 'assent-client';
    import { startCluster } from 'assent/testing';
    export const made: Promise<AssentClient> = startCluster().then(({ client }) => client);
    // @ts-expect-error The types are not \`any\`.
    void new FailureError(1);
    // @ts-expect-error Likewise.
    void startCluster(1);`;
  for (const extension of ['ts', 'cts', 'mts']) written(`program.${extension}`, source);
  written(
    'mixed.mts',
    `import type { AssentClient } from 'assent/client';
    import { made } from './program.cjs';
    export const same: AssentClient = await made;`,
  );
  const flags = `--noEmit --strict --target es2022 --types node --ignoreDeprecations 6.0 --module ${module} --moduleResolution ${resolution}`;
  const tsc = join(ROOT, 'node_modules/typescript/bin/tsc');
  const command = [process.execPath, tsc, ...flags.split(' '), ...files];
  expect(await outcomeOf(command, project)).toBe('exit 0\n');
});

describe.each(['cjs', 'mjs'])('a .%s file', (extension) => {
  it.each([
    ['assent/client', client],
    ['assent-client', client],
    ['assent/testing', kit],
  ])('gets all of %s', async (name, source) => {
    const code = `import * as all from '${name}'; console.log(Object.keys(all).sort().join())`;
    const names = Object.keys(source).sort().join();
    expect(await node(written(`names.${extension}`, code))).toBe(`exit 0\n${names}\n`);
  });

  it('gets the copy of the client that its test kit has', async () => {
    const code = `import { AssentClient } from 'assent/client';
      import { startCluster } from 'assent/testing';
      startCluster().then(({ client }) => console.log(client.constructor === AssentClient));`;
    expect(await node(written(`same.${extension}`, code))).toBe('exit 0\ntrue\n');
  });

  it('loads gRPC when it is used, and needs it no earlier', async () => {
    const code = `import { createRequire } from 'node:module';
      import { createClient } from 'assent-client';
      const { cache } = createRequire(process.cwd());
      const isLoaded = () => Object.keys(cache).some((file) => file.includes('grpc-js'));
      const endpoints = ['127.0.0.1:${await freePort()}'];
      const client = createClient({ protocol: 'grpc', endpoints, totalTimeoutMs: 300 });
      const before = isLoaded();
      client.newGid().catch(({ code }) => console.log(before, isLoaded(), code)).then(() => client.close());`;
    const file = `grpc.${extension}`;
    expect(await node(written(file, code))).toBe('exit 0\nfalse true UNAVAILABLE\n');
    expect(await node(written(file, code, bare), bare)).toBe('exit 0\nfalse false USAGE\n');
  });
});

it.each(NODES)('import and require load one copy on %s', async (program) => {
  const code = `import { createRequire } from 'node:module';
    for (const name of ['assent/client', 'assent-client', 'assent/testing']) {
      const [imported, required] = [await import(name), createRequire(import.meta.url)(name)];
      console.log(Object.keys(imported).every((key) => imported[key] === required[key]));
    }`;
  const outcome = await outcomeOf([program, written('one.mjs', code)], project);
  expect(outcome).toBe('exit 0\ntrue\ntrue\ntrue\n');
});

it("the four copies know each other's errors", async () => {
  const code = `import { createRequire } from 'node:module';
    const names = ['assent/client', 'assent-client'];
    const imported = await Promise.all(names.map((name) => import(name)));
    const copies = [...imported, ...names.map(createRequire(import.meta.url))];
    const errors = copies.map((copy) => new copy.GidTakenError('text'));
    const count = (name) => copies.flatMap((copy) => errors.filter((error) => error instanceof copy[name])).length;
    console.log(new Set(copies.map((copy) => copy.DtmError)).size, count('GidTakenError'), count('FailureError'));`;
  expect(await node(written('copies.mjs', code))).toBe('exit 0\n4 16 0\n');
});

it.each(['esm', 'cjs'] as const)('the client is bundled as %s, without gRPC', async (format) => {
  const contents = `import { newGid } from 'assent-client';
    console.log(newGid === require('assent-client').newGid, typeof newGid());`;
  const outfile = join(bare, format === 'esm' ? 'bundle.mjs' : 'bundle.cjs');
  const stdin = { contents, resolveDir: bare };
  buildSync({ stdin, outfile, format, bundle: true, minify: true, platform: 'node' });
  expect(await node(outfile, bare)).toBe('exit 0\ntrue string\n');
});

it.each(NODES)(
  'the tests of testing-applications.md pass under Jest without a configuration, on %s',
  async (program) => {
    const blocks = blocksOf('../testing-applications.md').filter((one) => one.language === 'ts');
    const page = blocks.map(({ text }) => text).join('\n');
    const source = `${page.replace("import { test } from 'node:test';", 'jest.setTimeout(150_000);')}
      test.each([['http', 'http://'], ['grpc', '']])('reads the errors of %s', async (protocol, scheme) => {
        const endpoints = [scheme + '127.0.0.1:${await freePort()}'];
        const client = require('assent/client').createClient({ protocol, endpoints, totalTimeoutMs: 1000 });
        await expect(client.newGid()).rejects.toMatchObject({ code: 'UNAVAILABLE', outcome: 'none' });
        client.close();
      });`;
    const outcome = await outcomeOf(
      [program, await tool('jest'), written('page.test.js', source)],
      project,
      { SKIP_UNRS_RESOLVER_FALLBACK: '1' },
    );
    expect(outcome).toMatch(/^exit 0\n.*Tests: +5 passed/s);
    expect(outcome).not.toContain('did not exit');
  },
);
