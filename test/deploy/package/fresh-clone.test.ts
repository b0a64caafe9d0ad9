// The commands of the README and of the tutorial, as typed, in a fresh clone. Each test installs the build tools
// from the npm registry and builds, which takes minutes.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { followFirstFiveMinutes } from './first-five-minutes.ts';
import { SYSTEMS } from './other-systems.ts';
import { followQuickStartOnMacOs } from './quick-start.ts';
import { BUILD_MS_MAX, block, freshClone, NPM, pathWith, type } from './reader.ts';

const timeout = 2 * BUILD_MS_MAX;
const FROM_CLONE = block('docs/tutorial.md', 'first install');
const FROM_GIT = `npm init -y\n${block('README.md', 'install from git')}`;

/** Each npm in both ways, and the oldest Node of each line that the README names. */
const INSTALLS = [
  { from: 'a clone', npm: 12, node: '24.24.0', system: 'Windows', tags: [] },
  { from: 'a clone', npm: 11, node: '20.19.0', system: 'macOS', tags: ['release'] },
  { from: 'a clone', npm: 10, node: '23.0.0', system: 'Linux', tags: ['release'] },
  { from: 'git', npm: 12, node: '26.15.1', system: 'Linux', tags: ['release'] },
  { from: 'git', npm: 10, node: '22.12.0', system: 'Linux', tags: ['release'] },
] as const;

let directory: string;
let clone: string;

beforeEach(async ({ onTestFinished }) => {
  directory = mkdtempSync(join(tmpdir(), 'assent-fresh-'));
  // Unlike afterEach, this runs after the test's processes have ended.
  onTestFinished(() => rmSync(directory, { recursive: true }));
  clone = await freshClone(directory);
});

it('the quick start runs on macOS with npm 12', { timeout }, async () => {
  await followQuickStartOnMacOs(clone, { PATH: await pathWith(directory, NPM[12]) });
});

for (const { from, npm, node, system, tags } of INSTALLS) {
  const name = `the first five minutes work from ${from} with npm ${npm} and Node ${node} on ${system}`;
  it(name, { tags: [...tags], timeout }, async () => {
    const PATH = await pathWith(directory, NPM[npm], node);
    const env = { ...process.env, ...SYSTEMS[system], PATH, ASSENT: clone };
    const project = mkdtempSync(join(directory, 'project-'));
    expect(await type('node --version; npm --version', project, env)).toBe(
      `v${node}\n${NPM[npm]}\n`,
    );
    const install =
      from === 'git' ? FROM_GIT.replace(/git\+\S+/, `git+file://${clone}`) : FROM_CLONE;
    expect(await type(install, project, env)).not.toContain('not precompiled');
    expect(await type('git status --short', clone, env)).toBe('');
    await followFirstFiveMinutes(project, env);
  });
}

it('a Node that cannot build is named as the cause', async () => {
  const env = {
    ...process.env,
    PATH: await pathWith(directory, NPM[10], '22.11.0'),
    ASSENT: clone,
  };
  const project = mkdtempSync(join(directory, 'project-'));
  await expect(type(FROM_CLONE, project, env)).rejects.toThrow('Node v22.11.0 is too old');
  await expect(type(block('README.md', 'quick start'), clone, env)).rejects.toThrow(
    'Node v22.11.0 is too old',
  );
});
