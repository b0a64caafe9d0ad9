// `assent/testing`: the real engine inside a test's process, with time that can be skipped.

import type { DtmClient } from '../client/index.ts';
import { startMemoryCluster } from './cluster.ts';
import type { ClusterOptions, TestCluster } from './types.ts';

export type * from './types.ts';

export function startCluster<Client = DtmClient>(
  options: ClusterOptions<Client> = {},
): Promise<TestCluster<Client>> {
  // Another copy of the client differs only in the identity of its classes.
  return startMemoryCluster(options as ClusterOptions) as Promise<unknown> as Promise<
    TestCluster<Client>
  >;
}
