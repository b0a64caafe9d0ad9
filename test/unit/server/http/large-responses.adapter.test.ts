// Answers about large transactions are bounded, say what they leave out, and hold nobody up (P8).

import { describe, expect, it } from 'vitest';
import { positionAfter, positionAfterTopic } from '../../../../src/engine/state/index.ts';
import type { Transaction } from '../../../../src/engine/transaction/index.ts';
import { queryBytes, queryText } from '../../../../src/server/dtm/http/transaction-text.ts';
import { testApi, transaction } from '../fakes.ts';

const MIB = 1024 * 1024;

interface Row {
  readonly branch_id: string;
  readonly bin_data?: string;
  readonly omitted?: readonly string[];
}

/** A message of `payloads`, to so many subscribers together. */
function message(payloads: readonly Uint8Array[], rowCount: number): Transaction {
  const { definition, state } = transaction({ status: 'submitted', finishTimeMs: undefined });
  const [progress] = state.branches;
  if (progress === undefined) throw new Error('no row');
  const branches = Array.from({ length: rowCount }, (_, at) => ({
    branchId: `01-${at}`,
    op: 'action' as const,
    url: `http://subscriber/${at}`,
    payload: at % payloads.length,
  }));
  const steps = payloads.map(() => ({ action: 'topic://t', compensate: '' }));
  return {
    definition: { ...definition, type: 'msg', kind: 'msg', steps, payloads, branches },
    state: { ...state, type: 'msg', branches: branches.map(() => progress) },
  };
}

function sagaOf(gid: string, payloadBytes: number): Transaction {
  const { definition, state } = transaction({ gid });
  return {
    definition: { ...definition, gid, payloads: [Buffer.alloc(payloadBytes, 'x')] },
    state,
  };
}

describe('query of a large transaction', () => {
  it('shows every subscriber of a message, and payloads as far as they fit', async () => {
    const { coordinator, get } = testApi();
    const payloads = Array.from({ length: 5 }, (_, at) => Buffer.alloc(750_000, `${at}`));
    coordinator.stored = { kind: 'value', value: message(payloads, 5_000) };
    let turns = 0;
    let isAnswered = false;
    const others = (): void => {
      turns += 1;
      if (!isAnswered) setImmediate(others);
    };
    others();
    const { status, text, json, headers } = await get('/api/dtmsvr/query?gid=pay-7');
    isAnswered = true;
    expect(status).toBe(200);
    expect(text.length).toBeLessThanOrEqual(17 * MIB);
    expect(headers['content-length']).toBe(String(Buffer.byteLength(text)));
    expect(turns).toBeGreaterThan(3);
    const rows = (json as unknown as { branches: readonly Row[] }).branches;
    expect(rows).toHaveLength(5_000);
    expect(rows[1]?.bin_data).toBe(payloads[1]?.toString('base64'));
    expect(rows.at(-1)).toMatchObject({ branch_id: '01-4999', omitted: ['bin_data'] });
    expect(rows.at(-1)).not.toHaveProperty('bin_data');
  });

  it.each([
    ['one payload for many rows', message([Buffer.alloc(100_000, 'x')], 50)],
    ['a payload for each row', message([Buffer.alloc(MIB, 'x'), Buffer.alloc(MIB, 'y')], 2)],
    ['more than an answer may have', message([Buffer.alloc(MIB, 'x')], 50)],
  ])('takes as much room as it will need before it is made: %s', async (_name, large) => {
    const lengthMax = 16 * MIB;
    const times = { format: String, nowMs: () => 0 };
    const { length } = await queryText(large, times, lengthMax);
    const taken = queryBytes(large, lengthMax);
    expect(taken).toBeGreaterThanOrEqual(length);
    expect(taken).toBeLessThan(1.2 * length);
  });

  it('says how many branches it leaves out', async () => {
    const { coordinator, get } = testApi({ flags: { 'api.answerBytesMax': '65536' } });
    coordinator.stored = { kind: 'value', value: message([Buffer.from('x')], 5_000) };
    const { text, json } = await get('/api/dtmsvr/query?gid=pay-7');
    expect(text.length).toBeLessThan(66_000);
    const view = json as unknown as { branches: readonly Row[]; omitted_branch_count: number };
    expect(view.branches.length).toBeGreaterThan(100);
    expect(view.branches.length + view.omitted_branch_count).toBe(5_000);
  });
});

describe('all with large transactions', () => {
  it('leaves out their long values, and shows them when one is asked for', async () => {
    const { coordinator, get } = testApi();
    const large = sagaOf('large', MIB);
    coordinator.page = { kind: 'value', value: { transactions: [large], nextPosition: '' } };
    coordinator.stored = { kind: 'value', value: large };
    const listed = (await get('/api/dtmsvr/all')).json.transactions?.[0];
    expect(listed).toMatchObject({ gid: 'large', omitted: ['payloads'] });
    const found = (await get('/api/dtmsvr/all?gid=large')).json.transactions?.[0];
    expect(found).toMatchObject({ payloads: ['x'.repeat(MIB)] });
  });

  it('ends a page early, and the next one begins behind it', async () => {
    const { coordinator, get } = testApi({ flags: { 'api.answerBytesMax': '100000' } });
    const transactions = Array.from({ length: 9 }, (_, at) => sagaOf(`g${at}`, 30_000));
    coordinator.page = { kind: 'value', value: { transactions, nextPosition: 'end' } };
    const { text, json } = await get('/api/dtmsvr/all');
    expect(text.length).toBeLessThan(101_000);
    expect(json.transactions).toHaveLength(3);
    expect(json.next_position).toBe(positionAfter(sagaOf('g2', 0).state));
  });
});

describe('topics with many subscribers', () => {
  it('end a page early; queryKV says where scanKV goes on', async () => {
    const { coordinator, get } = testApi({ flags: { 'api.answerBytesMax': '100000' } });
    const subscribers = Array.from({ length: 500 }, (_, at) => ({
      url: `http://s/${at}`,
      remark: '',
    }));
    const topics = ['a', 'b', 'c', 'd', 'e', 'f'].map((name) => ({
      name,
      version: 1,
      createTimeMs: 0,
      updateTimeMs: 0,
      subscribers,
    }));
    coordinator.topicPage = { kind: 'value', value: { topics, nextPosition: '' } };
    for (const route of ['scanKV?cat=topics', 'queryKV?cat=topics']) {
      const { json } = await get(`/api/dtmsvr/${route}`);
      const shown = json.kv as readonly { readonly k: string; readonly v: string }[];
      expect(shown.length).toBeGreaterThan(1);
      expect(shown.length).toBeLessThan(6);
      expect(JSON.parse(shown[0]?.v ?? '')).toEqual(subscribers);
      const last = topics[shown.length - 1];
      expect(last !== undefined && positionAfterTopic(last)).toBe(json.next_position);
    }
  });
});

describe('a node that may hold little', () => {
  it('answers with what has room there, and does not refuse for ever', async () => {
    const { get } = testApi({ flags: { 'api.inflightBytesMax': '8MiB' } });
    for (const route of ['queryKV?cat=topics', 'scanKV?cat=topics', 'all?limit=1000']) {
      expect((await get(`/api/dtmsvr/${route}`)).status).toBe(200);
    }
  });
});
