// Opens the log outputs so that none can block the node.
//
// Pipes, sockets and terminals get non-blocking writes. Regular files have no such mode, so a
// thread writes them, unless they share a file system with the data directory: if that hangs, the
// node stalls anyway.

import {
  constants,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  statSync,
  writeSync,
} from 'node:fs';
import { dirname, resolve } from 'node:path';
import { isatty } from 'node:tty';
import { ConfigError } from '../config/index.ts';
import { DirectOutput, type LogOutput } from './direct-output.ts';
import { isJournal, recordWithPriority } from './journal.ts';
import { ThreadOutput } from './thread-output.ts';

const { O_APPEND, O_CREAT, O_NOCTTY, O_NONBLOCK, O_RDWR, O_WRONLY } = constants;
const STANDARD: ReadonlyMap<string, 1 | 2> = new Map([
  ['stdout', 1],
  ['stderr', 2],
]);

/** One output per descriptor, so that lines stay in order. */
const standardOutputs = new Map<number, LogOutput>();

/**
 * `outputs`: as in the setting. Without `dataDir`, all files are written directly.
 * @throws ConfigError for an unusable file
 */
export function logDestination(outputs: string, dataDir?: string): LogOutput {
  const all = outputs.split(',').map((name) => openOutput(name.trim(), dataDir));
  return {
    write(line) {
      for (const output of all) output.write(line);
    },
    droppedCount: () => all.reduce((sum, output) => sum + output.droppedCount(), 0),
  };
}

/** Use this for any text that a running node prints. */
export function standardOutput(descriptor: 1 | 2, dataDir?: string): LogOutput {
  const known = standardOutputs.get(descriptor);
  if (known instanceof ThreadOutput) return known;
  const output = isOnOtherFileSystem(descriptor, dataDir)
    ? new ThreadOutput(descriptor)
    : (known ?? directOutput(withoutBlocking(descriptor)));
  standardOutputs.set(descriptor, output);
  return output;
}

function openOutput(name: string, dataDir: string | undefined): LogOutput {
  const standard = STANDARD.get(name);
  try {
    if (standard === undefined) return fileOutput(name, dataDir);
    const output = standardOutput(standard, dataDir);
    if (!isJournal(standard)) return output;
    return {
      write: (record) => output.write(recordWithPriority(record)),
      droppedCount: () => output.droppedCount(),
    };
  } catch (error) {
    throw new ConfigError([`logging.outputs: ${name} cannot be opened: ${String(error)}`]);
  }
}

function fileOutput(path: string, dataDir: string | undefined): LogOutput {
  let descriptor: number | undefined;
  try {
    descriptor = openFile(path);
  } catch (error) {
    if (!['ENOSPC', 'EDQUOT'].includes(codeOf(error))) throw error;
    // The disk is too full to create it. Each line tries again.
    return new DirectOutput((bytes) => {
      descriptor ??= openFile(path);
      return writeSync(descriptor, bytes);
    });
  }
  return isOnOtherFileSystem(descriptor, dataDir)
    ? new ThreadOutput(descriptor)
    : directOutput(descriptor);
}

function directOutput(descriptor: number): LogOutput {
  return new DirectOutput((bytes) => writeSync(descriptor, bytes));
}

function openFile(path: string): number {
  mkdirSync(dirname(path), { recursive: true });
  const flags = O_APPEND | O_CREAT | O_NONBLOCK | O_NOCTTY;
  try {
    return openSync(path, flags | O_WRONLY);
  } catch (error) {
    // A named pipe that has no reader yet.
    if (codeOf(error) === 'ENXIO') return openSync(path, flags | O_RDWR);
    throw error;
  }
}

/** A descriptor for the same output, whose writes fail with EAGAIN where they would block. */
function withoutBlocking(descriptor: 1 | 2): number {
  const stats = fstatSync(descriptor);
  if (!stats.isFIFO() && !stats.isSocket() && !isatty(descriptor)) return descriptor;
  try {
    // The inherited descriptor shares its flags with other processes, which may clear O_NONBLOCK.
    return openSync(`/proc/self/fd/${descriptor}`, O_WRONLY | O_NONBLOCK | O_NOCTTY);
  } catch {
    // Reopening fails for a socket, or if another user owns the output. Node has no public API for
    // non-blocking mode, and restores the mode at exit.
    const stream = descriptor === 1 ? process.stdout : process.stderr;
    const { _handle: handle } = stream as { _handle?: { setBlocking(isBlocking: boolean): void } };
    handle?.setBlocking(false);
    return descriptor;
  }
}

function isOnOtherFileSystem(descriptor: number, dataDir: string | undefined): boolean {
  const stats = fstatSync(descriptor);
  if (dataDir === undefined || !stats.isFile()) return false;
  let existing = resolve(dataDir);
  while (!existsSync(existing)) existing = dirname(existing);
  return stats.dev !== statSync(existing).dev;
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? '';
}
