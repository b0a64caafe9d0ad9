// How many cores this process may use, and how many I/O threads are worth having with them.

import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';

const CGROUPS = '/sys/fs/cgroup';

/**
 * The node keeps two cores busy even without I/O threads, so these start at three cores. More than
 * two are useless: two already move more data than the main thread can process.
 */
export function ioThreadsFor(cores: number): number {
  if (cores < 3) return 0;
  return cores < 4 ? 1 : 2;
}

/**
 * Reads the cgroup CPU limits itself: Node 20 ignores a container's limit, and later versions
 * ignore those of its parent cgroups.
 */
export function availableCores(read = textOf, cores = availableParallelism()): number {
  const limits = read('/proc/self/cgroup')
    .split('\n')
    .flatMap((line) => {
      const [, controllers, path] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? [];
      if (controllers === undefined || path === undefined) return [];
      if (controllers === '') return ancestorsOf(path).map((at) => read(`${CGROUPS}${at}/cpu.max`));
      if (!controllers.split(',').includes('cpu')) return [];
      const ofVersion1 = (at: string, name: string): string =>
        read(`${CGROUPS}/cpu${at}/cpu.cfs_${name}_us`).trim();
      return ancestorsOf(path).map(
        (at) => `${ofVersion1(at, 'quota')} ${ofVersion1(at, 'period')}`,
      );
    });
  return Math.min(cores, ...limits.map(coresOf));
}

/**
 * The paths of a cgroup and its ancestors. In a container only one may exist, mounted as the root.
 */
function ancestorsOf(path: string): readonly string[] {
  const names = path.split('/');
  return names.map((_name, at) => names.slice(0, at + 1).join('/'));
}

/** `limit`: quota and period. No limit is spelt `max` or `-1`. */
function coresOf(limit: string): number {
  const [, quota, period] = /^(\d+) ([1-9]\d*)/.exec(limit) ?? [];
  return quota === undefined ? Infinity : Number(quota) / Number(period);
}

function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
