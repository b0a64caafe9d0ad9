#!/usr/bin/env node
// The program `assent`: gives the command the streams and the signals of this process.

import { EXIT } from './failure.ts';
import { runCommand } from './index.ts';

const manifest = process
  .getBuiltinModule('node:fs')
  .readFileSync(new URL('../../package.json', import.meta.url), 'utf8');
const { version } = JSON.parse(manifest) as { version: string };

// The first signal lets the command clean up and say what goes on without it. The second one ends it at once.
const interrupted = new AbortController();
for (const name of ['SIGINT', 'SIGTERM']) process.once(name, () => interrupted.abort());

// The command hears of a failed write by its callback. Nobody is left to tell if the standard error is closed.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);

// If the process should run out of work before the command has ended, that must not look like success.
process.exitCode = EXIT.failed;
process.exitCode = await runCommand(
  process.argv.slice(2),
  {
    stdin: () => process.stdin,
    stdout: process.stdout,
    stderr: process.stderr,
    environment: process.env,
    signal: interrupted.signal,
    nowMs: Date.now,
  },
  `v${version}`,
);
