// Checks and tests every Go module under sdk/go, and follows its README. Needs a build, Go and the databases.
//
// Arguments go to `go test`, and leave out the rest: `npm run test:go-sdk -- -run Barrier`.

import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { type Stops, startFixtures } from './go-sdk/fixtures.ts';
import { followReadme } from './go-sdk/readme.ts';

const ROOT = join(import.meta.dirname, '../..');
const SDK = join(ROOT, 'sdk/go');
const STATICCHECK = 'honnef.co/go/tools/cmd/staticcheck@v0.8.2';

const ENV = {
  ...process.env,
  GOFLAGS: '-mod=readonly -buildvcs=false',
  GOWORK: 'off',
  ASSENT_NODE: join(ROOT, 'dist/server/assent-node.cjs'),
};

/** Asynchronous, because this process serves the tests. */
async function go(cwd: string, args: readonly string[], env = {}): Promise<void> {
  console.log(`${cwd}: go ${args.join(' ')}`);
  const child = spawn('go', args, { cwd, env: { ...ENV, ...env }, stdio: 'inherit' });
  const [status] = (await once(child, 'exit')) as [number | null];
  if (status !== 0) process.exitCode = 1;
}

const testArgs = process.argv.slice(2);
const modules = readdirSync(SDK, { recursive: true, encoding: 'utf8' })
  .filter((path) => basename(path) === 'go.mod' && !path.includes('testdata'))
  .map((path) => join(SDK, dirname(path)));

async function checkStatically(module: string): Promise<void> {
  assert.equal(execFileSync('gofmt', ['-d', module], { encoding: 'utf8' }), '');
  await go(module, ['vet', './...']);
  await go(module, ['run', STATICCHECK, './...']);
}

/** The tests of package workflow are left out, because they make its mistakes on purpose. */
async function checkWorkflowCode(stops: Stops): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'assent-vet-'));
  stops.push(() => rmSync(folder, { recursive: true }));
  const tool = join(folder, 'assent-vet');
  await go(join(SDK, 'vet'), ['build', '-o', tool]);
  await go(SDK, ['vet', `-vettool=${tool}`, './durable', './internal/chaosworker']);
}

const stops: Stops = [];
try {
  await checkWorkflowCode(stops);
  if (testArgs.length === 0) {
    const required = execFileSync('go', ['list', '-m', 'all'], { cwd: SDK, env: ENV });
    assert.equal(required.toString(), 'assent.example/assent\n', 'the SDK must have no dependency');
    const others = [join(ROOT, 'bench/workflows/go'), await followReadme(stops)];
    for (const module of [...modules, ...others]) await checkStatically(module);
  }
  const env = { ASSENT_FIXTURES: JSON.stringify(await startFixtures(stops)) };
  for (const module of modules)
    await go(module, ['test', '-race', '-count=1', '-timeout=8m', './...', ...testArgs], env);
} finally {
  for (const stop of stops.reverse()) await stop();
}
