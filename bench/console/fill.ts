// Writes the data directory of a single node that holds many sagas, in the way in which a backup is restored.
//
// The real state machine runs two sagas of every hundred. Their keys are then repeated under the gids that follow.

import { mkdirSync } from 'node:fs';
import { bootstrapCluster } from '../../src/engine/backup/index.ts';
import { initialConfiguration, NodeFiles } from '../../src/engine/log/index.ts';
import { definitionKey } from '../../src/engine/state/keyspace.ts';
import { encodeDefinition } from '../../src/engine/state/record-codec.ts';
import {
  DEFAULT_STORE_CONFIG,
  LevelKvOpener,
  type StatePair,
} from '../../src/engine/store/index.ts';
import { CLUSTER_VERSION_MAX } from '../../src/raft/index.ts';
import {
  DAY_MS,
  DEFAULTS,
  Replica,
  result,
  sagaInput,
} from '../../test/unit/engine/machine/fixtures.ts';

const BATCH = 100;
const STUCK = 3;
const BATCH_EVERY_MS = 1_000;
/** For so long, a directory that is kept loses no transaction and calls nobody. */
const KEPT_MS = 365 * DAY_MS;

export const gidOf = (position: number): string => `order-${String(position).padStart(8, '0')}`;

function modelsOf(count: number): Replica {
  const models = new Replica();
  const defaults = { ...DEFAULTS, retentionMs: KEPT_MS };
  const beganMs = Date.now() - (count / BATCH) * BATCH_EVERY_MS;
  for (let first = 0; first < count; first += BATCH) {
    const atMs = beganMs + (first / BATCH) * BATCH_EVERY_MS;
    const [stuck, finished] = [gidOf(first), gidOf(first + STUCK)];
    const detail = 'POST /do answered 503; only 200 means done';
    models.nowMs = atMs;
    models.submit(sagaInput(stuck, 2), defaults);
    models.advance(stuck, 'submitted', [
      result(1, 'unknown', { atMs, detail, retryAtMs: atMs + KEPT_MS }),
    ]);
    models.submit(sagaInput(finished, 2), defaults);
    models.advance(
      finished,
      'submitted',
      [1, 3].map((row) => result(row, 'success', { atMs })),
      { to: 'succeed' },
    );
  }
  return models;
}

/** A gid is the end of its keys, so the copies of a key are sorted right behind it. */
async function* copiesOf(models: Replica): AsyncGenerator<StatePair> {
  const { values } = models.state;
  for (const key of [...values.keys()].sort()) {
    const [model, digits] = /order-(\d{8})$/.exec(key) ?? [];
    if (model === undefined) continue;
    const first = Number(digits);
    const end = first + (first % BATCH === 0 ? STUCK : BATCH - STUCK);
    const definition = key === definitionKey(model) ? models.get(model).definition : undefined;
    for (let position = first; position < end; position += 1) {
      const gid = gidOf(position);
      yield [
        key.slice(0, -gid.length) + gid,
        definition ? encodeDefinition({ ...definition, gid }) : values.get(key)!,
      ];
    }
  }
}

/** The node starts in quarantine, as after every restore. */
export async function fill(directory: string, count: number): Promise<void> {
  const models = modelsOf(count);
  const self = { nodeId: 1, birthId: 'bench' };
  const identity = {
    ...self,
    clusterId: 'bench',
    voters: [{ ...self, address: '127.0.0.1:1' }],
    version: CLUSTER_VERSION_MAX,
  };
  const { index, term, nowMs: timeMs } = models;
  const store = DEFAULT_STORE_CONFIG;
  mkdirSync(directory, { recursive: true });
  await bootstrapCluster(
    { files: new NodeFiles(), opener: new LevelKvOpener(store), store },
    {
      clusterId: 'models',
      nodeId: 1,
      meta: { index, term, timeMs, configuration: initialConfiguration(identity) },
      pairs: () => copiesOf(models),
      close: () => Promise.resolve(),
    },
    { directory, identity, segmentBytes: 64 * 1024 * 1024 },
  );
}
