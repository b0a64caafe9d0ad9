// A single node in a process of its own, as `--dev` runs it, on free ports.

import type { ChildProcess } from 'node:child_process';
import { join } from 'node:path';
import { freePorts } from './free-ports.ts';
import { until } from './local-cluster.ts';
import { endOf, type Launch, lastLinesOf, spawnNode } from './node-process.ts';
import { listeningOn } from './node-settings.ts';

export interface DevProcess {
  readonly child: ChildProcess;
  readonly url: string;
  /** The exit code, or the signal. */
  readonly ended: Promise<number | string>;
  readonly kill: () => Promise<void>;
  /** Kills it, and starts another with its data and its ports. */
  readonly restart: () => Promise<DevProcess>;
}

/** Resolves when the node is ready. The caller kills it, and deletes `directory`. */
export async function startDevProcess(directory: string, launch: Launch): Promise<DevProcess> {
  const ports = await freePorts(3);
  const url = `http://127.0.0.1:${ports[0]}`;
  const settings = { 'node.dataDir': join(directory, 'data'), ...listeningOn(ports) };
  const words = ['--dev', ...(launch.words ?? [])];
  const start = async (): Promise<DevProcess> => {
    const child = spawnNode({ directory, settings }, { ...launch, words });
    const ended = endOf(child);
    const kill = async (): Promise<void> => {
      child.kill('SIGKILL');
      await ended;
    };
    const isReady = await until('the node is ready', 120_000, async () =>
      (child.exitCode ?? child.signalCode) === null
        ? (await fetch(`${url}/readyz`)).ok || undefined
        : false,
    ).catch(() => false);
    if (isReady) return { child, url, ended, kill, restart: () => kill().then(start) };
    await kill();
    throw new Error(`the node did not start (${await ended}):\n${lastLinesOf({ directory })}`);
  };
  return start();
}
