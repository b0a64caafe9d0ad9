// Checks and tests every Go module under sdk/go, and follows its README. Needs a build, Go and the databases.
//
// Arguments go to `go test`, and leave out the rest: `npm run test:go-sdk -- -run Barrier`.
// `--static` runs only the formatter and the linters, which need neither a build nor a database.
// With ASSENT_RELEASE=VERSION, it runs only that release's README and examples, on this SDK.

import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { blocksIn } from '../../support/manual.ts';
import { type Stops, startFixtures } from './go-sdk/fixtures.ts';
import { followReadme } from './go-sdk/readme.ts';
import { checkOutPrograms, README, WALLET } from './go-sdk/release.ts';

const ROOT = join(import.meta.dirname, '../../..');
const SDK = join(ROOT, 'sdk/go');
const STATICCHECK = 'honnef.co/go/tools/cmd/staticcheck@v0.8.2';

const ENV = {
  ...process.env,
  GOFLAGS: '-mod=readonly -buildvcs=false',
  GOWORK: 'off',
  ASSENT_NODE: join(ROOT, 'dist/server/assent-node.cjs'),
};

/** Asynchronous, because this process serves the tests. */
async function run(program: string, cwd: string, args: readonly string[], env = {}): Promise<void> {
  console.log(`${cwd}: ${program} ${args.join(' ')}`);
  const child = spawn(program, args, { cwd, env: { ...ENV, ...env }, stdio: 'inherit' });
  const [status] = (await once(child, 'exit')) as [number | null];
  if (status !== 0) process.exitCode = 1;
}

function go(cwd: string, args: readonly string[], env = {}): Promise<void> {
  return run('go', cwd, args, env);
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

/** The tests in internal/workflowtest are left out, because they make its mistakes on purpose. */
async function checkWorkflowCode(stops: Stops): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'assent-vet-'));
  stops.push(() => rmSync(folder, { recursive: true }));
  const tool = join(folder, 'assent-vet');
  await go(join(SDK, 'vet'), ['build', '-o', tool]);
  await go(SDK, ['vet', `-vettool=${tool}`, './durable', './internal/chaosworker']);
}

async function testRelease(release: string, stops: Stops): Promise<void> {
  const root = checkOutPrograms(release, stops);
  await go(join(root, 'sdk/go'), ['test', '-count=1', '-run', '^Example', './...']);
  await run('npx', ROOT, ['vitest', 'run', 'test/sdk/marketplace/audit', '-t', 'wallet in Go'], {
    ASSENT_GO_WALLET: join(root, WALLET),
    ASSENT_MARKETPLACE_ROUNDS: '1',
  });
  await followReadme(stops, blocksIn(README, readFileSync(join(root, README), 'utf8')));
}

async function checkSdk(stops: Stops): Promise<void> {
  const required = execFileSync('go', ['list', '-m', 'all'], { cwd: SDK, env: ENV });
  assert.equal(required.toString(), 'assent.example/assent\n', 'the SDK must have no dependency');
  await checkWorkflowCode(stops);
  for (const module of modules) await checkStatically(module);
}

async function testSdk(stops: Stops): Promise<void> {
  if (testArgs.length === 0) {
    await checkSdk(stops);
    await checkStatically(join(ROOT, 'bench/workflows/go'));
    await checkStatically(await followReadme(stops));
  }
  const env = { ASSENT_FIXTURES: JSON.stringify(await startFixtures(stops)) };
  for (const module of modules)
    await go(module, ['test', '-race', '-count=1', '-timeout=8m', './...', ...testArgs], env);
}

const stops: Stops = [];
try {
  const release = process.env['ASSENT_RELEASE'];
  if (release !== undefined) await testRelease(release, stops);
  else await (testArgs.includes('--static') ? checkSdk(stops) : testSdk(stops));
} finally {
  for (const stop of stops.reverse()) await stop();
}
