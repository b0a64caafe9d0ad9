// Each way of installing in docs/reference/install.md, in an empty folder: its node runs a saga for its client,
// and its CLI shows it. It asks the npm registry for dependencies, and builds once for each git URL.

import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ROOT } from '../../support/pattern-pages.ts';
import { freePortFlags, manifest, packedArchive, run, start } from './installation.ts';
import { freshClone } from './reader.ts';

const INSTALL_MS_MAX = 600_000;
const PAGE = readFileSync(join(ROOT, 'docs/reference/install.md'), 'utf8');
const COMMANDS = [...PAGE.matchAll(/(?<=\| `)npm install [^`]+/g)].map(([command]) => command);
const CONSUMER = readFileSync(join(ROOT, 'test/support/fixtures/package-consumer.ts'), 'utf8');

const directory = mkdtempSync(join(tmpdir(), 'assent-ways-'));
const { version } = manifest(ROOT);
let archive: string;
let repository: string;

beforeAll(async () => {
  archive = await packedArchive(directory);
  repository = await freshClone(directory);
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

function newProject(): string {
  const parent = mkdtempSync(join(directory, 'way-'));
  writeFileSync(join(parent, 'package.json'), '{ "private": true, "type": "module" }');
  return parent;
}

function install(command: string, folder: string): Promise<string> {
  const words = command
    .replace('./assent-VERSION.tgz', join(directory, `assent-${version}.tgz`))
    .replace(/git\+\S+/, `git+file://${repository}`)
    .split(' ');
  const flags = ['--no-audit', '--no-fund', '--prefer-offline', `--prefix=${folder}`];
  // `npm run --silent` would pass its level on, and hide the errors.
  const env = { ...process.env, npm_config_loglevel: 'notice' };
  return run('npm', [...words.slice(1), ...flags], folder, env, INSTALL_MS_MAX);
}

/** Compiles the program strictly, and so also checks the client's types. */
async function expectSaga(
  bin: string,
  project: string,
  client: string,
  path: string,
): Promise<void> {
  const { flags, url } = await freePortFlags();
  const env = { PATH: path };
  const node = start([join(bin, 'assent-node'), '--dev', ...flags], { cwd: project, env });
  writeFileSync(join(project, 'program.mts'), CONSUMER.replace("'assent-client'", `'${client}'`));
  const types = ['--types', 'node', '--typeRoots', join(ROOT, 'node_modules/@types')];
  const strict = ['--strict', '--module', 'nodenext', '--target', 'es2022', ...types];
  await run(join(ROOT, 'node_modules/.bin/tsc'), [...strict, 'program.mts'], project);
  await node.says('Ctrl+C');
  expect(await run(process.execPath, ['program.mjs', url], project)).toMatch(/^succeed 30\n/);
  const assent = (...words: string[]) => run(join(bin, 'assent'), words, project, env);
  expect(await assent('txn', 'list', '--endpoints', url)).toMatch(/saga +succeed/);
  expect(await assent('init', 'a', 'b', 'c')).toContain('assent-cluster/hosts/c');
  expect(await (await fetch(url)).text()).toContain('/assets/');
  expect(await node.stop('SIGTERM')).toBe(0);
}

it('the page names four ways', () => expect(COMMANDS).toHaveLength(4));

for (const command of COMMANDS) {
  const isGlobal = command.includes('--global');
  // Each build from git takes minutes.
  const tags = command.includes('git+') ? ['release'] : [];
  it(command, { tags, timeout: INSTALL_MS_MAX }, async () => {
    const folder = newProject();
    await install(command, folder);
    const project = isGlobal ? join(folder, 'lib') : folder;
    const cache = `program.cjs.${process.version}-${process.platform}-${process.arch}.cache`;
    expect(existsSync(join(project, 'node_modules/assent/dist/server', cache))).toBe(true);
    const bin = join(folder, isGlobal ? 'bin' : 'node_modules/.bin');
    await expectSaga(bin, project, 'assent/client', dirname(process.execPath));
  });
}

it('a global install from git without its flag fails, and names the flag', async () => {
  const installing = install('npm install --global git+URL', newProject());
  await expect(installing).rejects.toThrow('npm install --global --install-links URL');
});

it('the archive needs no Node and no registry, and has checksums and licences', async () => {
  const project = newProject();
  await run('tar', ['-xzf', archive, '--one-top-level=un packed', '--strip-components=1'], project);
  const unpacked = join(project, 'un packed');
  await run('sha256sum', ['--check', '--quiet', 'SHA256SUMS'], unpacked);
  const licenses = readFileSync(join(unpacked, 'THIRD-PARTY-LICENSES.txt'), 'utf8');
  for (const name of ['Node.js', 'LevelDB', 'classic-level', 'fastify', '@peculiar/x509', 'react'])
    expect(licenses).toContain(`\n## ${name} `);
  expect(licenses).toContain('OpenSSL');
  const isNative = `require('msgpackr-extract').extractStrings.name`;
  await run(join(unpacked, 'libexec/node'), ['--input-type=commonjs', '-e', isNative], unpacked);
  const client = join(unpacked, `assent-client-${version}.tgz`);
  await run('npm', ['install', '--offline', '--no-audit', client], project);
  // The commands get a PATH with only the program that finds their folder.
  const tools = join(project, 'tools');
  cpSync('/usr/bin/readlink', join(tools, 'readlink'));
  await expectSaga(join(unpacked, 'bin'), project, 'assent-client', tools);
});
