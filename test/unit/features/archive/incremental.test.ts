// Scheduled backups that share parts: each one that is kept has all its parts, intact.

import { buffer } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { encodeIncremental } from '../../../../src/engine/backup/incremental.ts';
import { countRecords, openBackup } from '../../../../src/engine/backup/index.ts';
import { encodeWatermark, WATERMARK_KEY } from '../../../../src/engine/state/index.ts';
import type { Store } from '../../../../src/engine/store/index.ts';
import { backUpIfDue } from '../../../../src/features/archive/backups.ts';
import type { ExportContext } from '../../../../src/features/archive/context.ts';
import { DestinationError, type StoredFile } from '../../../../src/features/archive/destination.ts';
import { MemoryFiles } from '../../../support/memory-files.ts';
import { RECIPIENT, SECRET_KEY } from '../../engine/backup/keys.ts';
import { recordOf, TINY } from '../../engine/history/fixtures.ts';
import { DAY_MS } from '../../engine/machine/fixtures.ts';
import { SMALL_CONFIG, StoreFixture, settle } from '../../engine/store/harness.ts';

const PLACE = '/backups/';

/** A store, and a destination in memory that keeps two backups. */
class Scheduled {
  readonly node = new StoreFixture(1, { ...SMALL_CONFIG, history: TINY });
  readonly files = new MemoryFiles();
  readonly errors: string[] = [];
  readonly verifiedParts = new Set<string>();
  recipients = '';
  mayDelete = true;
  isDeposed = false;
  #run = { fileKeys: new Map<string, unknown>() };
  readonly recorded = { last: null as object | null, begun: null as string | null, problem: null };
  #store!: Store;
  #nowMs = 0;

  async open(): Promise<this> {
    this.#store = await this.node.open();
    return this;
  }

  /** One file. Its records expire one in each millisecond. */
  async add(count: number, firstExpiryMs: number): Promise<void> {
    for (let at = firstExpiryMs; at < firstExpiryMs + count; at += 1)
      this.#store.apply.put(...recordOf(`g${at}`, at));
    await this.#flush();
  }

  async expire(untilMs: number): Promise<void> {
    this.#store.apply.put(WATERMARK_KEY, encodeWatermark(untilMs));
    await this.#flush();
  }

  async #flush(): Promise<void> {
    const index = this.#store.appliedIndex + 1;
    this.#store.apply.commitBatch({ index, term: 1, timeMs: index });
    await this.#store.flush();
    await settle();
  }

  paths(ending: string): readonly string[] {
    return this.files.paths().filter((path) => path.endsWith(ending));
  }

  /** The transactions that each backup restores. */
  async counts(): Promise<readonly number[]> {
    const count = async (path: string) => {
      const backup = await openBackup(this.files, path, [SECRET_KEY]);
      expect(backup.problems).toEqual([]);
      return (await countRecords(backup)).transactionCount;
    };
    return Promise.all([...this.paths('.backup'), ...this.paths('.age')].toSorted().map(count));
  }

  failOver(): void {
    this.#run = { fileKeys: new Map() };
    this.verifiedParts.clear();
  }

  backUp(): Promise<number> {
    this.#nowMs += DAY_MS;
    const { files, verifiedParts } = this;
    const stored = (name: string) => ({ name, bytes: files.content(PLACE + name).length });
    const context = {
      deps: {
        replica: { raft: { logTimeNowMs: () => this.#nowMs } },
        config: {
          backup: {
            schedule: '6h',
            keep: 2,
            incremental: true,
            compression: 'none',
            recipients: this.recipients,
          },
        },
        io: { randomName: () => '' },
        signal: new AbortController().signal,
        logger: { error: (_: object, message: string) => this.errors.push(message) },
        backup: async () => ({ kind: 'value', value: await this.#begin() }),
      },
      destination: {
        location: PLACE,
        list: async () => (await files.list('/backups')).map(stored),
        read: async (name: string, offset: number, length: number) =>
          files.content(PLACE + name).subarray(offset, offset + length),
        remove: async (name: string) => {
          if (!this.mayDelete) throw new DestinationError('REFUSED', 'AccessDenied', 403);
          await files.remove(PLACE + name);
        },
      },
      recorded: this.recorded,
      record: async () => {
        if (this.isDeposed) throw new Error('another term');
      },
      verifiedParts,
      yieldIfOver: async () => undefined,
      write: async (name: string, content: AsyncIterable<Uint8Array>) => {
        await (await files.open(PLACE + name, 'create')).writeAt(0, await buffer(content));
        return stored(name);
      },
      succeeded: async ({ name }: StoredFile, timeMs: number) => {
        this.recorded.last = { file: PLACE + name, timeMs };
      },
    };
    return backUpIfDue(Object.assign(this.#run, context) as unknown as ExportContext, false);
  }

  async #begin() {
    const image = await this.#store.snapshot();
    const header = { clusterId: 'c', nodeId: 1, meta: image.meta };
    return {
      incremental: (series?: string) => encodeIncremental(header, image.split(), series),
      close: () => image.close(),
    };
  }
}

it('a part is deleted with the last backup that needs it', async () => {
  const scheduled = await new Scheduled().open();
  await scheduled.add(30, 1_000);
  await scheduled.add(25, 2_000);
  await scheduled.backUp();
  await scheduled.expire(1_029);
  await scheduled.backUp();
  expect(await scheduled.counts()).toEqual([55, 25]);
  await scheduled.expire(2_023);
  await scheduled.backUp();
  expect(await scheduled.counts()).toEqual([25, 1]);
  expect(scheduled.paths('.part')).toHaveLength(1);
});

it('a new leader finds a damaged part, and writes it again', async () => {
  const scheduled = await new Scheduled().open();
  await scheduled.add(30, 1_000);
  await scheduled.backUp();
  scheduled.files.flipBit(scheduled.paths('.part')[0]!, 900, 1);
  scheduled.verifiedParts.clear();
  await expect(scheduled.backUp()).rejects.toThrow('is damaged');
  await scheduled.backUp();
  expect(await scheduled.counts()).toEqual([30, 30]);
});

it('no backup names a part whose records have expired during its merge', async () => {
  const scheduled = await new Scheduled().open();
  const { files } = scheduled.node;
  let goOn = (): void => undefined;
  files.slowReads = new Promise((resolve) => (goOn = resolve));
  for (const firstExpiryMs of [1_000, 1_010, 1_020]) await scheduled.add(10, firstExpiryMs);
  await scheduled.expire(2_000);
  goOn();
  await settle();
  await scheduled.backUp();
  expect(await scheduled.counts()).toEqual([0]);
});

it('a part in which some records have expired is not reported as incomplete', async () => {
  const scheduled = await new Scheduled().open();
  await scheduled.add(12, 1_000);
  await scheduled.expire(1_004);
  for (const firstExpiryMs of [1_020, 1_040]) await scheduled.add(12, firstExpiryMs);
  await scheduled.backUp();
  expect(scheduled.paths('.part')).toHaveLength(1);
  expect([await scheduled.counts(), scheduled.errors]).toEqual([[31], []]);
});

it('a part that is damaged later is found in its turn, and written again', async () => {
  const scheduled = await new Scheduled().open();
  await scheduled.add(30, 1_000);
  await scheduled.add(25, 2_000);
  await scheduled.backUp();
  scheduled.files.flipBit(scheduled.paths('.part')[1]!, 900, 1);
  await scheduled.backUp();
  await expect(scheduled.backUp()).rejects.toThrow('is damaged');
  await scheduled.backUp();
  expect(await scheduled.counts()).toEqual([55, 55]);
});

it('encrypted backups share no plain part, and leaders without a key still delete the old ones', async () => {
  const scheduled = await new Scheduled().open();
  await scheduled.add(30, 1_000);
  await scheduled.add(25, 2_000);
  await scheduled.backUp();
  scheduled.recipients = RECIPIENT;
  await scheduled.backUp();
  await scheduled.backUp();
  expect(scheduled.paths('.part')).toHaveLength(2);
  for (const path of scheduled.files.paths().filter((one) => !one.endsWith('.manifest')))
    expect(Buffer.from(scheduled.files.content(path)).toString('latin1', 0, 4)).toBe('age-');
  expect(await scheduled.counts()).toEqual([55, 55]);

  await scheduled.expire(1_029);
  await scheduled.backUp();
  scheduled.failOver();
  await scheduled.backUp();
  expect(await scheduled.counts()).toEqual([25, 25]);
  expect(scheduled.paths('.part').map((path) => path.split('-')[1])).toEqual(['2024', '2024']);
});

it('an encrypted part is read back, and a backup that no leader has read back never counts', async () => {
  const scheduled = Object.assign(await new Scheduled().open(), { recipients: RECIPIENT });
  await scheduled.add(30, 1_000);
  await scheduled.backUp();
  scheduled.files.flipBit(scheduled.paths('.part')[0]!, 900, 1);
  await expect(scheduled.backUp()).rejects.toThrow('was altered');
  const { last } = scheduled.recorded;
  await scheduled.backUp();
  const [first, unconfirmed = ''] = scheduled.paths('.age').toSorted();
  Object.assign(scheduled.recorded, { last, begun: unconfirmed.slice(PLACE.length) });
  scheduled.failOver();
  await scheduled.backUp();
  expect(scheduled.paths('.age')).toContain(first);
  expect(scheduled.paths('.age')).not.toContain(unconfirmed);
});

it('a key that may not delete still gets encrypted backups after a leader has died in one', async () => {
  const scheduled = await new Scheduled().open();
  Object.assign(scheduled, { recipients: RECIPIENT, mayDelete: false });
  await scheduled.add(30, 1_000);
  await scheduled.backUp();
  const [unconfirmed = ''] = scheduled.paths('.age');
  Object.assign(scheduled.recorded, { last: null, begun: unconfirmed.slice(PLACE.length) });
  scheduled.failOver();
  await scheduled.backUp();
  expect(await scheduled.counts()).toEqual([30, 30]);
});

/** Its first backup names a part that the second has replaced, long before its expiry. */
async function withReplacedPart(): Promise<Scheduled> {
  const scheduled = Object.assign(await new Scheduled().open(), { recipients: RECIPIENT });
  await scheduled.add(30, 1_000);
  await scheduled.backUp();
  scheduled.failOver();
  await scheduled.backUp();
  expect([scheduled.paths('.part').length, await scheduled.counts()]).toEqual([2, [30, 30]]);
  return scheduled;
}

it('a replaced part goes with the last backup that names it', async () => {
  const scheduled = await withReplacedPart();
  await scheduled.backUp();
  expect([scheduled.paths('.part').length, await scheduled.counts()]).toEqual([1, [30, 30]]);
  expect(scheduled.paths('.manifest')).toHaveLength(2);
});

it.each(['missing', 'damaged'])('a backup whose manifest is %s loses no part', async (harm) => {
  const scheduled = await withReplacedPart();
  const manifest = scheduled.paths('.manifest').toSorted()[1]!;
  if (harm === 'missing') await scheduled.files.remove(manifest);
  else scheduled.files.flipBit(manifest, 90, 1);
  scheduled.failOver();
  await scheduled.backUp();
  expect(await scheduled.counts()).toEqual([30, 30]);
});

it('a deposed leader deletes no part', async () => {
  const scheduled = Object.assign(await withReplacedPart(), { isDeposed: true });
  await expect(scheduled.backUp()).rejects.toThrow('another term');
  expect(scheduled.paths('.part')).toHaveLength(2);
});
