// Hostile requests against a cluster of three nodes with default settings, while honest clients measure
// how long they wait. The tests of test/cluster/hostile-requests/abuse come first.

import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { CASES } from './cases/index.ts';
import type { HostileCase } from './lib/hostile-case.ts';
import type { AttackReport, Observation } from './lib/protocol.ts';
import { settle } from './lib/settling.ts';
import { Stage } from './lib/stage.ts';
import { type Row, renderTable } from './lib/table.ts';
import { type Bounds, violations } from './lib/verdict.ts';

const HELP = `node --import tsx test/cluster/hostile-requests/run.ts [options]

Sends hostile requests to three nodes with default settings, case by case, while honest clients measure how
long they wait. Prints a table; exits with 1 when a case made others wait too long, ended a node, took too
much memory, caused an election, or left the cluster in unrest. Before these, it runs the tests of
test/cluster/hostile-requests/abuse, unless --case is given.

  --list              names every case and says what it sends
  --case NAME         only this one; may be repeated
  --all               also the cases that need a quiet machine; they are not part of CI
  --minutes N         starts no further case after this time, and says which were left out (30)
  --wait-ms N         longest wait of an honest request (1000), beside the machine's own slowness: the longest
                      wait before any attack, or that of a like chain of requests without a node
  --memory-mib N      most that a node may hold (1024)
  --write FILE        writes the table to a file`;

const { values: options } = parseArgs({
  options: {
    help: { type: 'boolean', default: false },
    list: { type: 'boolean', default: false },
    case: { type: 'string', multiple: true },
    all: { type: 'boolean', default: false },
    minutes: { type: 'string', default: '30' },
    'wait-ms': { type: 'string', default: '1000' },
    'memory-mib': { type: 'string', default: '1024' },
    write: { type: 'string' },
  },
});

let bounds: Bounds = {
  // Until it is measured, nothing is too long.
  quietMs: Number.POSITIVE_INFINITY,
  waitMsMax: Number(options['wait-ms']),
  memoryMiBMax: Number(options['memory-mib']),
};
const SECONDS_MAX = 15;
/** The first row: how long honest clients wait when nobody is hostile. */
const QUIET: HostileCase = {
  name: 'nothing',
  sends: 'nothing, to compare with',
  attack: () => Promise.resolve(),
};
const QUIET_MS = 5_000;
const NO_ATTACK: AttackReport = { answers: {}, gids: [], topics: [], requests: [] };

let stage: Stage | undefined;

async function play(one: HostileCase): Promise<Row> {
  stage ??= await Stage.create();
  await stage.begin();
  const report = await attackWith(stage, one);
  const unsettled = await settle(stage.targets, report ?? NO_ATTACK);
  const observation = await stage.end();
  const { dead } = stage;
  const found = [
    ...violations({ observation, dead, unsettled }, bounds),
    ...(report === undefined ? ['the attacker did not come to an end'] : []),
  ];
  for (const violation of found) console.error(`FAIL ${one.name}: ${violation}`);
  if (found.length > 0) {
    explain(observation, report ?? NO_ATTACK);
    // The next case starts on nodes that nobody has hurt.
    await stage.destroy();
    stage = undefined;
  }
  const { name, sends } = one;
  return { name, sends, answers: report?.answers ?? {}, observation, violations: found };
}

async function attackWith(on: Stage, one: HostileCase): Promise<AttackReport | undefined> {
  if (one !== QUIET) return on.attack(one.name, one.secondsMax ?? SECONDS_MAX);
  await new Promise((resolve) => setTimeout(resolve, QUIET_MS));
  return NO_ATTACK;
}

/** Which requests were under way when an honest one waited longest. */
function explain({ longest, refusals }: Observation, { requests }: AttackReport): void {
  const untilMs = longest.fromMs + longest.ms;
  const meanwhile = requests
    .filter((sent) => sent.fromMs < untilMs && sent.untilMs > longest.fromMs)
    .slice(0, 10);
  for (const { what, fromMs, untilMs: endMs, answer } of meanwhile) {
    console.error(`  meanwhile: ${what}, ${endMs - fromMs} ms: ${answer}`);
  }
  for (const [refusal, count] of Object.entries(refusals)) {
    console.error(`  refused ${count} times: ${refusal}`);
  }
}

function chosenCases(): readonly HostileCase[] {
  const names = options.case;
  if (names === undefined) {
    return CASES.filter(({ needsQuietMachine }) => options.all || needsQuietMachine !== true);
  }
  return names.map((name) => {
    const found = CASES.find((one) => one.name === name);
    if (found === undefined) throw new Error(`there is no case ${name}; --list names them`);
    return found;
  });
}

async function main(): Promise<number> {
  const endAt = performance.now() + Number(options.minutes) * 60_000;
  const rows: Row[] = [];
  const leftOut: string[] = [];
  for (const one of [QUIET, ...chosenCases()]) {
    if (performance.now() > endAt) {
      leftOut.push(one.name);
      continue;
    }
    const startedAt = performance.now();
    const row = await play(one);
    rows.push(row);
    if (one === QUIET) bounds = { ...bounds, quietMs: row.observation.longest.ms };
    const result = row.violations.length === 0 ? 'passed' : 'failed';
    const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
    console.log(
      `${one.name}: ${result}, longest wait ${Math.round(row.observation.longest.ms)} ms (${seconds} s)`,
    );
  }
  const table = renderTable(rows);
  console.log(`\n${table}\n`);
  if (options.write !== undefined) writeFileSync(options.write, `${table}\n`);
  if (leftOut.length > 0) console.log(`left out for lack of time: ${leftOut.join(', ')}`);
  const failed = rows.filter((row) => row.violations.length > 0).length + leftOut.length;
  console.log(`${rows.length + leftOut.length - failed} passed, ${failed} failed`);
  return failed;
}

function abuseCasesPass(): boolean {
  const words = ['--no', '--', 'vitest', 'run', '--project', 'abuse'];
  return spawnSync('npx', words, { stdio: 'inherit' }).status === 0;
}

async function stop(): Promise<void> {
  await stage?.destroy();
  stage = undefined;
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.once(signal, () => void stop().finally(() => process.exit(2)));
}
if (options.help) console.log(HELP);
else if (options.list) for (const { name, sends } of CASES) console.log(`${name}: ${sends}`);
else {
  try {
    const isAbuseRefused = options.case !== undefined || abuseCasesPass();
    process.exitCode = (await main()) === 0 && isAbuseRefused ? 0 : 1;
  } finally {
    await stop();
  }
}
