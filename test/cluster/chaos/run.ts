// The command `npm run chaos` (docs/internals/testing.md §Chaos).
//
// Where it is allowed to, it starts itself again in a network namespace and a mount namespace of its own.
// Then runs cannot meet each other, and the kernel removes their links and mounts however they end.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { MAIN } from '../../support/node-process.ts';
import { run, whyNot } from './kernel/commands.ts';
import { whyNoDisks } from './kernel/disk.ts';
import { Network } from './kernel/network.ts';
import type { RunOptions } from './rig/chaos-run.ts';
import { ChaosRun } from './rig/chaos-run.ts';
import { FAULTS } from './rig/faults.ts';

const NAMES = FAULTS.map(({ name }) => name);
const MINUTES_MAX = 240;
const USAGE = `npm run chaos -- [options]

  --minutes M   how long faults go on, 0 to ${MINUTES_MAX} (5); each class comes at least once
  --seed N      decides the faults and the transactions (1)
  --nodes N     3 or 5 (3)
  --faults A,B  only these classes: ${NAMES.join(', ')}`;

const INSIDE = 'ASSENT_CHAOS_HAS_NAMESPACES';
const UNSHARE = ['--net', '--mount', 'setpriv', '--pdeathsig', 'TERM'];
const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/** Undefined if only help was asked for. */
function readOptions(): RunOptions | undefined {
  const { values } = parseArgs({
    options: {
      minutes: { type: 'string', default: '5' },
      seed: { type: 'string', default: '1' },
      nodes: { type: 'string', default: '3' },
      faults: { type: 'string', default: NAMES.join() },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return undefined;
  const demand = (name: keyof typeof values, isRight: boolean, allowed: string): void => {
    if (!isRight) throw new Error(`--${name} is "${values[name]}", but must be ${allowed}.`);
  };
  const [minutes, seed, nodes] = [
    Number(values.minutes),
    Number(values.seed),
    Number(values.nodes),
  ];
  const names = values.faults.split(',');
  const isAvailable = names.every((name) => NAMES.includes(name));
  demand('minutes', minutes >= 0 && minutes <= MINUTES_MAX, `a number from 0 to ${MINUTES_MAX}`);
  demand('seed', Number.isSafeInteger(seed), 'a whole number');
  demand('nodes', nodes === 3 || nodes === 5, '3 or 5');
  demand('faults', isAvailable, `some of ${NAMES.join(', ')}`);
  if (!existsSync(MAIN)) throw new Error(`${MAIN} is missing: run npm run build first.`);
  return { minutes, seed, nodes, faults: FAULTS.filter(({ name }) => names.includes(name)) };
}

async function runInNamespaces(): Promise<number> {
  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const child = spawn('unshare', [...UNSHARE, ...command], {
    stdio: 'inherit',
    env: { ...process.env, [INSIDE]: 'yes' },
  });
  for (const signal of SIGNALS) process.on(signal, () => child.kill(signal));
  const [code] = (await once(child, 'exit')) as [number | null];
  return code ?? 1;
}

async function runHere(options: RunOptions, whyNoNamespaces?: string): Promise<number> {
  let network: Network | undefined;
  const connect = async () => {
    network = await Network.create();
  };
  const missing = {
    network: whyNoNamespaces ?? (await whyNot(connect)),
    disks: await whyNoDisks(),
  };
  const skipped = options.faults.filter(({ needs }) => needs && missing[needs] !== undefined);
  const tellSkipped = () => {
    for (const { name, needs } of skipped) console.log(`SKIPPED ${name}: ${missing[needs!]!}`);
  };
  tellSkipped();
  const faults = options.faults.filter((fault) => !skipped.includes(fault));
  if (faults.length === 0) throw new Error('None of these faults is possible here.');
  const chaos = new ChaosRun(
    { ...options, faults },
    {
      network,
      diskMiB: missing.disks === undefined ? 128 + Math.ceil(8 * options.minutes) : undefined,
      // A node that outlived this process would keep the namespaces alive.
      launcher: whyNoNamespaces === undefined ? ['setpriv', '--pdeathsig', 'KILL'] : [],
    },
  );
  for (const signal of SIGNALS) process.on(signal, () => chaos.waiter.end(`ended by ${signal}`));
  const hasPassed = await chaos.run();
  tellSkipped();
  return hasPassed ? 0 : 1;
}

async function main(): Promise<number> {
  const options = readOptions();
  if (options === undefined) {
    console.log(USAGE);
    return 0;
  }
  if (process.env[INSIDE] !== undefined) return runHere(options);
  const reason = await whyNot(() => run('unshare', ...UNSHARE, 'ip', 'link', 'set', 'lo', 'up'));
  return reason === undefined ? runInNamespaces() : runHere(options, reason);
}

process.exitCode = await main().catch((error: unknown) => {
  console.error((error as Error).message);
  return 2;
});
