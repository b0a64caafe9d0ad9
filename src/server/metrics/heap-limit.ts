// The heap limit of the process.
//
// V8's reported limit includes up to 192 MiB for the young generation, which holds nothing for
// long. By default that is a small share. But it does not shrink with --max-old-space-size, so a
// process with this option can run out of memory far below that limit.

import { getHeapStatistics } from 'node:v8';

export function heapLimitBytes({
  env,
  execArgv,
}: Pick<NodeJS.Process, 'env' | 'execArgv'>): number {
  const options = [env['NODE_OPTIONS'] ?? '', ...execArgv].join(' ');
  const mebibytes = Number(options.match(/(?<=--max[-_]old[-_]space[-_]size=)\d+/g)?.at(-1) ?? 0);
  return mebibytes > 0 ? mebibytes * 2 ** 20 : getHeapStatistics().heap_size_limit;
}
