// When access tokens are fetched.

import { expect, it } from 'vitest';
import {
  AccessTokens,
  type TokenRequest,
} from '../../../../../src/shared/credentials/access-tokens.ts';
import { REAL_CLOCK } from '../../../../helpers/real-clock.ts';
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
      return Promise.resolve({ status: 200, body: Buffer.from(JSON.stringify(found)) });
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
  tokens.rejected(await at(0));
  expect([await at(1), time.nowMs]).toEqual(['t2', 1_000]);
  tokens.rejected('t1');
  expect(await at(5_000)).toBe('t2');
});

it.each([
  [{}, 'sent no access_token'],
  [{ access_token: 'a\r\nb: c' }, 'sent no access_token'],
  [{ access_token: 'a', token_type: 'DPoP' }, 'sent a token_type other than Bearer'],
])('does not use the response %j', async (response, problem) => {
  expect(await tokensWith(() => response).at(0)).toContain(problem);
});
