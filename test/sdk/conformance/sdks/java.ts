// The Java SDK. Its test service is among the tests of the module `core`.

import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import type { Bug } from '../bugs.ts';
import { type Edit, edited, ROOT } from '../lib/sdks.ts';
import type { Command } from '../lib/service.ts';
import type { SdkEntry } from './entry.ts';

const CORE = 'sdk/java/core';
const MAIN = `${CORE}/src/main/java/assent`;
/** These processes are too short-lived for the optimizing compiler. */
const QUICK_START = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'];

const run = promisify(execFile);
let compiled: Promise<string> | undefined;

function sourcesIn(folder: string): readonly string[] {
  return readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.java'))
    .map((name) => join(ROOT, folder, name));
}

/** Resolves with the class path, in which the new classes come first. */
async function compile(folder: string, sources: readonly string[], path: string): Promise<string> {
  const options = ['-encoding', 'UTF-8', '-proc:none', '-cp', path, '-d', folder];
  await run('javac', [...QUICK_START.map((flag) => `-J${flag}`), ...options, ...sources]);
  return folder + delimiter + path;
}

/** Maven only names the libraries, so a build in the checkout can run meanwhile. */
async function compileAll(folder: string): Promise<string> {
  const file = join(folder, 'libraries.txt');
  const goal = ['dependency:build-classpath', `-Dmdep.outputFile=${file}`];
  await run('mvn', ['-B', '-q', ...goal], { cwd: join(ROOT, CORE) }).catch((error: unknown) => {
    throw new Error(`Maven has failed:\n${(error as { stdout?: string }).stdout ?? String(error)}`);
  });
  const sources = [
    ...sourcesIn(MAIN),
    ...sourcesIn(`${CORE}/src/test/java`).filter((path) => !path.endsWith('Test.java')),
  ];
  return compile(folder, sources, readFileSync(file, 'utf8'));
}

async function build(folder: string, edit?: Edit): Promise<Command> {
  compiled ??= compileAll(mkdtempSync(join(folder, 'java-')));
  let path = await compiled;
  if (edit !== undefined) {
    const own = mkdtempSync(join(folder, 'java-'));
    const source = join(own, basename(edit.file));
    writeFileSync(source, edited(edit));
    path = await compile(own, [source], path);
  }
  return ['java', ...QUICK_START, '-cp', path, 'assent.conformance.Main'];
}

const BUGS: readonly Bug[] = [
  {
    what: 'a compensation runs without its action',
    file: `${MAIN}/handler/Barrier.java`,
    from: 'ID, branch.op()).isEmpty();',
    to: 'ID, branch.op()).isEmpty() && false;',
    caughtBy: 'barriers: an empty compensation and the action after it do nothing',
    symptom: /\[ 'compensate' \] to deeply equal \[\]/,
  },
  {
    what: 'a refusal is not stored, so a delayed attempt takes effect',
    file: `${MAIN}/handler/Branch.java`,
    from: 'boolean hasFinalRefusal() {',
    to: 'boolean hasFinalRefusal() { if (!gid.isEmpty()) return false;',
    caughtBy: "barriers: a pivot's refusal also refuses a delayed attempt",
    symptom: /status: 409/,
  },
  {
    what: "a signature's digest is not compared with the body",
    file: `${MAIN}/handler/Incoming.java`,
    from: 'signed.checkBody(body);',
    to: '',
    caughtBy: 'signatures: another body is rejected',
    symptom: /expected 200 to be 401/,
  },
  {
    what: 'a later rejection hides an attempt whose response was lost',
    file: `${MAIN}/Cluster.java`,
    from: 'isUnknown |= e.isUnknown;',
    to: 'isUnknown = e.isUnknown;',
    caughtBy:
      'failover: a request whose response is lost has an unknown outcome, whatever comes after',
    symptom: /to match object \{ kind: 'unavailable'/,
  },
  {
    what: 'a try is repeated at a service that never sends receipts',
    file: `${MAIN}/Tcc.java`,
    from: 'if (mayExecuteAgain.getAsBoolean()) {',
    to: 'if (false) {',
    caughtBy: 'receipts: a try at an unknown route is not retried after a 504',
    symptom: /the response to tcc/,
  },
  {
    what: 'a TCC is confirmed although a try has failed',
    file: `${MAIN}/Tcc.java`,
    from: 'if (succeeded != started) {',
    to: 'if (succeeded > started) {',
    caughtBy: 'patterns: a TCC is cancelled although its function ignores a failed try',
    symptom: /the response to tcc/,
  },
  {
    what: 'an action whose compensation is on record counts as a success',
    file: `${MAIN}/handler/Passage.java`,
    from: 'isCompensated = outcome.isCompensated();',
    to: '',
    caughtBy: 'retries: a late saga whose debit was compensated credits nothing',
    symptom: /rolled-back/,
  },
  {
    what: 'pruning forgets an id whose message is not delivered yet',
    file: `${MAIN}/Pruning.java`,
    from: 'noneMatch(this::isNeeded)',
    to: 'noneMatch(attempt -> false)',
    caughtBy: 'pruning: an id is kept while the cluster needs its attempt',
    symptom: /to be 'repeated'/,
  },
  {
    what: 'a workflow whose steps stand counts as rolled back',
    file: `${MAIN}/WorkflowHandle.java`,
    from: 'why.path("outcome").asText().equals("none")',
    to: 'why.has("outcome")',
    caughtBy: 'function: a handler refuses with a failed workflow only if nothing of it stands',
    symptom: /status: 500/,
  },
];

export const JAVA: SdkEntry = {
  tier: 'thin',
  build,
  bugs: BUGS,
};
