// `npm run bench -- NAME [options]`: builds what a benchmark needs, and runs it. `--list` lists them.

import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { BENCHMARKS, type Benchmark, choose } from './catalog.ts';

function list(): string {
  const width = Math.max(...BENCHMARKS.map(({ name }) => name.length));
  return BENCHMARKS.map(({ name, summary }) => `${name.padEnd(width)}  ${summary}`).join('\n');
}

async function run({ builds, file }: Benchmark, args: readonly string[]): Promise<void> {
  for (const script of builds) {
    // Standard output is for the results alone.
    const { status, error } = spawnSync('npm', ['run', '--silent', script], {
      stdio: ['ignore', process.stderr, process.stderr],
    });
    if (error !== undefined) throw error;
    if (status !== 0) process.exit(status ?? 1);
  }
  // In this process, so that signals reach the benchmark, which has nodes to stop.
  const url = new URL(file, import.meta.url);
  process.argv = [process.execPath, fileURLToPath(url), ...args];
  await import(url.href);
}

const choice = choose(process.argv.slice(2));
if (choice.kind === 'run') await run(choice.benchmark, choice.args);
else if (choice.kind === 'list') console.log(list());
else {
  console.error(`There is no benchmark "${choice.name}". Choose one of these:\n\n${list()}`);
  process.exitCode = 2;
}
