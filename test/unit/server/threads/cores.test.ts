import { expect, it } from 'vitest';
import { availableCores, ioThreadsFor } from '../../../../src/server/threads/index.ts';

const VERSION_1 = '4:cpu,cpuacct:/docker/a\n3:cpuset:/\n';

it.each([
  ['no cgroups', '', {}, 64, 2],
  ['no limit', '0::/a\n', { '/a/cpu.max': 'max 100000\n' }, 64, 2],
  ['a container', '0::/\n', { '/cpu.max': '200000 100000\n' }, 2, 0],
  ['a part of a third core', '0::/\n', { '/cpu.max': '250000 100000\n' }, 2.5, 0],
  ['a parent', '0::/a/b\n', { '/a/cpu.max': '150000 50000', '/a/b/cpu.max': '8 1' }, 3, 1],
  ['more than there are', '0::/\n', { '/cpu.max': '100 1\n' }, 64, 2],
  [
    'version 1',
    VERSION_1,
    { '/cpu/cpu.cfs_quota_us': '4\n', '/cpu/cpu.cfs_period_us': '2\n' },
    2,
    0,
  ],
  [
    'version 1 without',
    VERSION_1,
    { '/cpu/cpu.cfs_quota_us': '-1\n', '/cpu/cpu.cfs_period_us': '2\n' },
    64,
    2,
  ],
])(
  'counts the cores and threads with %s',
  (_name, groups, files: Record<string, string>, cores, threads) => {
    const read = (path: string): string =>
      path === '/proc/self/cgroup' ? groups : (files[path.replace('/sys/fs/cgroup', '')] ?? '');
    expect([availableCores(read, 64), ioThreadsFor(cores)]).toEqual([cores, threads]);
  },
);
