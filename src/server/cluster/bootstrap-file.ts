// The file that permits one bootstrap (`cluster.bootstrapFile`). A node deletes it once it has
// data, so a node that later loses its data can only join.

import { access, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Logger } from '../../base/ports.ts';
import { NodeFiles } from '../../engine/log/index.ts';
import type { Config } from '../config/index.ts';

function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}

export function bootstrapFileOf({ cluster, node }: Config): string {
  return cluster.bootstrapFile || join(node.dataDir, 'bootstrap');
}

export async function mayBootstrap(config: Config): Promise<boolean> {
  return config.cluster.expect > 0 && (await exists(bootstrapFileOf(config)));
}

export async function deleteBootstrapFile(config: Config, logger: Logger): Promise<void> {
  const file = bootstrapFileOf(config);
  if (!(await exists(file))) return;
  try {
    await rm(file);
    await new NodeFiles().syncDirectory(dirname(file));
  } catch (error) {
    if (config.cluster.expect === 0) return;
    logger.warn(
      { error },
      'cluster.bootstrapFile could not be deleted, so the loss of all data would bootstrap an empty cluster; before the next start, delete the file or set cluster.expect to 0 (the Job of the Helm chart does that)',
    );
  }
}
