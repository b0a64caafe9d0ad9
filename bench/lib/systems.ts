// The systems that bench/compare.ts measures. Each is started once and then stays, so that every round
// finds it warm; it says which processes do its work, and ends with everything that it started.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '../../test/sdk/databases/server-process.ts';
import { LocalCluster } from '../../test/support/local-cluster.ts';
import { pidOf, startListener, stopProcess } from '../../test/support/processes.ts';
import type { DtmStore } from './dtm.ts';
import { startDtm } from './dtm.ts';

/** A process whose CPU time is counted. */
export interface Worker {
  readonly role: string;
  readonly pid: number;
}

export interface Target {
  /** Clients are spread over them. */
  readonly urls: readonly string[];
  /** host:port, of systems that speak it. */
  readonly grpcAddresses?: readonly string[];
  readonly workers: readonly Worker[];
}

export interface RunningSystem {
  /** Of a program that is not of this checkout. */
  readonly version?: string;
  /** Asked before every measurement: a cluster may have elected another leader. */
  target(): Promise<Target>;
  stop(): Promise<unknown>;
}

/** For four cores or more. With fewer, only the CPU of the main thread means anything. */
const FLOOR = join(import.meta.dirname, 'floor.ts');

export interface AssentOptions {
  readonly nodes?: number;
  /** Clients talk to all nodes, and not only to the leader. */
  readonly isSpread?: boolean;
  /** The program of another version. */
  readonly main?: string;
  /** Settings other than the defaults, in YAML. */
  readonly extraConfig?: string;
  /** By path, for those whose section the cluster writes itself. */
  readonly settings?: Readonly<Record<string, string>>;
}

export async function startAssent(options: AssentOptions = {}): Promise<RunningSystem> {
  const { nodes = 3, isSpread = false, settings, ...others } = options;
  const cluster = await LocalCluster.create({ nodes, ...others });
  for (const node of cluster.nodes) Object.assign(node.settings, settings);
  try {
    await cluster.startAll();
  } catch (error) {
    await cluster.destroy();
    throw error;
  }
  return {
    target: async () => {
      const leader = await cluster.leader();
      const followers = cluster.nodes.filter((node) => node !== leader);
      const asked = isSpread ? cluster.nodes : [leader];
      return {
        urls: asked.map(({ url }) => url),
        grpcAddresses: asked.map(({ grpcAddress }) => grpcAddress),
        workers: [
          { role: 'leader', pid: pidOf(leader.child) },
          ...followers.map(({ child }) => ({ role: 'follower', pid: pidOf(child) })),
        ],
      };
    },
    stop: () => cluster.destroy(),
  };
}

/** Records one transaction in a hundred. The program of the participants stands in for the collector, because it takes everything. */
async function startTraced(): Promise<RunningSystem> {
  const { child, port } = await startListener(join(import.meta.dirname, 'participants.ts'), []);
  const extraConfig = `tracing: { endpoint: "http://127.0.0.1:${port}/v1/traces", sampleRatio: 0.01 }`;
  try {
    const system = await startAssent({ extraConfig });
    return { ...system, stop: () => system.stop().finally(() => stopProcess(child)) };
  } catch (error) {
    await stopProcess(child);
    throw error;
  }
}

export async function startFloor(processes = 3): Promise<RunningSystem> {
  const directory = await temporaryFolder('bench-floor');
  const started: Awaited<ReturnType<typeof startListener>>[] = [];
  const stop = async () => {
    await Promise.all(started.map(({ child }) => stopProcess(child)));
    rmSync(directory, { recursive: true, force: true });
  };
  const start = async (role: string, file: string, ports: readonly number[] = []) => {
    const listener = await startListener(FLOOR, [
      role,
      join(directory, file),
      ...ports.map(String),
    ]);
    started.push(listener);
    return listener;
  };
  try {
    const followers = [];
    for (let id = 2; id <= processes; id += 1) followers.push(await start('follower', `log-${id}`));
    const ports = followers.map(({ port }) => port);
    const leader = await start('leader', 'log-1', ports);
    const workers = [
      { role: 'leader', pid: pidOf(leader.child) },
      ...followers.map(({ child }) => ({ role: 'follower', pid: pidOf(child) })),
    ];
    const url = `http://127.0.0.1:${leader.port}`;
    return {
      target: () => Promise.resolve({ urls: [url], workers }),
      stop,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

export async function startDtmOn(kind: DtmStore): Promise<RunningSystem> {
  const { url, grpcAddress, version, server, store } = await startDtm(kind);
  const workers = [
    { role: 'server', pid: server.pid ?? 0 },
    ...(store === undefined ? [] : [{ role: 'store', pid: store.pid ?? 0 }]),
  ];
  return {
    version,
    target: () => Promise.resolve({ urls: [url], grpcAddresses: [grpcAddress], workers }),
    stop: async () => {
      await server.stop();
      await store?.stop();
    },
  };
}

export interface System {
  readonly start: () => Promise<RunningSystem>;
  /** Made of programs that a machine need not have: a comparison goes on without it. */
  readonly isOptional: boolean;
}

/** By the names of --systems, in the order of the table. */
export const SYSTEMS: ReadonlyMap<string, System> = new Map([
  ['assent', { start: () => startAssent(), isOptional: false }],
  ['assent-traced', { start: startTraced, isOptional: false }],
  ['floor', { start: startFloor, isOptional: false }],
  ['dtm-bolt', { start: () => startDtmOn('bolt'), isOptional: true }],
  ['dtm-redis', { start: () => startDtmOn('redis'), isOptional: true }],
  ['dtm-redis-always', { start: () => startDtmOn('redis-always'), isOptional: true }],
  ['assent-spread', { start: () => startAssent({ isSpread: true }), isOptional: false }],
  ['assent-single', { start: () => startAssent({ nodes: 1 }), isOptional: false }],
  ['floor-single', { start: () => startFloor(1), isOptional: false }],
]);
