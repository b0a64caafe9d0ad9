// The code of docs/testing-applications.md, in a project that has installed the packed tarball.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { transformSync } from 'esbuild';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ROOT } from '../../support/pattern-pages.ts';
import { pack, packedTarball, run } from './installation.ts';

const directory = mkdtempSync(join(tmpdir(), 'assent-kit-'));
const project = join(directory, 'project');
const page = readFileSync(join(ROOT, 'docs/testing-applications.md'), 'utf8');
const blocks = (language: string): string[] =>
  [...page.matchAll(new RegExp(`\`\`\`${language}\\n(.*?)\`\`\``, 'gs'))].map(([, code]) => code!);
const code = blocks('ts').join('\n');

function node(...args: readonly string[]): Promise<string> {
  return run(process.execPath, args, project);
}

function written(name: string, source: string): string {
  const text = name.endsWith('.ts') ? source : transformSync(source, { loader: 'ts' }).code;
  writeFileSync(join(project, name), text);
  return name;
}

beforeAll(async () => {
  const tarballs = [
    await packedTarball(directory),
    await pack(join(ROOT, 'src/client'), directory, '--ignore-scripts'),
  ];
  mkdirSync(project);
  writeFileSync(join(project, 'package.json'), '{ "type": "module", "private": true }');
  const flags = [
    '--ignore-scripts',
    '--omit=optional',
    '--prefer-offline',
    '--no-audit',
    '--no-fund',
  ];
  await run('npm', ['install', ...flags, ...tarballs], project);
  for (const name of ['libsql', 'vitest'])
    symlinkSync(join(ROOT, 'node_modules', name), join(project, 'node_modules', name));
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

it('runs under node:test, and lets the process end', async () => {
  expect(await node('--test-reporter=tap', written('page.js', code))).toContain('# pass 3');
});

it('runs under Vitest', async () => {
  const file = written('page.test.ts', code.replace("'node:test'", "'vitest'"));
  const vitest = join(ROOT, 'node_modules/vitest/vitest.mjs');
  expect(await node(vitest, 'run', '--testTimeout=150000', file)).toContain('3 passed');
});

it('gives the report that the page shows', async () => {
  const broken = code
    .replace('barrier.call(branch, move)', 'move()')
    .replace("import { test } from 'node:test';", '')
    .concat('function test(_name, run) { run().catch(({ message }) => console.log(message)); }');
  expect(await node(written('broken.js', broken))).toBe(blocks('text')[0]);
});

it.each(['assent/client', 'assent-client'])(
  'shares its classes and types with %s',
  async (name) => {
    const source = `import * as library from '${name}';
    import { startCluster } from 'assent/testing';
    const cluster = await startCluster(${name === 'assent-client' ? '{ library }' : ''});
    const client: library.AssentClient = cluster.client;
    cluster.serve('http://bank', () => new Response('', { status: 409, headers: { 'assent-barrier': 'none' } }));
    const branch = { try: 'http://bank/try', confirm: '', cancel: '' };
    const error = await client.tcc((tcc) => tcc.callBranch(branch)).catch((thrown) => thrown);
    console.log(client instanceof library.AssentClient, error instanceof library.FailureError);
    // @ts-expect-error The types are not \`any\`.
    void (() => cluster.skip('3 days'));`;
    expect(await node(written('classes.js', source))).toBe('true true\n');
    const flags = [
      '--noEmit',
      '--strict',
      '--skipLibCheck',
      '--module',
      'nodenext',
      '--types',
      'node',
    ];
    const files = [written('classes.ts', source), written('page.ts', code)];
    const tsc = join(ROOT, 'node_modules/typescript/bin/tsc');
    expect(
      await node(tsc, ...flags, '--typeRoots', join(ROOT, 'node_modules/@types'), ...files),
    ).toBe('');
  },
);
