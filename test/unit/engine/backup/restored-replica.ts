// A whole replica, alone on a restored directory, with a clock that the test moves.

import { type EngineFeature, LocalReplica } from '../../../../src/engine/replica/index.ts';
import type { BranchCall } from '../../../../src/engine/targets/index.ts';
import { replicaConfig } from '../../../../src/server/node/engine-config.ts';
import type { ManualClock } from '../../../support/manual-clock.ts';
import { SeededRandom, SILENT } from '../../../support/raft-memory.ts';
import { configWith } from '../../server/fakes.ts';
import { type Disk, TARGET } from './fixture.ts';

const ignore = (): undefined => undefined;
const ALONE = {
  transport: { start: ignore, send: ignore, sendSnapshot: async () => undefined },
  forward: {
    forward: ignore,
    onForward: ignore,
    notify: ignore,
    onNotify: ignore,
    clusterVersionMaxOf: ignore,
  },
};
const CONFIG = {
  ...replicaConfig(
    configWith({ 'node.dataDir': TARGET.directory, 'retention.purgeIntervalMs': '1000' }),
  ),
  log: { segmentBytes: 64 * 1024, freeSpaceFloorBytes: 1024 * 1024, ballastBytes: 0 },
};

export async function settled<T>(clock: ManualClock, promise: Promise<T>): Promise<T> {
  let isSettled = false;
  const settle = () => (isSettled = true);
  promise.then(settle, settle);
  await clock.until(() => isSettled);
  return promise;
}

/** No call is ever answered. */
export async function startRestored(
  disk: Disk,
  clock: ManualClock,
  call: (call: BranchCall) => void,
  features: readonly EngineFeature[] = [],
): Promise<LocalReplica> {
  const fatal = (error: Error): void => {
    throw error;
  };
  const caller = { call, targets: () => [], close: async () => undefined };
  const ports = { files: disk.files, kvOpener: disk.opener, clock, fatal, caller, features };
  const replica = await settled(
    clock,
    LocalReplica.open(
      { ...ports, random: new SeededRandom(2), logger: SILENT, connect: () => ALONE },
      { ...CONFIG, outageConfirmationMs: 1_000 },
    ),
  );
  replica.start();
  await clock.until(() => replica.coordinator.counts().sessionOpen);
  return replica;
}
