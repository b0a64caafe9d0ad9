// A single node whose standard streams and Node options a test chooses. It is killed with the test.

import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { freePorts } from '../../../support/free-ports.ts';

const MAIN = join(import.meta.dirname, '../../../../dist/server/main.js');

export function temporaryFolder(parent = tmpdir()): string {
  const folder = mkdtempSync(join(parent, 'assent-process-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

export interface OwnProcess {
  readonly child: ChildProcess;
  readonly url: string;
  /** The exit code, or the signal. */
  readonly ended: Promise<number | string>;
}

export async function startOwnProcess(options: {
  readonly stdio: StdioOptions;
  readonly flags?: readonly string[];
  readonly nodeOptions?: readonly string[];
  /** Makes the command line from the node's. */
  readonly wrap?: (command: readonly string[]) => readonly string[];
}): Promise<OwnProcess> {
  const {
    stdio,
    flags = [],
    nodeOptions = [],
    wrap = (command: readonly string[]) => command,
  } = options;
  const ports = await freePorts(3);
  const [file = '', ...words] = wrap([
    ...[process.execPath, ...nodeOptions, MAIN, '--dev', '--log.ballastBytes=0'],
    `--node.dataDir=${join(temporaryFolder(), 'data')}`,
    ...['http', 'grpc', 'peer'].map((name, at) => `--listen.${name}Port=${ports[at]}`),
    ...flags,
  ]);
  const child = spawn(file, words, { stdio, env: { ...process.env, UV_THREADPOOL_SIZE: '16' } });
  const ended = once(child, 'exit').then(([code, signal]) => (code ?? signal) as number | string);
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await ended;
  });
  const url = `http://127.0.0.1:${ports[0]}`;
  const readiness = () => fetch(`${url}/readyz`).then(({ status }) => status, String);
  await expect.poll(readiness, { interval: 100 }).toBe(200);
  return { child, url, ended };
}
