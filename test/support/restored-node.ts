// A single real node that starts from a backup.

import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { LocalCluster } from './local-cluster.ts';

const MAIN = join(import.meta.dirname, '../../dist/server/main.js');

/** It runs, and is in quarantine. The caller destroys it. */
export async function restoredNode(backup: string): Promise<LocalCluster> {
  const cluster = await LocalCluster.create({ nodes: 1, main: MAIN });
  try {
    const { directory } = cluster.node(1);
    rmSync(join(directory, 'data'), { recursive: true });
    const restore = ['data', 'restore', backup, '--accept-data-loss'];
    const config = ['--config', join(directory, 'node.yaml')];
    await promisify(execFile)(process.execPath, [MAIN, ...restore, ...config]);
    await cluster.startAll();
    return cluster;
  } catch (error) {
    await cluster.destroy();
    throw error;
  }
}
