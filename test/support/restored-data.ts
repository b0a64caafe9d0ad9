// A data directory as a recovery from a surviving node leaves it, with the damage that repairs are for.

import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { Level } from 'level';
import { bootstrapCluster, openBackup } from '../../src/engine/backup/index.ts';
import { NodeFiles } from '../../src/engine/log/index.ts';
import { definitionKey } from '../../src/engine/state/index.ts';
import { LevelKvOpener } from '../../src/engine/store/index.ts';
import { appendChecksum, toBytes } from '../../src/engine/store/layout.ts';
import { CLUSTER_VERSION_MAX } from '../../src/raft/index.ts';
import { replicaConfig } from '../../src/server/node/engine-config.ts';
import { configWith } from '../unit/server/fakes.ts';

interface Restore {
  readonly directory: string;
  readonly peerAddress: string;
  readonly segmentBytes: number;
  /** Raft may not have committed its last decision. */
  readonly uncertainGid: string;
  /** It must not be unfinished. It gets a definition without a state. */
  readonly incompleteGid: string;
}

/** Creates the directory of node 1 from a backup. */
export async function restoreDamaged(file: string, restore: Restore): Promise<void> {
  const { directory, peerAddress, segmentBytes, uncertainGid, incompleteGid } = restore;
  mkdirSync(directory);
  const { store } = replicaConfig(configWith({}));
  const ports = { files: new NodeFiles(), opener: new LevelKvOpener(store), store };
  const backup = await openBackup(ports.files, file);
  const survivor = { ...backup, storedIndex: 0, uncertainGids: [uncertainGid], problems: [] };
  const self = { nodeId: 1, birthId: 'restored' };
  const identity = {
    clusterId: 'restored',
    ...self,
    voters: [{ ...self, address: peerAddress }],
    version: CLUSTER_VERSION_MAX,
    isIdAssigned: true,
  };
  await bootstrapCluster(ports, survivor, { directory, identity, segmentBytes });
  await backup.close();
  const state = readdirSync(directory).find((name) => name.startsWith('state-'))!;
  const level = new Level<Uint8Array, Uint8Array>(join(directory, state), {
    keyEncoding: 'view',
    valueEncoding: 'view',
  });
  const key = toBytes(definitionKey(incompleteGid));
  await level.put(key, appendChecksum(key, Uint8Array.of(1)));
  await level.close();
}
