// What JSON would change without a word is refused where it is given: a branch that is sent {} or null in
// place of an amount does something else than the program meant.

import { afterEach, describe, expect, it } from 'vitest';
import { payloadBytes } from '../../../src/client/core/payload.ts';
import { createClient, UsageError } from '../../../src/client/index.ts';
import { startServer, stopServers } from './lib/fake-dtm.ts';

afterEach(stopServers);

const client = createClient({ endpoints: ['http://127.0.0.1:1'] });
const textOf = (payload: unknown) => Buffer.from(payloadBytes({ payload })).toString();

class Money {
  readonly amount = 30;
}

describe('a payload that JSON cannot hold is refused, with its place', () => {
  it.each([
    [Promise.resolve({ amount: 30 }), 'payload is a promise: an `await` is missing'],
    [{ order: Promise.resolve(1) }, 'payload.order is a promise'],
    [{ amount: Number.NaN }, 'payload.amount is NaN'],
    [{ items: [{ price: 1 }, { price: 1 / 0 }] }, 'payload.items[1].price is Infinity'],
    [new Map([['amount', 30]]), 'payload is a Map, which would be sent as {}'],
    [{ tags: new Set(['a']) }, 'payload.tags is a Set'],
    [undefined, 'payload is undefined'],
    [[1, undefined], 'payload[1] is undefined'],
    [{ 'due on': new Date('never') }, 'payload["due on"] is an invalid Date'],
    [{ amount: 30n }, 'payload.amount is a bigint'],
    [{ proof: new Uint8Array(3) }, 'payload.proof is a Uint8Array: bytes can only be the whole'],
  ])('%o', (payload, message) => {
    const step = { action: 'http://a', compensate: '', payload };
    expect(() => client.saga().add(step)).toThrow(UsageError);
    expect(() => client.saga().add(step)).toThrow(message);
    expect(() => client.msg().add({ action: 'http://a', payload })).toThrow(message);
    expect(() => client.msg().addTopic('t', payload)).toThrow(message);
  });

  it('neither registers nor calls a branch with it', async () => {
    const dtm = await startServer();
    const branch = { try: '', confirm: '', cancel: '', payload: { amount: Number.NaN } };
    const run = createClient({ endpoints: [dtm.url] }).tcc((tcc) => tcc.callBranch(branch));
    await expect(run).rejects.toThrow('payload.amount is NaN');
    expect(dtm.routes).toEqual(['prepare', 'abort', 'query']);
  });

  it('says so of one that contains itself', () => {
    const circle: Record<string, unknown> = {};
    circle['self'] = circle;
    expect(() => textOf(circle)).toThrow('cannot be sent as JSON');
  });
});

describe('a payload that JSON can hold', () => {
  it.each([
    [{ amount: 30, coupon: undefined, note: null, at: new Date(0) }],
    [[[], {}, '', 0, false]],
    [new Money()],
    [{ same: [Money, Money].map((Kind) => new Kind()) }],
    [Object.assign(Object.create(null) as object, { amount: 1 })],
    ['text'],
  ])('is sent as JSON.stringify writes it: %o', (payload) => {
    expect(textOf(payload)).toBe(JSON.stringify(payload));
  });

  it('is walked once, however deep the place of an error is', () => {
    let deep: unknown = Number.NaN;
    for (let level = 0; level < 2_000; level += 1) deep = { next: deep };
    expect(() => textOf(deep)).toThrow(/^payload(\.next)+.*… is NaN/);
  });
});
