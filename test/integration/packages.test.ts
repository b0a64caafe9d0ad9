// Both packages as others get them: packed, installed from their tarballs into an empty folder, and used.
// It asks the npm registry for what the packages depend on.

import { execFile } from 'node:child_process';
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { LocalCluster } from '../../bench/lib/local-cluster.ts';
import { ROOT } from '../helpers/pattern-pages.ts';

const STEP_MS = 120_000;
/** The oldest version of Node that both packages promise to run on. */
const OLDEST_NODE = '20.19.0';

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly engines?: { readonly node?: string };
  readonly devDependencies?: Readonly<Record<string, string>>;
}

function manifest(directory: string): Manifest {
  return JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as Manifest;
}

let directory: string;
beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'assent-packages-'));
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

async function run(program: string, args: readonly string[], cwd: string): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd, timeout: STEP_MS })).stdout;
}

/** What `npm run build` made: the tests of this project need that anyway. */
async function pack(...workspace: readonly string[]): Promise<string> {
  const to = ['--pack-destination', directory, '--json'];
  const printed = await run('npm', ['pack', '--ignore-scripts', ...to, ...workspace], ROOT);
  const [packed] = Object.values(
    JSON.parse(printed) as Record<string, { readonly filename: string }>,
  );
  if (packed === undefined) throw new Error(`npm packed nothing: ${printed}`);
  return join(directory, packed.filename);
}

/** A folder in which these and nothing else are installed. */
async function installed(name: string, ...packages: readonly string[]): Promise<string> {
  const folder = join(directory, name);
  mkdirSync(folder);
  writeFileSync(join(folder, 'package.json'), '{ "private": true, "type": "module" }');
  await run('npm', ['install', '--engine-strict', '--no-audit', '--no-fund', ...packages], folder);
  return folder;
}

function packagesIn(folder: string): readonly Manifest[] {
  const modules = join(folder, 'node_modules');
  return readdirSync(modules, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && !entry.name.startsWith('.'))
    .flatMap(({ name }) =>
      name.startsWith('@')
        ? readdirSync(join(modules, name)).map((each) => join(name, each))
        : [name],
    )
    .flatMap((name) => {
      const path = join(modules, name);
      const nested = readdirSync(path).includes('node_modules') ? packagesIn(path) : [];
      return [manifest(path), ...nested];
    });
}

describe('the packages', () => {
  it('install into empty folders, where a strictly typed program runs a saga', async () => {
    const server = await installed('server', await pack());
    const typesOfNode = `@types/node@${manifest(ROOT).devDependencies?.['@types/node'] ?? ''}`;
    const client = await pack('--workspace', 'assent-client');
    const consumer = await installed('consumer', client, typesOfNode);
    const own = packagesIn(consumer).map(({ name }) => name);
    expect(own.sort()).toEqual(['@types/node', 'assent-client', 'undici-types']);

    copyFileSync(join(ROOT, 'test/fixtures/package-consumer.ts'), join(consumer, 'program.ts'));
    // As `tsc --init` writes it, and with the declarations of the packages checked as well.
    const compilerOptions = {
      ...{ strict: true, exactOptionalPropertyTypes: true, noUncheckedIndexedAccess: true },
      ...{ module: 'nodenext', target: 'es2022', types: ['node'], skipLibCheck: false },
    };
    writeFileSync(join(consumer, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
    await run(process.execPath, [join(ROOT, 'node_modules/typescript/bin/tsc')], consumer);

    const main = join(server, 'node_modules/assent/dist/server/main.js');
    const cluster = await LocalCluster.create({ nodes: 1, main });
    try {
      await cluster.startAll();
      const printed = await run(process.execPath, ['program.js', cluster.node(1).url], consumer);
      expect(printed).toBe('succeed 30\ngRPC needs another package: npm install @grpc/grpc-js\n');
      const command = join(server, 'node_modules/.bin/assent');
      const listed = await run(
        command,
        ['txn', 'list', '--endpoints', cluster.node(1).url],
        server,
      );
      expect(listed).toMatch(/saga +succeed/);
      const page = await (await fetch(cluster.node(1).url)).text();
      const script = await fetch(cluster.node(1).url + /\/assets\/[^"]+\.js/.exec(page)![0]);
      expect([script.status, script.headers.has('content-encoding')]).toEqual([200, true]);
      expect(await script.text()).not.toBe('');
    } finally {
      await cluster.destroy();
    }

    const semver = join(server, 'node_modules/semver/index.js');
    const { default: versions } = (await import(pathToFileURL(semver).href)) as {
      readonly default: { readonly satisfies: (version: string, range: string) => boolean };
    };
    const tooNew = packagesIn(server).filter(
      ({ engines }) => !versions.satisfies(OLDEST_NODE, engines?.node ?? '*'),
    );
    expect(tooNew.map(({ name, version, engines }) => [name, version, engines])).toEqual([]);
  }, 300_000);

  it('have the same version', () => {
    expect(manifest(join(ROOT, 'src/client')).version).toBe(manifest(ROOT).version);
  });
});
