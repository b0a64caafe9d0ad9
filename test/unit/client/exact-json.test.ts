// No number changes silently on its way to a handler.

import express from 'express';
import { describe, expect, it, vi } from 'vitest';
import { z } from 'zod';
import { parseExactJson } from '../../../src/client/core/exact-json.ts';
import {
  type BranchHandler,
  branchHandler,
  createRouter,
  type RouterOptions,
  typed,
} from '../../../src/client/index.ts';
import { listen } from '../../support/frameworks.ts';

const ID = '616581622363398143';
const ROUNDED = 'is a number that JavaScript would round';

describe('parseExactJson', () => {
  const read = (number: string, inexact?: 'string'): unknown =>
    (parseExactJson(`{"a":["\\"${ID}\\\\",${number}]}`, 'it', inexact) as { a: unknown[] }).a[1];

  it.each([
    '9007199254740991',
    '-9007199254740992',
    '0.30000000000000004',
    '0.10000000000000001',
    '12.500000000000000000000',
    '1.7976931348623157e308',
    '100000000000000000000',
    '-0.0000000000000000',
    '1E-100',
  ])('keeps %s', (number) => {
    expect([read(number), read(number, 'string')]).toEqual([Number(number), Number(number)]);
  });

  it.each([
    ID,
    '9007199254740993',
    '-9007199254740993',
    '99999999999999.99',
    '1.000000000000000001',
    '1e400',
    '-1e400',
    '1e-400',
  ])('does not round %s', (number) => {
    expect(() => read(number)).toThrow(`/a/1 of it ${ROUNDED}`);
    expect(read(number, 'string')).toBe(number);
    expect(() => parseExactJson(number, 'it')).toThrow(`it ${ROUNDED}`);
  });

  it('lets a guarded field be replaced', () => {
    const value = parseExactJson(`{"id":${ID}}`, 'it') as { id: number };
    value.id = 1;
    expect(value).toEqual({ id: 1 });
  });
});

describe('a handler with a 64-bit id in its payload', () => {
  const request = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: `{"user":${ID},"cents":5}`,
  };
  const path = '/credit?gid=g&trans_type=saga&branch_id=01&op=compensate';
  const serve = async (handler: BranchHandler, options: Partial<RouterOptions> = {}) => {
    const fetch = createRouter(
      { '/credit': handler },
      { signature: false, onError: vi.fn(), ...options },
    ).fetch;
    const response = await fetch(new Request(`http://bank${path}`, request));
    return { status: response.status, text: await response.text() };
  };
  const echo = branchHandler(typed<{ user: number }>(), (_, { user }) => `<${user}>`);

  it('is retried, with an error that names the field', async () => {
    const execute = vi.fn();
    for (const handler of [echo, branchHandler(z.object({ user: z.number() }), execute)]) {
      const { status, text } = await serve(handler, { inexactNumbers: 'throw' });
      expect([status, text]).toEqual([500, expect.stringContaining('/user of the payload')]);
      expect(text).not.toMatch(/FAILURE|61658/);
    }
    expect(execute).not.toHaveBeenCalled();
  });

  it('is retried by default too', async () => {
    expect((await serve(echo)).status).toBe(500);
  });

  it('works if it ignores that field', async () => {
    const handler = branchHandler(z.object({ cents: z.number() }), (_, payload) => payload);
    expect(await serve(handler, { inexactNumbers: 'throw' })).toEqual({
      status: 200,
      text: '{"cents":5}',
    });
  });

  it.each([
    ['string', ID],
    ['round', '616581622363398100'],
  ] as const)('with inexactNumbers: %s gets %s', async (inexactNumbers, seen) => {
    expect((await serve(echo, { inexactNumbers })).text).toContain(`<${seen}>`);
  });

  it("is retried behind Express's JSON parser too", async () => {
    const routes = createRouter(
      { '/credit': echo },
      { signature: false, inexactNumbers: 'throw', onError: vi.fn() },
    ).express;
    const origin = await listen(express().use(express.json(), routes));
    expect(await (await fetch(origin + path, request)).text()).toContain(ROUNDED);
  });
});

it('a long decimal stops a handler', async () => {
  const routes = { '/r': branchHandler(typed<object>(), (_, payload) => ({ ...payload })) };
  const request = () =>
    new Request('http://bank/r?gid=g&trans_type=saga&branch_id=01&op=action', {
      method: 'POST',
      body: '{"rate":0.33333333333333333333}',
    });
  const router = createRouter(routes, { signature: false, onError: vi.fn() });
  expect((await router.fetch(request())).status).toBe(500);
});
