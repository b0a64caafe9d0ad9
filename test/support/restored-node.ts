// A single real node that starts from a backup.

import { LocalCluster } from './local-cluster.ts';
import { restoreNode } from './node-process.ts';

/** It runs, and is in quarantine. The caller destroys it. */
export async function restoredNode(backup: string): Promise<LocalCluster> {
  const cluster = await LocalCluster.create({ nodes: 1 });
  try {
    await restoreNode(cluster.node(1), backup);
    await cluster.startAll();
    return cluster;
  } catch (error) {
    await cluster.destroy();
    throw error;
  }
}
