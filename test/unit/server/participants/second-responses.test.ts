// A response that nobody asked for is not taken for the answer to the next call (docs/internals/protocol.md §4.4).

import type { Socket } from 'node:net';
import { describe, expect, it } from 'vitest';
import { ReusePolicy } from '../../../../src/server/participants/http/reuse-policy.ts';
import type { ParticipantsConfig } from '../../../../src/server/participants/index.ts';
import { branchCall, callOnce, until } from '../../../support/scheduler-http.ts';
import { rawService, response, SCHEMES, secureCallers } from '../../../support/secure-callers.ts';

describe.each(SCHEMES)('over %s', (scheme) => {
  /** `/twice` is answered again when `/refuse` arrives, and `/refuse` once the caller has hung up on that. */
  async function scene(config: Partial<ParticipantsConfig>) {
    let last: Socket | undefined;
    const service = await rawService(scheme, async (socket, path) => {
      if (path === '/twice') last = socket;
      if (path === '/refuse') {
        last?.write(response(200));
        await until(() => last?.destroyed === true);
        socket.write(response(409));
      } else socket.write(path === '/both' ? response(200) + response(409) : response(200));
    });
    const { http, caught } = await secureCallers({
      watchMs: 60_000,
      keepAliveMs: 60_000,
      ...config,
    });
    const call = async (path: string) =>
      (await callOnce(http, branchCall(service.origin + path, { gid: path }))).kind;
    return { ...service, call, caught, last: () => last! };
  }

  it('a handler that answers twice is caught before it spoils a call, and ends the reuse of connections', async () => {
    const { call, caught, origin, connections } = await scene({});
    for (let i = 0; i < 30; i += 1) await call('/fine');
    expect(connections).toHaveLength(17);
    for (let i = 0; i < 9; i += 1) await call('/twice');
    expect([await call('/twice'), await call('/refuse')]).toEqual(['success', 'failure']);
    await until(() => caught.length > 0);
    expect(caught).toEqual([{ target: origin, gid: '/twice' }]);
    const before = connections.length;
    for (let i = 0; i < 5; i += 1) expect(await call('/fine')).toBe('success');
    expect(connections).toHaveLength(before + 5);
  });

  it('no connection is reused if the operator says so', async () => {
    const { call } = await scene({ watchMs: 0, keepAliveMs: 0 });
    expect([await call('/twice'), await call('/refuse')]).toEqual(['success', 'failure']);
  });

  it('of two responses on a reused connection, neither counts', async () => {
    const { call, caught, origin } = await scene({ watchMs: 0 });
    await call('/fine');
    expect(await call('/both')).toBe('unknown');
    expect(caught).toEqual([{ target: origin, gid: '/both' }]);
  });

  it('a 408 on an idle connection accuses nobody', async () => {
    const { call, caught, last } = await scene({});
    await call('/twice');
    last().write(response(408));
    await until(() => last().destroyed);
    expect(caught).toEqual([]);
  });
});

it('paths that are all different cost a bounded number of connections', () => {
  const policy = new ReusePolicy(2000, () => undefined);
  const wordOf = (count: number) =>
    String(count).replace(/\d/g, (digit) => 'klmnopqrst'[Number(digit)]!);
  const watched = (nowMs: number) =>
    Array.from({ length: 1000 }, (_, id) =>
      policy.watchMsAfter(`/${wordOf(nowMs)}/${wordOf(id)}`, 200, nowMs),
    ).filter(Boolean).length;
  expect([watched(0), watched(1999), watched(2000)]).toEqual([32, 0, 32]);
});

it('the lookups of payments share one route, so they reuse their connections', () => {
  const policy = new ReusePolicy(1, () => undefined);
  const watches = [0, 1, 2, 3, 4].map((at) =>
    policy.watchMsAfter(`/v1/payment_intents/pi_3MtwBwLkdIwHu7ix2${at}a`, 200, at),
  );
  expect(watches).toEqual([1, 1, 1, 0, 0]);
});

it('each status of a path is watched by itself, and distrust ends after an hour', () => {
  const policy = new ReusePolicy(1, () => undefined);
  const watches = [200, 200, 200, 200, 500].map((status, i) =>
    policy.watchMsAfter(`/a?gid=${i}`, status, i),
  );
  expect(watches).toEqual([1, 1, 1, 0, 1]);
  policy.onDuplicateResponse('g', 0);
  expect([policy.isReuseDisabled(3_599_999), policy.isReuseDisabled(3_600_000)]).toEqual([
    true,
    false,
  ]);
});
