// `compat.formatWhenEmpty`: initializes an empty data directory as a new single-node cluster, as
// dtm does with its embedded BoltDB store. `birthId` is the data directory's random id.

import { randomBytes } from 'node:crypto';
import { readdir } from 'node:fs/promises';
import type { Logger } from '../../base/ports.ts';
import type { Config } from '../config/index.ts';
import { format } from './format.ts';

export async function formatWhenEmpty(config: Config, logger: Logger): Promise<void> {
  const { id: nodeId, dataDir } = config.node;
  const isEmpty = await readdir(dataDir).then(
    (names) => names.every((name) => name === 'lost+found'),
    (error: unknown) => (error as NodeJS.ErrnoException).code === 'ENOENT',
  );
  if (!isEmpty) return;
  const randomId = (): string => randomBytes(8).toString('hex');
  const clusterId = `single-${randomId()}`;
  await format(config, { clusterId, voters: [{ nodeId, birthId: randomId() }] });
  logger.warn(
    { clusterId, file: dataDir },
    'the data directory was empty, so this is a new single-node cluster without transactions; keep the directory on a persistent volume, and run only one replica',
  );
}
