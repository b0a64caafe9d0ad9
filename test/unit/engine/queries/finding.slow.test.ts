import { describe, expect, it } from 'vitest';
import type { TransactionFilter } from '../../../../src/engine/descriptions/index.ts';
import {
  countTransactions,
  sampleStuck,
  searchTransactions,
} from '../../../../src/engine/queries/index.ts';
import { OpenWorkflows } from '../../../../src/engine/queries/open-workflows.ts';
import { ThroughputCounter } from '../../../../src/engine/queries/throughput.ts';
import { UnfinishedCounter } from '../../../../src/engine/queries/unfinished-counter.ts';
import type { StateReader } from '../../../../src/engine/state/index.ts';
import { Replica, result, START_MS, sagaInput } from '../machine/fixtures.ts';

const DOWN = { detail: 'POST /do answered 503; only 200 means done' };

class Stored extends Replica {
  readCount = 0;
  held = '';
  readonly reader: StateReader = {
    get: async (key) => this.state.get(key),
    range: async (range) => this.state.keys(range).map((key) => [key, this.state.get(key)!]),
  };

  /** One in each millisecond. */
  add(...gids: string[]): this {
    for (const gid of gids) {
      this.submit(sagaInput(gid, 2));
      this.nowMs += 1;
    }
    return this;
  }

  end(gid: string): void {
    this.advance(gid, 'submitted', [result(1, 'success'), result(3, 'success')], { to: 'succeed' });
  }

  page(filter: TransactionFilter, cursor = '') {
    return searchTransactions(() => this.reader, { filter, cursor, limit: 1, nowMs: this.nowMs });
  }

  async search(filter: TransactionFilter, between?: (gid: string) => void): Promise<string> {
    const gids: string[] = [];
    for (let cursor: string | undefined = ''; cursor !== undefined; ) {
      const page = await this.page(filter, cursor);
      for (const { state } of page!.transactions) {
        gids.push(state.gid);
        between?.(state.gid);
      }
      cursor = page!.cursor;
    }
    return gids.join(' ');
  }

  total(filter: TransactionFilter, bounds?: Parameters<typeof countTransactions>[2]) {
    return countTransactions(() => this.reader, { filter, nowMs: this.nowMs }, bounds);
  }

  sample(bounds?: Parameters<typeof sampleStuck>[1]) {
    const get = (key: string) => {
      this.readCount += 1;
      return this.reader.get(key);
    };
    return sampleStuck(
      {
        reader: () => ({ ...this.reader, get }),
        clock: { monotonicMs: () => 0, after: () => expect.unreachable() },
        queryContext: () => ({
          nowMs: this.nowMs,
          isQuarantined: false,
          holdOf: () => undefined,
          isThrottled: (target) => target === this.held,
        }),
      },
      bounds,
    );
  }

  counter(weightMax?: number): UnfinishedCounter {
    const get = (key: string) => {
      this.readCount += 1;
      return this.state.get(key);
    };
    return new UnfinishedCounter(
      {
        workflows: new OpenWorkflows(() => this.reader),
        store: { apply: { get }, reader: this.reader, appliedIndex: 0 },
        clock: { monotonicMs: () => 0, after: () => expect.unreachable() },
        queryContext: () => ({
          nowMs: this.nowMs,
          isQuarantined: false,
          holdOf: () => undefined,
          isThrottled: (target) => target === this.held,
        }),
      },
      weightMax,
    );
  }
}

function mixed(): Stored {
  const stored = new Stored().add('ä1', 'ä2', 'b1', 'b2');
  stored.end('ä1');
  stored.advance('ä2', 'submitted', [result(1, 'success'), result(3, 'unknown', DOWN)]);
  stored.advance('b1', 'submitted', [result(1, 'ongoing')]);
  stored.advance('b1', 'submitted', [result(1, 'ongoing', { attempt: 2 })]);
  return stored;
}

const many = () => new Stored().add(...Array.from({ length: 1_010 }, (_, at) => `g${at}`));

describe('a search', () => {
  it.each<[TransactionFilter, string]>([
    [{}, 'b2 b1 ä2 ä1'],
    [{ statuses: ['succeed', 'succeed'] }, 'ä1'],
    [{ type: 'tcc' }, ''],
    [{ gidPrefix: 'ä' }, 'ä1 ä2'],
    [{ gidPrefix: 'b', statuses: ['submitted'] }, 'b2 b1'],
    [{ stuck: true }, 'b1 ä2'],
    [{ stuck: false }, 'b2 ä1'],
    [{ target: 'http://s0:80' }, 'b2 b1 ä1'],
    [{ target: 'http://s1:80', errorKind: 'http_503' }, 'ä2'],
    [{ target: 'http://s0:80', errorKind: 'http_503' }, ''],
    [{ attemptsMin: 2 }, 'b1'],
    [{ createdFromMs: START_MS + 1, createdToMs: START_MS + 2 }, 'b1 ä2'],
    [{ gidPrefix: 'b', createdToMs: START_MS + 2 }, 'b1'],
  ])('for %j finds "%s"', async (filter, gids) => {
    expect(await mixed().search(filter)).toBe(gids);
    expect(await mixed().total(filter)).toEqual({
      count: gids.split(' ').filter(Boolean).length,
      isComplete: true,
    });
  });

  it('SE1: meets each transaction once while their statuses change', async () => {
    const stored = new Stored().add('a', 'b', 'c');
    expect(await stored.search({}, (gid) => stored.end(gid))).toBe('c b a');
  });

  it('SE2: ends a page after a bounded amount of work, and goes on from there', async () => {
    const stored = many();
    stored.advance('g9', 'submitted', [result(1, 'ongoing')]);
    const first = await stored.page({ stuck: true });
    expect(first).toMatchObject({ transactions: [], scanned: 500 });
    const second = await stored.page({ stuck: true }, first?.cursor);
    expect(await stored.page({ stuck: true }, second?.cursor)).toMatchObject({
      transactions: [{ state: { gid: 'g9' } }],
      scanned: 1,
    });
    expect(await stored.page({ gidPrefix: 'g' }, first?.cursor)).toBeUndefined();
  });
});

describe('a survey', () => {
  it('reads each transaction once, and then only those that have changed', async () => {
    const stored = many();
    const counter = stored.counter();
    const [one, other] = await Promise.all([counter.count(), counter.count()]);
    expect(one).toBe(other);
    expect(one).toMatchObject({ byStatus: { submitted: 1_010 }, stuckCount: 0, isComplete: true });
    stored.readCount = 0;
    stored.advance('g7', 'submitted', [result(1, 'unknown', DOWN)]);
    counter.changed('g7');
    expect((await counter.count()).groups).toMatchObject([{ errorKind: 'http_503', count: 1 }]);
    expect(stored.readCount).toBe(2);
  });

  it('finds what was never called: at once if its target is held back, and otherwise when it is overdue', async () => {
    const stored = new Stored().add('g', 'f', 'e', 'd', 'c', 'b');
    const counter = stored.counter();
    const samples = ['g', 'f', 'e', 'd', 'c'].map((gid) => ({ gid }));
    const groups = [{ target: 'http://s0:80', errorKind: 'not_called', count: 6, samples }];
    stored.held = 'http://s0:80';
    expect(await counter.count()).toMatchObject({ groups, oldestStuckMs: START_MS });
    stored.held = '';
    expect((await counter.count()).groups).toEqual([]);
    stored.nowMs += 4_000;
    expect(await counter.count()).toMatchObject({ groups });
  });

  it('SU3: sees a stuck one among more sleeping ones than it can count', async () => {
    const stored = new Stored();
    const counter = stored.counter(2);
    const delayed = { type: 'msg', customData: '{"delay":3600}' } as const;
    for (let at = 0; at < 12; at++) {
      stored.submit({ ...sagaInput(`m${at}`, 1), ...delayed });
      counter.changed(`m${at}`);
      expect((await counter.count()).isComplete).toBe(at < 10);
    }
    stored.add('g').advance('g', 'submitted', [result(1, 'unknown', DOWN)]);
    counter.changed('g');
    expect(await counter.count()).toMatchObject({ stuckCount: 1, isComplete: false });
  });

  it('SU1, SU2: says that it is incomplete while there are too many, and becomes exact again', async () => {
    const stored = new Stored().add('a', 'b', 'c', 'd');
    const counter = stored.counter(3);
    expect(await counter.count()).toMatchObject({ byStatus: { submitted: 3 }, isComplete: false });
    for (const gid of ['a', 'b']) {
      stored.end(gid);
      counter.ended(gid);
    }
    expect(await counter.count()).toMatchObject({ byStatus: { submitted: 2 }, isComplete: true });
  });
});

it.each<TransactionFilter>([{}, { gidPrefix: 'g' }, { stuck: false }])(
  'a total of %j is exact over several pages, or says that it is a lower bound',
  async (filter) => {
    const stored = many();
    expect(await stored.total(filter)).toEqual({ count: 1_010, isComplete: true });
    expect(await stored.total(filter, { keysMax: 500, scannedMax: 500 })).toEqual({
      count: 500,
      isComplete: false,
    });
  },
);

describe('a sample of the stuck count', () => {
  const bounds = { keysMax: 10_000, checkedMax: 1, dueMax: 2_000, soonMax: 5 };

  it('agrees with the survey on what fails, is held back or is overdue', async () => {
    const stored = mixed();
    const both = async () => [
      (await stored.sample()).count,
      (await stored.sample(bounds)).count,
      (await stored.counter().count()).stuckCount,
    ];
    expect(await both()).toEqual([2, 2, 2]);
    stored.held = 'http://s0:80';
    expect(await both()).toEqual([3, 3, 3]);
    stored.held = '';
    stored.nowMs += 3_600_000;
    expect(await both()).toEqual([3, 3, 3]);
  });

  it('SQ1, SQ2: reads only a few of those that wait, and says when it leaves out some that are due', async () => {
    const stored = many();
    stored.advance('g1009', 'submitted', [result(1, 'unknown', DOWN)]);
    expect(await stored.sample(bounds)).toEqual({ count: 1, isComplete: true });
    expect(stored.readCount).toBeLessThan(30);
    stored.nowMs += 3_600_000;
    expect(await stored.sample(bounds)).toEqual({ count: 1_010, isComplete: true });
    expect(await stored.sample({ ...bounds, dueMax: 9 })).toEqual({ count: 10, isComplete: false });
  });
});

it('the flow shows only the whole seconds that its node has seen', () => {
  const flow = new ThroughputCounter(1_500);
  flow.count(undefined, 'submitted', 1_600);
  flow.count(undefined, 'prepared', 2_000);
  flow.count('submitted', 'succeed', 2_999);
  flow.count('succeed', 'succeed', 2_999);
  flow.count('succeed', undefined, 2_999);
  flow.count('prepared', 'failed', 4_000);
  expect(flow.perSecond(4_500)).toEqual([
    { timeMs: 2_000, begun: 1, succeeded: 1, failed: 0 },
    { timeMs: 3_000, begun: 0, succeeded: 0, failed: 0 },
  ]);
  expect(flow.perSecond(1e9)).toHaveLength(120);
});
