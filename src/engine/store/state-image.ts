// A node's whole state as a stream of key-value pairs (an image), for backups and offline tools. It
// uses the snapshot code, and so has all its checks. A generation is one directory with the state:
// LevelDB, and the history files, which hold the finished transactions.

import { type Salvage, salvageDamaged } from '../history/index.ts';
import type { StaleState } from './audit.ts';
import type { StoreConfig } from './config.ts';
import { kvErrorCode, StoreError } from './errors.ts';
import { appendChecksum, toBytes } from './layout.ts';
import type { CopyingKvOpener, KvOpener, KvPair } from './ports.ts';
import { receiveSnapshot } from './snapshot-receiver.ts';
import { SnapshotSender, type StateImage, snapshotChunks } from './snapshot-sender.ts';
import { StateDigest } from './state-digest.ts';
import {
  type DiskDeps,
  generationPath,
  type OpenExpectation,
  openAndAudit,
  type StoreLocation,
} from './store.ts';
import { IGNORE_FAILURES, VerifyingReader } from './verifying-reader.ts';

export interface StoredImage extends StateImage {
  readonly kind: 'image';
  /**
   * Reads all history files, and yields what can be salvaged from the damaged ones, which `pairs`
   * then omits. Records have expired up to `watermarkMs`.
   */
  salvageHistory(watermarkMs: number): AsyncIterable<Salvage> | Iterable<Salvage>;
  close(): Promise<void>;
}

/** Read-only. Undefined if the generation does not exist. Throws like `openStore`. */
export async function openImage(
  location: StoreLocation,
  expected: OpenExpectation,
  { opener, directories, files }: DiskDeps & { readonly opener: CopyingKvOpener },
  config: StoreConfig,
): Promise<StoredImage | StaleState | undefined> {
  const { directory, generation } = location;
  const paths = (await directories.list(directory)).map((name) => `${directory}/${name}`);
  if (!paths.includes(generationPath(directory, generation))) return undefined;
  const deps = { directories, files, opener: { open: (path: string) => opener.openCopy(path) } };
  const opened = await openAndAudit(location, expected, { deps, config });
  if (opened.kind === 'stale') return opened;
  const { kv, history, configuration } = opened;
  const { index = 0, term = 0, timeMs = 0, digest = 0n } = opened.meta ?? {};
  const meta = { index, term, timeMs, configuration };
  const reader = new VerifyingReader(opened.sums, IGNORE_FAILURES);
  const image = kv.snapshot();
  let view = history.view();
  const senderDeps = () => ({ kv, image, history: view, reader });
  return {
    kind: 'image',
    meta,
    pairs: () =>
      new SnapshotSender({ meta, digest }, senderDeps(), config, () => undefined).pairs(),
    async *salvageHistory(watermarkMs) {
      yield* salvageDamaged(history, Math.max(watermarkMs, history.flushedWatermarkMs));
      await view.close();
      view = { ...history.view(history.healthyFiles), damaged: [] };
    },
    async close() {
      await view.close();
      await image.close();
      await history.close();
      await kv.close();
    },
  };
}

/** Resolves when the generation is on disk, and was read again and compared. */
export async function writeImage(
  location: StoreLocation,
  image: StateImage,
  { opener, directories, files }: DiskDeps,
  config: StoreConfig,
): Promise<void> {
  const directory = generationPath(location.directory, location.generation);
  // A digest covers the changes made within one cluster, so a new cluster starts a new one.
  const header = { meta: image.meta, digest: new StateDigest().value() };
  await directories.removeDirectory(directory);
  const chunks = snapshotChunks(header, checksummedPairs(image), config);
  await receiveSnapshot({ opener, files, directory, config }, image.meta, chunks);
  await directories.syncDirectory(directory);
  await directories.syncDirectory(location.directory);
}

async function* checksummedPairs(image: StateImage): AsyncGenerator<KvPair, void> {
  for await (const [name, value] of image.pairs()) {
    const key = toBytes(name);
    yield [key, appendChecksum(key, value)];
  }
}

/**
 * Throws if the generation is locked. Other errors on opening it are ignored: they mean that it is
 * not in use. @throws {STATE_LOCKED}
 */
export async function requireUnlocked(opener: KvOpener, path: string): Promise<void> {
  try {
    await (await opener.open(path)).close();
  } catch (cause) {
    if (kvErrorCode(cause) !== 'KV_LOCKED') return;
    throw new StoreError('STATE_LOCKED', `${path} is in use`, { cause });
  }
}
