// When access tokens are fetched.

import { expect, it } from 'vitest';
import {
  AccessTokens,
  type TokenRequest,
} from '../../../../../src/shared/credentials/access-tokens.ts';
import { REAL_CLOCK } from '../../../../support/real-clock.ts';
import { RecordingLog } from '../../fakes.ts';

function tokensWith(answer: (count: number) => object | Error) {
  const time = { nowMs: 0 };
  const requests: TokenRequest[] = [];
  const client = {
    tokenUrl: 'https://id.example/token',
    clientId: 'shop',
    authMethod: 'client_secret_post',
  } as const;
  const tokens = new AccessTokens(client, 'a&b', undefined, {
    clock: {
      ...REAL_CLOCK,
      monotonicMs: () => time.nowMs,
      after: (delayMs, run) => {
        time.nowMs += delayMs;
        return REAL_CLOCK.after(0, run);
      },
    },
    logger: new RecordingLog(),
    signal: new AbortController().signal,
    request: (_url, request) => {
      const found = answer(requests.push(request));
      if (found instanceof Error) return Promise.reject(found);
      return Promise.resolve({ status: 200, body: Buffer.from(JSON.stringify(found)), ...found });
    },
  });
  /** Also lets a renewal in the background end. */
  const at = async (nowMs: number) => {
    time.nowMs = nowMs;
    const result = await tokens.get();
    await new Promise(setImmediate);
    return 'token' in result ? result.token : result.problem;
  };
  return { tokens, requests, time, at };
}

const lasting = (count: number) => ({ access_token: `t${count}`, expires_in: '100' });

it('renews a token before it expires, without making a call wait', async () => {
  const { at, requests } = tokensWith(lasting);
  expect([await at(0), await at(74_000), await at(76_000), await at(76_001)]).toEqual([
    't1',
    't1',
    't1',
    't2',
  ]);
  expect(requests).toHaveLength(2);
  expect(requests[0]?.body).toBe(
    'grant_type=client_credentials&client_id=shop&client_secret=a%26b',
  );
});

it('uses a token until its end if renewals fail, and asks once a second', async () => {
  const { at, requests } = tokensWith((count) => (count === 1 ? lasting(1) : new Error('down')));
  expect([await at(0), await at(80_000), await at(80_500)]).toEqual(['t1', 't1', 't1']);
  const problem = 'the token endpoint at https://id.example gave none: down';
  expect([await at(99_000), await at(99_500)]).toEqual([problem, problem]);
  expect(requests).toHaveLength(3);
});

it('paces the requests for a service that rejects every token, and ignores late rejections', async () => {
  const { at, tokens, time } = tokensWith(lasting);
  tokens.rejected(await at(0), '/a');
  expect([await at(1), time.nowMs]).toEqual(['t2', 1_000]);
  tokens.rejected('t1', '/a');
  expect(await at(5_000)).toBe('t2');
});

const daily = (count: number) => ({ access_token: `t${count}`, expires_in: 86_400 });
const HOUR_MS = 3_600_000;

it('spends few tokens on a route that rejects all, while another route works', async () => {
  const { at, tokens, requests } = tokensWith(daily);
  for (let nowMs = 0; nowMs < HOUR_MS; nowMs += 2_000) {
    tokens.accepted(await at(nowMs), '/charges');
    tokens.rejected(await at(nowMs), '/payouts');
  }
  expect(requests.length).toBeLessThan(15);
});

it('replaces a revoked token within 30 s, also while it backs off for another route', async () => {
  const { at, tokens, requests } = tokensWith(daily);
  for (let count = 0; count < 12; count += 1)
    tokens.rejected(await at(count * HOUR_MS), '/payouts');
  const revoked = `t${requests.length}`;
  tokens.accepted(revoked, '/charges?gid=1');
  expect(await at(11 * HOUR_MS + 30_000)).toBe(revoked);
  tokens.rejected(revoked, '/charges?gid=2');
  expect(await at(11 * HOUR_MS + 30_000)).not.toBe(revoked);
});

it.each([
  [{ 'retry-after': '600' }, 600_000],
  [{}, 30_000],
])('keeps a rejected token, and waits, after a 429 with %j', async (headers, waitMs) => {
  const { at, tokens, requests } = tokensWith((count) =>
    count === 2 ? { status: 429, headers } : daily(count),
  );
  tokens.rejected(await at(0), '/payouts');
  expect([await at(1_000), await at(waitMs), requests.length]).toEqual(['t1', 't1', 2]);
  expect(await at(1_000 + waitMs)).toBe('t3');
});

it("takes Apigee's BearerToken for Bearer", async () => {
  expect(await tokensWith(() => ({ ...daily(1), token_type: 'BearerToken' })).at(0)).toBe('t1');
});

it.each([
  [{}, 'sent no access_token'],
  [{ access_token: 'a\r\nb: c' }, 'sent no access_token'],
  [{ access_token: 'a', token_type: 'DPoP' }, 'sent a token_type other than Bearer'],
])('does not use the response %j', async (response, problem) => {
  expect(await tokensWith(() => response).at(0)).toContain(problem);
});
