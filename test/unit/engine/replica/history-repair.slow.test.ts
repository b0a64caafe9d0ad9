// A damaged history file costs only its own records, and only until a peer has supplied them
// (history.ts HF5, repair.ts HP1, repair.ts HP2, history-peers.ts HS1, history-peers.ts HS2).

import { describe, expect, it } from 'vitest';
import { recordTimeJump } from '../../../../src/engine/execution/time-jumps.ts';
import type { Pair } from '../../../../src/engine/history/index.ts';
import type { PeerRpc } from '../../../../src/engine/operations/index.ts';
import { HistoryPeers } from '../../../../src/engine/replica/history-peers.ts';
import { firstExpiredMs, historyHorizonMs } from '../../../../src/engine/replica/index.ts';
import {
  DamagedRecordError,
  encodeWatermark,
  HISTORY_INDEXES,
  historyKey,
  isKeyByGid,
  WATERMARK_KEY,
} from '../../../../src/engine/state/index.ts';
import type { Store } from '../../../../src/engine/store/index.ts';
import { KEEP_UNSYNCED } from '../../../support/memory-files.ts';
import { hex, recordOf, TINY } from '../history/fixtures.ts';
import { SMALL_CONFIG, StoreFixture, settle } from '../store/harness.ts';

const CONFIG = {
  ...SMALL_CONFIG,
  scrubBytesMax: 100_000,
  history: { ...TINY, mergeCount: 100, fileSpanMs: 1_000_000, cacheBytesMax: 0 },
};
const COUNT = 36;
/** One for each entry. */
const RECORDS = Array.from({ length: COUNT + 4 }, (_, at) => recordOf(`g${at}`, 10_000 + 10 * at));
const ALL = { ...HISTORY_INDEXES, limit: 1_000 };

type Handler = (question: object) => Promise<object | undefined>;

class Node {
  readonly disk: StoreFixture;
  store!: Store;
  handler: Handler | undefined;
  /** Of each response that this node gets. */
  transferMs = 0;
  readonly handedOverTo: number[] = [];
  readonly #id: number;
  readonly #peers: ReadonlyMap<number, Node>;

  constructor(id: number, peers: ReadonlyMap<number, Node>) {
    this.#id = id;
    this.#peers = peers;
    this.disk = new StoreFixture(id, CONFIG);
  }

  async start(): Promise<void> {
    this.disk.fetchHistory = () => Promise.resolve(undefined);
    this.store = await this.disk.open();
    const rpc = {
      handle: (_kind: string, handler: Handler) => {
        this.handler = handler;
      },
      call: async (id: number, question: object, timeoutMs: number) => {
        const waitMs = Math.min(this.transferMs, timeoutMs);
        if (waitMs > 0) await new Promise<void>((done) => this.disk.clock.after(waitMs, done));
        if (this.transferMs > timeoutMs) return undefined;
        const response = await this.#peers.get(id)?.handler?.(question);
        return JSON.parse(JSON.stringify(response ?? null)) as unknown;
      },
    } as unknown as PeerRpc;
    const peers = new HistoryPeers({
      nodeId: this.#id,
      store: this.store,
      rpc,
      clock: this.disk.clock,
      transferLeadership: (id) => this.handedOverTo.push(id),
    });
    this.disk.fetchHistory = (range, index) => peers.fetch(range, index);
  }

  /** Applies the entries up to `index`, and flushes after every `fileCount`. */
  async applyUpTo(index: number, fileCount = 12): Promise<void> {
    const { apply } = this.store;
    while (apply.appliedIndex < index) {
      apply.put(...RECORDS[apply.appliedIndex]!, true);
      apply.commitBatch({ index: apply.appliedIndex + 1, term: 1, timeMs: 0 });
      if (apply.appliedIndex % fileCount === 0) await this.store.flush();
    }
  }

  /** Applies one entry for each record, and flushes them together. */
  async applyFile(records: readonly Pair[]): Promise<void> {
    const { apply } = this.store;
    for (const record of records) {
      apply.put(...record, true);
      apply.commitBatch({ index: apply.appliedIndex + 1, term: 1, timeMs: 0 });
    }
    await this.store.flush();
  }

  async expireUntil(timeMs: number): Promise<void> {
    const { apply } = this.store;
    apply.put(WATERMARK_KEY, encodeWatermark(timeMs));
    apply.commitBatch({ index: apply.appliedIndex + 1, term: 1, timeMs });
    await this.store.flush();
  }

  /** Harms the file at `position` while the node is down. */
  async restartAfter(harm: Harm, position = 1): Promise<void> {
    const path = this.store.historyPaths()[position]!;
    await this.store.close();
    await harm(this.disk.files, path);
    await this.start();
  }

  /** The gids that get an error. All others must be read rightly. */
  unavailable(count = COUNT): string[] {
    return RECORDS.slice(0, count).flatMap(([key, record]) => {
      try {
        expect(hex([[key, this.store.apply.get(key) ?? Buffer.of()]])).toEqual(
          hex([[key, record]]),
        );
        return [];
      } catch (error) {
        if (!(error instanceof DamagedRecordError)) throw error;
        return [error.gid];
      }
    });
  }

  /** Also after a power cut, with each record in one file. */
  async expectRepaired(pairs: readonly Pair[]): Promise<void> {
    await this.disk.clock.advance(10_000);
    expect(this.store.historyDamage()).toEqual([]);
    this.disk.crash();
    await this.start();
    await this.disk.clock.advance(10_000);
    expect(hex(await this.store.reader.range(ALL))).toEqual(hex(pairs));
    expect(this.store.metrics().history).toMatchObject({
      transactionCount: pairs.filter(([key]) => isKeyByGid(key)).length,
      fileCount: this.disk.files.paths().length,
      damagedFileCount: 0,
    });
    expect([this.disk.damaged, this.disk.fatals]).toEqual([[], []]);
  }
}

/** Each node cuts its files at other places. */
async function cluster(size: number, fileCounts = [12, 9, 18]) {
  const peers = new Map<number, Node>();
  for (let id = 1; id <= size; id += 1) {
    const node = new Node(id, peers);
    peers.set(id, node);
    await node.start();
    await node.applyUpTo(COUNT, fileCounts[id - 1]);
  }
  const [a, b] = peers.values();
  return { a: a!, b: b!, pairs: await a!.store.reader.range(ALL) };
}

/** Two nodes without records. */
async function emptyPair(): Promise<readonly [Node, Node]> {
  const peers = new Map<number, Node>();
  const [a, b] = [new Node(1, peers), new Node(2, peers)];
  peers.set(1, a).set(2, b);
  await Promise.all([a.start(), b.start()]);
  return [a, b];
}

type Harm = (files: StoreFixture['files'], path: string) => unknown;

const flip =
  (at: number): Harm =>
  (files, path) =>
    files.flipBit(path, at < 0 ? files.content(path).length + at : at, 1);
const lose: Harm = (files, path) => files.lose(path);
const rewrite =
  (change: (content: Uint8Array, other: Uint8Array) => Uint8Array): Harm =>
  async (files, path) => {
    const content = change(files.content(path), files.content(files.paths()[0]!));
    files.lose(path);
    await (await files.open(path, 'create')).writeAt(0, content);
    files.crash(KEEP_UNSYNCED);
  };

const LOSSES: readonly (readonly [string, Harm])[] = [
  ['has a flipped bit in a record', flip(7)],
  ['is deleted', lose],
  ['is empty', rewrite(() => Buffer.of())],
  ['is cut in half', rewrite((content) => content.slice(0, content.length / 2))],
  ['is replaced by another', rewrite((_content, other) => other)],
];

describe.each(LOSSES)('a file that %s', (_name, harm) => {
  it('is repaired from a peer', async () => {
    const { a, pairs } = await cluster(2);
    await a.restartAfter(harm);
    await a.expectRepaired(pairs);
  });

  it('without a peer costs only its own records, through flushes and restarts', async () => {
    const { a } = await cluster(1);
    await a.restartAfter(harm);
    await a.disk.clock.advance(60_000);
    await a.applyUpTo(COUNT + 4, 1);
    await a.restartAfter(() => undefined);
    const own = RECORDS.slice(12, 24).map(([key]) => key.slice(1));
    const unavailable = a.unavailable(COUNT + 4);
    expect(unavailable).toContain('g12');
    expect(own).toEqual(expect.arrayContaining(unavailable));
    await expect(a.store.reader.range(ALL)).rejects.toMatchObject({ code: 'HISTORY_DAMAGED' });
    await expect(a.store.reader.get(historyKey('g12'))).rejects.toThrow(DamagedRecordError);
    expect([a.disk.damaged, a.disk.fatals]).toEqual([[], []]);
  });

  it('is not left out of a snapshot or a backup', async () => {
    const { a } = await cluster(1);
    await a.restartAfter(harm);
    const image = await a.store.snapshot();
    for (const stream of [image.chunks(), image.pairs(), image.split().pairs()]) {
      const readAll = async (): Promise<void> => {
        for await (const part of stream) expect(part).toBeDefined();
      };
      await expect(readAll()).rejects.toMatchObject({ code: 'HISTORY_DAMAGED' });
    }
    await image.close();
  });

  it('does not expire early after a jump of time', async () => {
    const { a } = await cluster(1);
    await a.restartAfter(harm, 0);
    const { apply } = a.store;
    recordTimeJump(apply, { toMs: 20_000, byMs: 15_000 });
    apply.commitBatch({ index: apply.appliedIndex + 1, term: 1, timeMs: 20_000 });
    expect(await historyHorizonMs(a.store, 0)).toBeLessThan(10_000);
  });

  it('does not hold up retention, which ends the damage', async () => {
    const { a } = await cluster(1);
    await a.restartAfter(harm);
    await a.expireUntil(10_115);
    expect(await firstExpiredMs(a.store, { timeMs: 10_240, aheadOfWallMs: 0 })).toBe(10_115);
    await a.expireUntil(10_235);
    expect(a.store.apply.get(historyKey('g12'))).toBeUndefined();
    await a.expectRepaired(await a.store.reader.range(ALL));
  });
});

it('a new gid is new beside a damaged block, but not beside a lost file', async () => {
  const { a } = await cluster(1);
  await a.restartAfter(flip(7));
  expect(a.store.apply.get(historyKey('new'))).toBeUndefined();
  await a.restartAfter(lose);
  expect(() => a.store.apply.get(historyKey('new'))).toThrow(DamagedRecordError);
  await expect(a.store.reader.get(historyKey('new'))).rejects.toThrow(DamagedRecordError);
});

it('a flipped bit anywhere is repaired, and behind the records without a peer', async () => {
  const { a: sample } = await cluster(1);
  const size = sample.disk.files.content(sample.store.historyPaths()[1]!).length;
  const repairedAlone: boolean[] = [];
  for (let at = 0; at < size; at += 37) {
    const { a, b, pairs } = await cluster(2);
    const { handler } = b;
    b.handler = undefined;
    await a.restartAfter(flip(at));
    await a.disk.clock.advance(10_000);
    repairedAlone.push(a.store.historyDamage().length === 0);
    b.handler = handler;
    await a.expectRepaired(pairs);
  }
  expect(repairedAlone.map(Number).join('')).toMatch(/^0+1{15,}$/);
});

it('a file that is deleted under a running node is noticed between passes, and written again', async () => {
  const { a, pairs } = await cluster(1);
  await a.disk.clock.advance(60_000);
  a.disk.files.lose(a.store.historyPaths()[0]!);
  await a.expectRepaired(pairs);
});

it('a lost file that is put back is used again', async () => {
  const { a, pairs } = await cluster(1);
  const path = a.store.historyPaths()[1]!;
  const content = a.disk.files.content(path);
  await a.restartAfter(lose);
  await a.applyUpTo(COUNT);
  const handle = await a.disk.files.open(path, 'create');
  await handle.writeAt(0, content);
  await handle.datasync();
  await a.disk.files.syncDirectory(a.disk.path);
  await a.expectRepaired(pairs);
});

it.each([
  ['in other blocks of the same records', flip(7), 1, flip(7), 2],
  ['by losing neighbouring files', lose, 0, lose, 3],
])('two nodes that are damaged %s heal each other', async (_name, harmA, atA, harmB, atB) => {
  const { a, b, pairs } = await cluster(2);
  b.handler = undefined;
  await a.restartAfter(harmA, atA);
  a.disk.clock.clear();
  await a.restartAfter(() => undefined);
  await b.restartAfter(harmB, atB);
  await a.expectRepaired(pairs);
  await b.expectRepaired(pairs);
});

it('two nodes that have lost the same records do not take them for absent', async () => {
  const { a, b } = await cluster(2);
  const { handler } = b;
  b.handler = undefined;
  await a.restartAfter(lose, 1);
  b.handler = handler;
  await b.restartAfter(lose, 1);
  await Promise.all([a.disk.clock.advance(60_000), b.disk.clock.advance(60_000)]);
  for (const node of [a, b]) expect(node.unavailable()).toContain('g15');
});

it('a peer that lacks some of the records does not end the repair', async () => {
  const [a, b] = await emptyPair();
  await a.applyUpTo(COUNT);
  await b.applyUpTo(20);
  const pairs = await a.store.reader.range(ALL);
  await a.restartAfter(lose);
  await a.disk.clock.advance(60_000);
  expect(a.unavailable()).toContain('g23');
  // It is still behind, but now the count shows that nothing is missing.
  await b.applyUpTo(24);
  await a.expectRepaired(pairs);
});

it('a peer with a damaged block does not supply its records as absent', async () => {
  const { a, b } = await cluster(2, [12, 12]);
  b.handler = undefined;
  await a.restartAfter(flip(7));
  await b.restartAfter(flip(7));
  await Promise.all([a.disk.clock.advance(60_000), b.disk.clock.advance(60_000)]);
  for (const node of [a, b]) expect(node.unavailable()).toContain('g12');
});

it('the records of a second lost file do not make up the count of the first', async () => {
  const [a, b] = await emptyPair();
  const files = [
    [0, 2, 4],
    [1, 5],
  ].map((file) => file.map((at) => RECORDS[at]!));
  for (const file of files) await a.applyFile(file);
  for (const record of files.flat()) await b.applyFile([record]);
  await b.restartAfter(lose, 2);
  const [first] = a.store.historyPaths();
  await a.restartAfter((disk, second) => {
    for (const path of [first!, second]) disk.lose(path);
  });
  await a.disk.clock.advance(60_000);
  expect(a.store.historyDamage()).toHaveLength(2);
});

it('two lost files are repaired from a peer that is behind', async () => {
  const [a, b] = await emptyPair();
  await a.applyUpTo(COUNT);
  await b.applyUpTo(24);
  const pairs = await a.store.reader.range(ALL);
  const [first] = a.store.historyPaths();
  await a.restartAfter((disk, second) => {
    for (const path of [first!, second]) disk.lose(path);
  });
  await a.expectRepaired(pairs);
});

it('a gap of several pages is fetched whole', async () => {
  const [a, b] = await emptyPair();
  const large = RECORDS.slice(0, 12).map(
    ([key, record]): Pair => [key, Buffer.concat([record, Buffer.alloc(50_000)])],
  );
  for (const node of [a, b]) {
    await node.applyFile([large[0]!, large.at(-1)!]);
    await node.applyFile(large.slice(1, -1));
  }
  await a.restartAfter(lose, 0);
  await a.disk.clock.advance(10_000);
  for (const [key, record] of large) expect(a.store.apply.get(key)).toHaveLength(record.length);
});

it('a repair leaves nothing out by a watermark that a power cut takes back', async () => {
  const { a, b } = await cluster(2);
  const { handler } = b;
  b.handler = undefined;
  await a.restartAfter(flip(7));
  // This flush waits for the log, and makes its manifest only after the repair.
  a.disk.durable = COUNT;
  void a.applyFile([RECORDS[COUNT]!]);
  await settle();
  void a.expireUntil(10_175);
  b.handler = handler;
  await a.disk.clock.advance(10_000);
  a.disk.durable = COUNT + 1;
  await a.disk.clock.advance(10_000);
  a.disk.crash();
  await a.start();
  expect(a.store.appliedIndex).toBe(COUNT + 1);
  await a.disk.clock.advance(10_000);
  expect(a.unavailable()).toEqual([]);
});

it('a file with the blocks of another is not opened without its index', async () => {
  const [a] = await emptyPair();
  await a.applyFile([recordOf('one', 10_000)]);
  await a.applyFile([recordOf('two', 10_000)]);
  await a.restartAfter(rewrite((_content, other) => other));
  await a.disk.clock.advance(10_000);
  expect(() => a.store.apply.get(historyKey('two'))).toThrow(DamagedRecordError);
});

it('a peer that is ahead is used only once this node has caught up', async () => {
  const { a, b } = await cluster(2);
  await b.applyUpTo(COUNT + 4, 1);
  await a.restartAfter(lose, 2);
  await a.disk.clock.advance(30_000);
  expect(a.store.historyDamage()).toHaveLength(1);
  await a.applyUpTo(COUNT + 4, 2);
  await a.disk.clock.advance(60_000);
  await a.expectRepaired(await b.store.reader.range(ALL));
});

it('a node with a lost file hands leadership to a healthy peer', async () => {
  const { a } = await cluster(2);
  await a.restartAfter(flip(7));
  await a.disk.clock.advance(10_000);
  expect(a.handedOverTo).toEqual([]);
  await a.restartAfter(lose, 0);
  await a.disk.clock.advance(10_000);
  expect(a.handedOverTo).toContain(2);
});

it('a power cut at any step of a repair loses nothing', async () => {
  for (let step = 1, wasCut = true; wasCut; step += 1) {
    const { a, pairs } = await cluster(2);
    await a.restartAfter(flip(7));
    let left = step;
    a.disk.files.onOperation = () => {
      left -= 1;
      if (left === 0) a.disk.crash();
    };
    await a.disk.clock.advance(10_000);
    wasCut = left <= 0;
    a.disk.files.onOperation = undefined;
    await settle();
    a.disk.crash();
    await a.start();
    await a.expectRepaired(pairs);
  }
});

describe.each(['EACCES', 'EIO', 'EPERM', 'ESTALE'])('%s', (code) => {
  const refuse = (path: string): never => {
    throw Object.assign(new Error(`${code}: cannot use it`), { code, path });
  };

  it('at the start names the file and the cause, and changes nothing', async () => {
    const { a, pairs } = await cluster(1);
    const path = a.store.historyPaths()[1]!;
    await a.store.close();
    const { files } = a.disk;
    const open = files.open.bind(files);
    files.open = async (name, mode) => (name === path ? refuse(name) : open(name, mode));
    await expect(a.start()).rejects.toMatchObject({
      code: 'STATE_UNREADABLE',
      message: expect.stringContaining(`${path}: ${code}`) as string,
    });
    files.open = open;
    await a.start();
    await a.expectRepaired(pairs);
  });

  it('in the scrub ends the process, and marks nothing as damaged', async () => {
    const { a } = await cluster(1);
    a.disk.files.open = async (name) => refuse(name);
    await a.disk.clock.advance(10_000);
    expect(a.disk.fatals[0]?.error.message).toMatch(new RegExp(`history-\\d+: ${code}`));
    expect([a.disk.damaged, a.store.historyDamage()]).toEqual([[], []]);
  });
});

it('records larger than a page are repaired, also if each takes longer than the first timeout', async () => {
  const [a, b] = await emptyPair();
  const records = [0, 300_000, 300_000, 0].map((size, at) => recordOf(`g${at}`, 10_000 + at, size));
  for (const node of [a, b]) await node.applyFile(records);
  const pairs = await a.store.reader.range(ALL);
  a.transferMs = 5_000;
  await a.restartAfter(lose, 0);
  await a.disk.clock.advance(300_000);
  await a.expectRepaired(pairs);
});
