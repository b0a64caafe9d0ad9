// The first five minutes from a packed tarball and with npm 12, on Linux and with macOS and Windows imitated.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { followFirstFiveMinutes } from './first-five-minutes.ts';
import { freePortFlags, manifest, packedTarball, start } from './installation.ts';
import { SYSTEMS } from './other-systems.ts';
import { block, commitAll, NPM, pathWith, type } from './reader.ts';

const directory = mkdtempSync(join(tmpdir(), 'assent-laptop-'));
const project = mkdtempSync(join(directory, 'project-'));
const installed = join(project, 'node_modules/assent');
let PATH: string;

beforeAll(async () => {
  PATH = await pathWith(directory, NPM[12]);
  // This stands for the README's `npm pack`, which fresh-clone.test.ts runs.
  await packedTarball(project);
  const install = block('README.md', 'install').replace(/^npm pack .*/m, '');
  await type(`npm init -y\n${install}`, project, { ...process.env, PATH });
});
afterAll(() => rmSync(directory, { recursive: true }));

for (const [name, system] of Object.entries(SYSTEMS)) {
  const envOf = () => ({ ...process.env, ...system, PATH });

  it(`the node, the SDK, the CLI and the test kit work on ${name}`, async () => {
    const url = await followFirstFiveMinutes(project, envOf());
    const assent = (words: string) =>
      type(`node_modules/.bin/assent ${words}`, project, { ...envOf(), ASSENT_ENDPOINTS: url });
    expect(await assent('txn list')).toContain('first-order');
    await assent(`signing-key create '${name}-keys.json'`);
    await assent(`backup save '${name}.backup'`);
    const kit =
      "import('assent/testing').then((kit) => kit.startCluster()).then((one) => one.close())";
    await type(`node -e "${kit}"`, project, envOf());
  });

  it(`a second node on the same data is refused on ${name}, until the first is killed`, async () => {
    const data = mkdtempSync(join(directory, 'data-'));
    const startNode = async () => {
      const { flags } = await freePortFlags();
      const program = join(installed, 'dist/server/assent-node.cjs');
      return start([program, '--dev', `--node.dataDir=${data}`, ...flags], { env: envOf() });
    };
    const first = await startNode();
    await first.says('Ctrl+C');
    const second = await startNode();
    await second.says(`${data} is in use by another process`);
    expect(await second.ended).not.toBe(0);
    await first.stop('SIGKILL');
    await (await startNode()).says('Ctrl+C');
  });

  it(`the node of the Go, Java and Python test kits skips time on ${name}`, async () => {
    const { flags, url } = await freePortFlags();
    const program = join(installed, 'dist/server/assent-node.cjs');
    const node = start([program, '--dev', '--time-skipping', ...flags], { env: envOf() });
    await node.says('Ctrl+C');
    const request = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: '{"skipMs":1000}',
    };
    expect((await fetch(`${url}/v1/dev/time`, request)).status).toBe(200);
    expect(await node.stop('SIGINT')).toBe(0);
    expect(await node.says('')).not.toContain('not deleted');
  });

  it(`the install script has no warning on ${name}`, async () => {
    expect(await type(manifest(installed).scripts!['postinstall']!, installed, envOf())).toBe('');
  });
}

it("npm 12 accepts the README's install from a git URL", async () => {
  // An empty package, because fresh-clone.test.ts takes minutes to build the real one.
  const repository = mkdtempSync(join(directory, 'repository-'));
  writeFileSync(join(repository, 'package.json'), '{ "name": "assent", "version": "0.0.1" }');
  await commitAll(repository);
  const folder = mkdtempSync(join(directory, 'project-'));
  const install = block('README.md', 'install from git').replace(
    /git\+\S+/,
    `git+file://${repository}`,
  );
  await type(`npm init -y\n${install}`, folder, { ...process.env, PATH });
  expect(manifest(join(folder, 'node_modules/assent')).version).toBe('0.0.1');
});
