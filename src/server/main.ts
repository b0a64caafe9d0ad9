// The entry point of a node: runs the command, and maps errors to exit codes.

import { readFileSync } from 'node:fs';
import { decodeTextFile } from '../shared/text-file.ts';
import { readCredentials } from './config/credentials.ts';
import { ConfigError, type ConfigSources, type LoadedConfig, loadConfig } from './config/index.ts';
import { printConfig } from './config/text.ts';
import { isJournal, withPriority } from './logging/journal.ts';
import { NodeLog } from './logging/logger.ts';
import { standardOutput } from './logging/outputs.ts';
import { type CommandLine, parseCommandLine, USAGE, VERSION } from './node/command-line.ts';
import { EXIT, exitCodeOf } from './node/exit.ts';

const THREADS_MIN = 16;

/** Fsyncs, LevelDB, dns and fs share libuv's threads; Node reads the pool size only at startup. */
function threadPoolProblems(): readonly string[] {
  const text = process.env['UV_THREADPOOL_SIZE'];
  if (text !== undefined && Number(text) >= THREADS_MIN) return [];
  return [
    `UV_THREADPOOL_SIZE is ${text === undefined ? 'not set' : JSON.stringify(text)}, must be at least ${THREADS_MIN} in the environment: start with UV_THREADPOOL_SIZE=${THREADS_MIN}`,
  ];
}

/** Reads the settings, and reports their problems together with those of the environment. */
function readRunConfig(line: Parameters<typeof readConfig>[0]): LoadedConfig {
  const problems = [...threadPoolProblems()];
  try {
    const loaded = readConfig(line);
    if (problems.length === 0) return loaded;
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    problems.unshift(...error.problems);
  }
  throw new ConfigError(problems);
}

/** The settings are printed even if the environment is invalid, which is reported afterwards. */
function print(loaded: LoadedConfig): void {
  process.stdout.write(printConfig(loaded));
  const problems = threadPoolProblems();
  if (problems.length === 0) return;
  process.stderr.write(`assent-node: ${new ConfigError(problems).message}\n`);
  process.exitCode = EXIT.config;
}

function readConfig(line: {
  readonly file: string | undefined;
  readonly flags: ReadonlyMap<string, string>;
  readonly defaults?: ConfigSources['defaults'];
}): LoadedConfig {
  const { file: name, flags, defaults } = line;
  let text: string | undefined;
  try {
    text = name === undefined ? undefined : decodeTextFile(readFileSync(name));
  } catch (error) {
    throw new ConfigError([`${name ?? ''}: cannot be read: ${String(error)}`]);
  }
  const file = name === undefined || text === undefined ? undefined : { name, text };
  const credentials = readCredentials(process.env['CREDENTIALS_DIRECTORY']);
  return loadConfig({ file, environment: process.env, credentials, flags, defaults });
}

function logOf({ logging, node }: LoadedConfig['config']): NodeLog {
  return new NodeLog({ level: logging.level, nodeId: () => node.id });
}

// Loading all of a node's modules takes over a second of CPU time, so each command imports only
// what it needs.

async function run(loaded: LoadedConfig): Promise<void> {
  const { config } = loaded;
  if (config.compat.formatWhenEmpty) {
    const { formatWhenEmpty } = await import('./cluster/format-when-empty.ts');
    await formatWhenEmpty(config, logOf(config));
  }
  const { runNode } = await import('./node/run.ts');
  await runNode(loaded);
}

async function dev(line: CommandLine & { kind: 'dev' }): Promise<void> {
  const { devDefaults, runDevNode } = await import('./node/dev.ts');
  const sources = { ...line, defaults: devDefaults(line) };
  if (line.onlyPrints) print(readConfig(sources));
  else await runDevNode(readRunConfig(sources), line);
}

async function format(line: CommandLine & { kind: 'format' }): Promise<void> {
  const { config } = readConfig(line);
  const logger = logOf(config);
  const formatModule = await import('./cluster/format.ts');
  await formatModule.format(config, line.identity);
  const { clusterId } = line.identity;
  logger.info({ clusterId, file: config.node.dataDir }, 'formatted the data directory');
}

async function data(line: CommandLine & { kind: 'data' }): Promise<void> {
  const { config } = readConfig(line);
  const { runDataCommand } = await import('./node/data/index.ts');
  await runDataCommand(line.command, config, {
    print: (text) => process.stdout.write(`${text}\n`),
    progress: (text) => process.stderr.write(`${text} …\n`),
  });
}

async function main(args: readonly string[]): Promise<void> {
  const line = parseCommandLine(args);
  switch (line.kind) {
    case 'help':
      process.stdout.write(USAGE);
      return;
    case 'version':
      process.stdout.write(`${VERSION}\n`);
      return;
    case 'printConfig':
      print(readConfig(line));
      return;
    case 'dev':
      return dev(line);
    case 'format':
      return format(line);
    case 'data':
      return data(line);
    case 'run':
      return run(readRunConfig(line));
  }
}

main(process.argv.slice(2)).catch((error: unknown) => {
  const code = error instanceof ConfigError ? EXIT.config : exitCodeOf(error);
  // An error that an operator can fix gets only its message. A defect gets a stack trace.
  const expected = code !== EXIT.brokenInvariant && error instanceof Error;
  const text = expected ? error.message : String((error as Error).stack ?? error);
  const lines = `assent-node: ${text}\n`;
  standardOutput(2).write(isJournal(2) ? withPriority('error', lines) : lines);
  process.exit(code);
});
