// The tutorial's tests in a project that NestJS's CLI has just made, with its own Jest configuration.

import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { startPostgreSql } from '../../sdk/databases/index.ts';
import { blocksOf, ROOT, tutorialFiles } from '../../support/pattern-pages.ts';
import { manifest } from '../package/installation.ts';
import { install, NODES, newProject, outcomeOf, packedAssent, SETUP_MS } from './project.ts';

const EXAMPLE = join(ROOT, 'examples/nestjs/orders');
const { devDependencies, optionalDependencies } = manifest(ROOT);
const versions = { ...devDependencies, ...optionalDependencies };
const LIBRARIES = ['pg', '@types/pg', 'zod'].map((name) => `${name}@${versions[name]!}`);

const database = await startPostgreSql();
if (database.kind === 'skipped') throw new Error(database.reason);
afterAll(() => database.stop());

it('the example has the tests of the tutorial, statement by statement', () => {
  const tutorial = tutorialFiles().get('orders.test.ts')!;
  const linesOf = (text: string) =>
    text
      .slice(text.indexOf("test('"))
      .replace(/await (?=test\()|const \{ summary \} = /g, '')
      .replaceAll('async (t)', 'async ()')
      .split('\n')
      .filter((line) => !/^$|^ +t\.|startCluster/.test(line));
  expect(linesOf(readFileSync(join(EXAMPLE, 'orders.spec.ts'), 'utf8'))).toEqual(linesOf(tutorial));
});

// NestJS 12 is an ES module itself, which Jest can require only on Node 24.9 and later.
const HAS_NODE_24 = Number.parseInt(process.versions.node, 10) >= 24;

describe.each([
  { cli: '11.0.24', flags: [], nodes: NODES },
  ...(HAS_NODE_24
    ? [
        {
          cli: '12.0.15',
          flags: ['--type=cjs', '--skip-skills', '--no-observe'],
          nodes: [process.execPath],
        },
      ]
    : []),
])('a new project of the CLI $cli', ({ cli, flags, nodes }) => {
  const tools = newProject('tools');
  const project = join(tools, '../shop');
  const write = (name: string, text: string) =>
    writeFileSync(join(project, 'src', name), text.replaceAll(".ts';", "';"));
  const npm = (script: string, node = process.execPath) =>
    outcomeOf(['npm', 'run', script], project, {
      PATH: `${join(node, '..')}:${process.env['PATH']!}`,
      TEST_DATABASE_URL: database.url,
    });

  beforeAll(async () => {
    await install(tools, `@nestjs/cli@${cli}`);
    const nest = [join(tools, 'node_modules/.bin/nest'), 'new', 'shop', '--strict', ...flags];
    const command = [...nest, '--skip-git', '--skip-install', '--package-manager=npm'];
    expect(await outcomeOf(command, join(tools, '..'))).toMatch(/^exit 0\n/);
    await install(project, await packedAssent(project), ...LIBRARIES);
    cpSync(EXAMPLE, join(project, 'src'), { recursive: true });
    for (const name of ['model.ts', 'database.ts', 'services.ts', 'workflow.ts'])
      write(name, tutorialFiles().get(name)!);
  }, SETUP_MS);

  it('builds', async () => {
    expect(await npm('build')).toMatch(/^exit 0\n/);
  });

  it.each(nodes)("passes its own test and the tutorial's three, on %s", async (node) => {
    expect(await npm('test', node)).toMatch(/^exit 0\n.*Tests: +4 passed, 4 total/s);
  });

  it('finds the mistake that the tutorial suggests', async () => {
    const mistake = blocksOf('../tutorial.md').find(({ comment }) => comment === 'mistake')!;
    const services = tutorialFiles().get('services.ts')!;
    write(
      'services.ts',
      services.replace(/^ {4}'\/release'.*?^ {4}\}\),\n/ms, () => mistake.text),
    );
    expect(await npm('test')).toMatch(/invariant does not hold.*count: 11.*1 failed, 3 passed/s);
  });
});
