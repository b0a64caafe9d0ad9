// The runner behind .ci/run, which describes its arguments.

import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { ALL_SUITES, defaultRunOf, RUNS, suitesOf, withoutNamespaces, withSetups } from './plan.ts';
import { PassedSuites } from './record.ts';
import { schedule } from './schedule.ts';
import { setupsIn } from './setups.ts';
import { hasNamespaces, Shell } from './shell.ts';
import type { Step } from './step.ts';

const { env } = process;
/** A default run, or one step of any run, that takes this long hangs, and fails. */
const DEADLINE_MINUTES = 85;

const elapsedSeconds = (): number =>
  Number(env['ASSENT_CI_ELAPSED_SECONDS'] ?? 0) + process.uptime();

function commitCount(): number {
  return Number(execFileSync('git', ['rev-list', '--count', 'HEAD'], { encoding: 'utf8' }));
}

const isPlan = process.argv[2] === 'plan';
const given = process.argv.slice(isPlan ? 3 : 2);
const isDefault = given.length === 0;
const words = isDefault ? defaultRunOf(commitCount()) : given;
const unknown = words.find((word) => suitesOf([word]).length === 0);
if (unknown !== undefined) {
  console.error(`.ci/run: ${unknown} is no run and no suite. Choose from:`);
  console.error([...RUNS.keys(), ...ALL_SUITES.map(({ name }) => name)].join(' '));
  process.exit(2);
}

const suites = suitesOf(words);
for (const word of words) {
  const members = RUNS.get(word)?.map(({ name, releaseOnly }) =>
    releaseOnly === undefined ? ` ${name}` : `\n  ${name}: ${releaseOnly}`,
  );
  console.log(members === undefined ? word : `${word}:${members.join('')}`);
}
if (isPlan) process.exit(0);

const resumes = words.includes('full') || words.includes('release');

// Some tests run the installed programs as another user, who cannot enter root's home.
const caches = process.getuid?.() === 0 ? '/var/cache' : join(homedir(), '.cache');
const cache = resolve(env['ASSENT_CI_TOOLS'] ?? join(caches, 'assent-ci'));
const scratch = mkdtempSync(join(tmpdir(), 'assent-ci-'));
mkdirSync(cache, { recursive: true });
for (const folder of [scratch, cache]) chmodSync(folder, 0o755);

const record = resumes ? new PassedSuites(cache, '.') : undefined;
const due = suites.filter(({ name }) => record?.has(name) !== true);
if (record !== undefined)
  console.log(
    `${suites.length - due.length} of ${suites.length} suites are recorded in ${record.folder}`,
  );

const stop = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.on(signal, () => stop.abort(`it was stopped by ${signal}`));
if (isDefault) {
  const leftMs = 1_000 * (60 * DEADLINE_MINUTES - elapsedSeconds());
  setTimeout(() => stop.abort(`it has taken ${DEADLINE_MINUTES} minutes`), leftMs).unref();
}

const setups = setupsIn(cache);
const shell = new Shell(scratch, setups, console.log);

async function run(step: Step, signal: AbortSignal): Promise<string | undefined> {
  const deadline = AbortSignal.timeout(60_000 * DEADLINE_MINUTES);
  const failure = await shell.run(step, AbortSignal.any([signal, deadline]));
  const reason = deadline.aborted ? `it has taken ${DEADLINE_MINUTES} minutes` : failure;
  const isPassedSuite = reason === undefined && due.some(({ name }) => name === step.name);
  if (isPassedSuite && record?.add(step.name) === false)
    console.log(`${step.name} is not recorded: the files have changed, or are not in git`);
  return reason;
}

let steps = withSetups(due, setups);
if (!hasNamespaces()) {
  console.log('Namespaces need root, unshare and ip. Without them, suites with ports run in turn.');
  steps = withoutNamespaces(steps);
}
const { passed, failed } = await schedule(steps, {
  run,
  signal: stop.signal,
  stopsAtFailure: isDefault,
});
rmSync(scratch, { recursive: true, force: true });
if (stop.signal.aborted) failed.set('the run', String(stop.signal.reason));

const total = {
  name: 'total',
  wallSeconds: Math.round(elapsedSeconds()),
  cpuSeconds: shell.timings.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0),
};
console.log('\nwall, s  CPU, s');
for (const { name, wallSeconds, cpuSeconds } of [...shell.timings, total])
  console.log(`${String(wallSeconds).padStart(7)} ${String(cpuSeconds).padStart(7)}  ${name}`);

const notPassed = due.map(({ name }) => name).filter((name) => !passed.has(name));
const unfinished = notPassed.filter((name) => !failed.has(name));
if (unfinished.length > 0) console.log(`not finished: ${unfinished.join(' ')}`);
for (const [name, reason] of failed) console.log(`failed: ${name}: ${reason}`);
console.log(`${suites.length - notPassed.length} passed, ${failed.size} failed`);
process.exitCode = failed.size > 0 ? 1 : 0;
