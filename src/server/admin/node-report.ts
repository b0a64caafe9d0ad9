// One node's part of a debug bundle, the diagnostics that an operator collects from a cluster.
//
// Invariant: it is the same for every requester, and has no secret and no payload. So the process
// is described field by field: its environment, its command line and Node's own report would have
// secrets.

import { statfs } from 'node:fs/promises';
import os from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { getHeapStatistics } from 'node:v8';
import { messageOf } from '../../base/errors.ts';
import type { LocalReplica } from '../../engine/replica/index.ts';
import type { LoadedConfig } from '../config/index.ts';
import { processLimits } from '../listener/open-files.ts';
import { type NodeLog, withRedactedUrls } from '../logging/logger.ts';
import type { Metrics } from '../metrics/index.ts';
import type { V1Deps } from './call.ts';
import { settingsView } from './settings.ts';

export interface ReportDeps extends Pick<V1Deps, 'status' | 'health' | 'settings' | 'version'> {
  readonly logger: NodeLog;
  readonly metrics: Metrics;
  /** Where each non-default setting came from, such as the environment. */
  readonly origins: LoadedConfig['origins'] | undefined;
}

/** The disk query has a timeout, because a hung disk may be why the bundle is taken. */
const DISK_MS_MAX = 3_000;
const SAMPLING_INTERVAL_US = 2_000;
const PROFILE_LENGTH_MAX = 8_000_000;

const beingProfiled = new WeakSet<LocalReplica>();

export async function nodeReport(
  replica: LocalReplica,
  deps: ReportDeps,
  profileMs: number | undefined,
) {
  const { health, logger, version } = deps;
  const missing: { part: string; problem: string }[] = [];
  const recordMissing = (part: string) => (error: unknown) => {
    missing.push({ part, problem: messageOf(error) });
    return null;
  };
  const [disk, metrics] = await Promise.all([
    diskReport(deps.settings.started.node.dataDir).catch(recordMissing('disk')),
    deps.metrics.text().catch(recordMissing('metrics')),
  ]);
  return {
    version,
    status: statusReport(deps),
    health: Object.fromEntries(health.readiness().map(({ name, ok }) => [name, ok])),
    settings: settingsReport(replica, deps),
    process: processReport(),
    disk,
    metrics,
    lines: logger.recent.last(),
    profile:
      profileMs === undefined
        ? null
        : await cpuProfile(replica, profileMs, health.drainSignal).catch(recordMissing('profile')),
    missing,
  };
}

function statusReport({ status, logger }: ReportDeps) {
  return {
    raft: status.raft(),
    leaderMissingMs: status.leaderMissingMs(),
    peers: status.peers(),
    log: status.log(),
    store: status.store(),
    operations: status.operations(),
    scheduler: status.scheduler(),
    targets: status.targets(),
    openCircuits: status.openCircuits(),
    logLevels: logger.levels.describe(),
  };
}

function settingsReport(replica: LocalReplica, deps: ReportDeps) {
  return Object.fromEntries(
    settingsView(replica, deps.settings.current).settings.map(({ name, value, source }) => [
      name,
      {
        value: typeof value === 'string' ? withRedactedUrls(value) : value,
        source: source === 'cluster' ? source : (deps.origins?.get(name) ?? source),
      },
    ]),
  );
}

function processReport() {
  return {
    time: new Date().toISOString(),
    pid: process.pid,
    uptimeSeconds: process.uptime(),
    versions: process.versions,
    memory: process.memoryUsage(),
    memoryBytesMax: process.constrainedMemory(),
    heap: getHeapStatistics(),
    usage: process.resourceUsage(),
    limits: processLimits(),
    machine: {
      hostname: os.hostname(),
      system: `${os.type()} ${os.release()} ${os.arch()}`,
      processors: os.availableParallelism(),
      load: os.loadavg(),
      memoryBytes: os.totalmem(),
      freeMemoryBytes: os.freemem(),
    },
  };
}

async function diskReport(directory: string) {
  const found = await Promise.race([
    statfs(directory),
    delay(DISK_MS_MAX, undefined, { ref: false }),
  ]);
  if (found === undefined) throw new Error(`the disk did not answer within ${DISK_MS_MAX} ms`);
  const { type, bsize, blocks, bavail, ffree } = found;
  return {
    directory,
    fileSystemType: `0x${type.toString(16)}`,
    bytes: blocks * bsize,
    freeBytes: bavail * bsize,
    freeInodes: ffree,
  };
}

/** Contains function and file names, but no values. The inspector session opens no port. */
async function cpuProfile(
  replica: LocalReplica,
  forMs: number,
  signal: AbortSignal,
): Promise<string> {
  const { Session } = await import('node:inspector/promises');
  if (beingProfiled.has(replica)) throw new Error('another profile is being taken');
  const session = new Session();
  session.connect();
  beingProfiled.add(replica);
  try {
    await session.post('Profiler.enable');
    await session.post('Profiler.setSamplingInterval', { interval: SAMPLING_INTERVAL_US });
    await session.post('Profiler.start');
    await delay(forMs, undefined, { signal });
    const text = JSON.stringify((await session.post('Profiler.stop')).profile);
    if (text.length > PROFILE_LENGTH_MAX) throw new Error('it is too large; take a shorter one');
    return text;
  } finally {
    beingProfiled.delete(replica);
    session.disconnect();
  }
}
