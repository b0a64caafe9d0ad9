// Clusters for the tests of storage faults, which end with each test.

import { afterEach, expect } from 'vitest';
import { SMALL_FILES, StorageCluster } from './storage-cluster.ts';

export const closers: (() => Promise<void>)[] = [];

/** Each test file calls this, because a worker loads a module only once. */
export function closeAfterEach(): void {
  afterEach(async () => {
    for (const close of closers.splice(0).reverse()) await close();
  });
}

export async function makeCluster(nodes: number, config = SMALL_FILES): Promise<StorageCluster> {
  const cluster = await StorageCluster.create(nodes, config);
  closers.push(() => cluster.destroy());
  return cluster;
}

/** Every acknowledged gid is there, and the same, on these nodes: by default on all. */
export async function expectSameEverywhere(
  cluster: StorageCluster,
  ids: readonly number[] = cluster.nodes.map(({ id }) => id),
): Promise<void> {
  const [first = 1, ...others] = ids;
  const expected = await cluster.everything(first);
  expect(expected.size).toBe(new Set(cluster.acknowledged).size);
  for (const id of others) expect(await cluster.everything(id)).toEqual(expected);
}
