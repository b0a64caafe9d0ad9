// The real key-value store: LevelDB, by the package `level`. No other file uses it.
//
// Owns: how batches are written, and what the errors of LevelDB mean.
//
// We use chained batches, because the options of an array batch are copied into every operation (measured:
// 10.8 µs an entry against 2.8 µs). The operations are handed over in slices, so that a large flush does not
// hold up the event loop. LevelDB still writes them as one record. `sync` is always given, because by default
// LevelDB does not wait for the disk.

import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Level } from 'level';
import type { StoreConfig } from './config.ts';
import { copyLevel, TABLE_NAME } from './level-copy.ts';
import type {
  CopyingKvOpener,
  KvErrorCode,
  KvFileCheck,
  KvOperation,
  KvPair,
  KvRange,
  KvSnapshot,
  OrderedKv,
} from './ports.ts';
import { checkTable } from './table-check.ts';

type Bytes = Uint8Array;
type Db = Level<Bytes, Bytes>;
type DbSnapshot = ReturnType<Db['snapshot']>;

/** Operations handed to the native batch per turn: about half a millisecond. */
const SLICE_OPERATIONS = 512;
/** The same for large values, which are copied. */
const SLICE_BYTES = 1024 * 1024;
/** Pairs asked of the native iterator at a time; it returns fewer when they are large. */
const ITERATOR_PAIRS = 256;
const ITERATOR_BYTES = 256 * 1024;

export class LevelKvError extends Error {
  readonly code: KvErrorCode;

  constructor(code: KvErrorCode, cause: unknown) {
    super(`LevelDB: ${describe(cause)}`, { cause });
    this.name = 'LevelKvError';
    this.code = code;
  }
}

/** Opens LevelDB directories. */
export class LevelKvOpener implements CopyingKvOpener {
  readonly #config: Pick<StoreConfig, 'writeBufferBytes'>;

  constructor(config: Pick<StoreConfig, 'writeBufferBytes'>) {
    this.#config = config;
  }

  async open(directory: string): Promise<OrderedKv> {
    return new LevelKv(await this.#openDb(directory), directory);
  }

  async openCopy(directory: string): Promise<OrderedKv> {
    // LevelDB would take it for a new, empty store.
    if (!(await translated(readdir(directory))).includes('CURRENT'))
      throw new LevelKvError('KV_CORRUPT', new Error(`${directory} lacks the file CURRENT`));
    const scratch = await translated(mkdtemp(join(tmpdir(), 'assent-state-')));
    const discard = () => rm(scratch, { recursive: true, force: true });
    try {
      await translated(copyLevel(directory, scratch));
      // The original tables are the ones to check: a compaction of the copy gives damage new checksums.
      return new LevelKv(await this.#openDb(scratch), directory, discard);
    } catch (error) {
      await discard();
      throw error;
    }
  }

  async #openDb(directory: string): Promise<Db> {
    const db: Db = new Level<Bytes, Bytes>(directory, {
      keyEncoding: 'view',
      valueEncoding: 'view',
      writeBufferSize: this.#config.writeBufferBytes,
      // The check of table files must be able to read index blocks, and processor time is scarcer than disk
      // space.
      compression: false,
    });
    await translated(db.open());
    return db;
  }
}

class LevelKv implements OrderedKv {
  readonly #db: Db;
  readonly #directory: string;
  readonly #afterClose: (() => Promise<void>) | undefined;

  constructor(db: Db, directory: string, afterClose?: () => Promise<void>) {
    this.#db = db;
    this.#directory = directory;
    this.#afterClose = afterClose;
  }

  get(key: Bytes): Promise<Bytes | undefined> {
    return translated(this.#db.get(key));
  }

  getSync(key: Bytes): Bytes | undefined {
    try {
      return this.#db.getSync(key);
    } catch (error) {
      throw new LevelKvError(classify(error), error);
    }
  }

  async range(range: KvRange): Promise<readonly KvPair[]> {
    const snapshot = this.#db.snapshot();
    try {
      return await translated(collect(this.#db, range, snapshot));
    } finally {
      await snapshot.close();
    }
  }

  snapshot(): KvSnapshot {
    const snapshot = this.#db.snapshot();
    return {
      range: (range) => translated(collect(this.#db, range, snapshot)),
      close: () => snapshot.close(),
    };
  }

  async batch(
    operations: readonly KvOperation[],
    options: { readonly sync: boolean },
  ): Promise<void> {
    const batch = this.#db.batch();
    let sliceOperations = 0;
    let sliceBytes = 0;
    for (const operation of operations) {
      if (sliceOperations >= SLICE_OPERATIONS || sliceBytes >= SLICE_BYTES) {
        await nextTurn();
        sliceOperations = 0;
        sliceBytes = 0;
      }
      if (operation.type === 'put') {
        batch.put(operation.key, operation.value);
        sliceBytes += operation.value.length;
      } else {
        batch.del(operation.key);
      }
      sliceOperations += 1;
    }
    await translated(batch.write({ sync: options.sync }));
  }

  async checkFile(after: string | undefined): Promise<KvFileCheck> {
    const names = await translated(readdir(this.#directory));
    const file = names
      .filter((name) => TABLE_NAME.test(name) && (after === undefined || name > after))
      .sort()[0];
    if (file === undefined) return { kind: 'end' };
    const table = await this.#readTable(file);
    const problem = table === undefined ? undefined : await checkTable(table, nextTurn);
    if (problem !== undefined) {
      throw new LevelKvError('KV_CORRUPT', new Error(`${file} has ${problem}`));
    }
    return { kind: 'whole', file };
  }

  close(): Promise<void> {
    return translated(this.#db.close().finally(this.#afterClose));
  }

  /** Undefined: LevelDB has replaced the file meanwhile. */
  async #readTable(file: string): Promise<Buffer | undefined> {
    try {
      return await readFile(join(this.#directory, file));
    } catch (error) {
      if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return undefined;
      throw new LevelKvError(classify(error), error);
    }
  }
}

async function collect(db: Db, range: KvRange, snapshot: DbSnapshot): Promise<readonly KvPair[]> {
  const { gte, lt, limit, reverse = false, bytesMax = Infinity } = range;
  const highWaterMarkBytes = Math.min(ITERATOR_BYTES, bytesMax);
  const options = { reverse, highWaterMarkBytes, snapshot };
  const first = await read(db.iterator({ ...options, gte, lt, limit }), limit, bytesMax);
  const last = first.pairs.at(-1)?.[0];
  if (first.isEnd || last === undefined) return first.pairs;
  // LevelDB passes over a table that it cannot read, and tells of it only at the end of an iteration. So what
  // was read without coming to an end is read again, up to the same key.
  const ended = reverse ? { gte: last, lt } : { gte, lte: last };
  const count = first.pairs.length;
  const { pairs } = await read(db.iterator({ ...options, ...ended }), count + 1, Infinity);
  if (pairs.length === count) return pairs;
  // This can be tried again. A table that is damaged stays so, and then the second iteration fails.
  throw new LevelKvError('KV_NO_RESOURCES', new Error('a table could not be opened for a moment'));
}

/** Until there are `countMax` pairs, or they have `bytesMax` bytes, or the iterator is at its end. */
async function read(
  iterator: { nextv(count: number): Promise<readonly KvPair[]>; close(): Promise<void> },
  countMax: number,
  bytesMax: number,
): Promise<{ readonly pairs: readonly KvPair[]; readonly isEnd: boolean }> {
  const pairs: KvPair[] = [];
  let bytes = 0;
  try {
    while (pairs.length < countMax && bytes < bytesMax) {
      const some = await iterator.nextv(Math.min(ITERATOR_PAIRS, countMax - pairs.length));
      if (some.length === 0) return { pairs, isEnd: true };
      for (const [key, value] of some) {
        if (bytes >= bytesMax) break;
        pairs.push([key, value]);
        bytes += key.length + value.length;
      }
    }
    return { pairs, isEnd: false };
  } finally {
    await iterator.close();
  }
}

function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

async function translated<T>(operation: Promise<T>): Promise<T> {
  try {
    return await operation;
  } catch (error) {
    throw error instanceof LevelKvError ? error : new LevelKvError(classify(error), error);
  }
}

/** LevelDB tells most of its errors only in their text. */
export function classify(error: unknown): KvErrorCode {
  const text = describe(error);
  // The text also names files, whose path can be anything.
  const isUsedUp =
    /too many open files|cannot allocate memory|allocation failed/i.test(text) ||
    /\b(?:EMFILE|ENFILE|ENOMEM)\b/.test(text);
  if (isUsedUp) return 'KV_NO_RESOURCES';
  if (/no space left|ENOSPC|disk quota/i.test(text)) return 'ENOSPC';
  if (/LEVEL_LOCKED/.test(text)) return 'KV_LOCKED';
  if (/LEVEL_CORRUPTION|LEVEL_INVALID/.test(text)) return 'KV_CORRUPT';
  return 'EIO';
}

/**
 * Code and message of the error and of its causes: when opening fails, the error of LevelDB itself is a
 * cause.
 */
function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const code = 'code' in error ? `${String(error.code)}: ` : '';
  const cause = error.cause === undefined ? '' : ` (${describe(error.cause)})`;
  return `${code}${error.message}${cause}`;
}
