// One database server of a test: a process on a free port of loopback, its data in a temporary
// folder, stopped by its pid. What each kind of server needs is in the files beside this one.
//
// Invariant: nothing outlives the test process: a server is killed when the process exits.

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync } from 'node:fs';
import { chown, mkdtemp, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';

const READY_WITHIN_MS = 60_000;
const STOPPED_WITHIN_MS = 20_000;
const OUTPUT_CHARS_MAX = 16_384;

export interface Skipped {
  readonly kind: 'skipped';
  /** Says what is missing, such as "no mariadbd". */
  readonly reason: string;
}

/** Who a server runs as: PostgreSQL refuses to be root. */
export interface Account {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
}

export interface ServerCommand {
  readonly binary: string;
  readonly parameters: readonly string[];
  readonly port: number;
  readonly directory: string;
  /** What ends it in an orderly way. */
  readonly stopSignal: NodeJS.Signals;
  /** What ends it when its data is about to be deleted. The default is `stopSignal`. */
  readonly discardSignal?: NodeJS.Signals;
  readonly account?: Account | undefined;
  /** Succeeds once the server serves, where accepting connections is not enough. */
  readonly probe?: () => Promise<unknown>;
}

/** The path of the first of `names` that is found on PATH or in the usual folders. */
export function findBinary(names: readonly string[], ...folders: string[]): string | undefined {
  const path = (process.env['PATH'] ?? '').split(delimiter);
  for (const folder of [...folders, ...path, '/usr/sbin', '/usr/local/sbin']) {
    for (const name of names) if (existsSync(join(folder, name))) return join(folder, name);
  }
  return undefined;
}

/** A program that install-servers.sh has put into the folder that ASSENT_DATABASES names. */
export function installedBinary(server: string, name: string): string | undefined {
  const folder = process.env['ASSENT_DATABASES'] ?? '';
  const path = join(folder, server, 'bin', name);
  return folder !== '' && existsSync(path) ? path : undefined;
}

/** The numbered folders of `parent`, newest first: several major versions may be installed. */
export function versionFolders(parent: string): string[] {
  if (!existsSync(parent)) return [];
  return readdirSync(parent)
    .filter((name) => /^\d+$/.test(name))
    .sort((a, b) => Number(b) - Number(a));
}

export async function temporaryFolder(name: string, owner?: Account): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), `assent-${name}-`));
  if (owner !== undefined) await chown(directory, owner.uid, owner.gid);
  return directory;
}

/** `command` as `account`, keeping its pid (setpriv executes, it does not fork). */
function asAccount(binary: string, parameters: readonly string[], account?: Account): string[] {
  if (account === undefined) return [binary, ...parameters];
  const { uid, gid } = account;
  return ['setpriv', `--reuid=${uid}`, `--regid=${gid}`, '--clear-groups', binary, ...parameters];
}

/** Runs a program of the server's package to its end; fails with what it printed. */
export async function runToEnd(
  binary: string,
  parameters: readonly string[],
  account?: Account,
): Promise<void> {
  const [program = binary, ...rest] = asAccount(binary, parameters, account);
  await promisify(execFile)(program, rest, { cwd: tmpdir(), maxBuffer: 4 * 1024 * 1024 });
}

async function accepts(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  try {
    await once(socket, 'connect');
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

export class ServerProcess {
  readonly #command: ServerCommand;
  #child: ChildProcess | undefined;
  #output = '';
  #wasKilled = false;
  readonly #killAtExit = () => this.#child?.kill('SIGKILL');

  private constructor(command: ServerCommand) {
    this.#command = command;
  }

  static async start(command: ServerCommand): Promise<ServerProcess> {
    const server = new ServerProcess(command);
    process.once('exit', server.#killAtExit);
    await server.run();
    return server;
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /**
   * Starts the process and waits until it serves. After `kill` it is started until it stays: PostgreSQL
   * refuses to run for as long as a process of the killed server still ends.
   */
  async run(): Promise<void> {
    const giveUpAt = performance.now() + READY_WITHIN_MS;
    while (!(await this.#runOnce(giveUpAt))) {
      if (!this.#wasKilled || performance.now() > giveUpAt) {
        throw new Error(`${this.#command.binary} did not start:\n${this.#output}`);
      }
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    this.#wasKilled = false;
  }

  /** Whether the process serves; false if it has ended, or when the time is over. */
  async #runOnce(giveUpAt: number): Promise<boolean> {
    const { binary, parameters, directory, account } = this.#command;
    const [program = binary, ...rest] = asAccount(binary, parameters, account);
    const child = spawn(program, rest, { cwd: directory, stdio: ['ignore', 'pipe', 'pipe'] });
    this.#child = child;
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8');
      stream.on('data', (text: string) => {
        this.#output = (this.#output + text).slice(-OUTPUT_CHARS_MAX);
      });
    }
    child.on('error', (error) => {
      this.#output += String(error);
    });
    while (!(await this.#serves())) {
      if (child.exitCode !== null || performance.now() > giveUpAt) return false;
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
    return true;
  }

  /** As if the machine lost power for this process alone. */
  async kill(): Promise<void> {
    this.#wasKilled = true;
    await this.#end('SIGKILL');
  }

  /** An orderly shutdown that keeps the data: `run` starts it again. */
  async shutDown(): Promise<void> {
    await this.#end(this.#command.stopSignal);
  }

  async stop(): Promise<void> {
    process.off('exit', this.#killAtExit);
    const child = this.#child;
    const timer = setTimeout(() => child?.kill('SIGKILL'), STOPPED_WITHIN_MS);
    await this.#end(this.#command.discardSignal ?? this.#command.stopSignal);
    clearTimeout(timer);
    await rm(this.#command.directory, { recursive: true, force: true });
  }

  async #serves(): Promise<boolean> {
    const { port, probe } = this.#command;
    if (!(await accepts(port))) return false;
    return (
      probe === undefined ||
      (await probe().then(
        () => true,
        () => false,
      ))
    );
  }

  async #end(signal: NodeJS.Signals): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const exited = once(child, 'exit');
    child.kill(signal);
    await exited;
  }
}
