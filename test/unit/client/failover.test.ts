import { afterEach, describe, expect, it } from 'vitest';
import { createClient, createWorkflow } from '../../../src/client/index.ts';
import { holdTimers } from '../../support/held-timers.ts';
import { deadUrl, refusal, SUCCESS, startServer, stopServers } from './lib/fake-dtm.ts';
import { LONG_TIMEOUTS, ONE_ROUND } from './lib/timeouts.ts';

afterEach(stopServers);

const STEP = { action: 'http://a/do', compensate: 'http://a/undo', payload: { amount: 30 } };
const ON_RECORD = {
  trans_type: 'saga',
  steps: [{ action: STEP.action, compensate: STEP.compensate }],
  payloads: [JSON.stringify(STEP.payload)],
};

function submit(endpoints: readonly string[], limits: object = {}, signal?: AbortSignal) {
  const client = createClient({ endpoints, ...LONG_TIMEOUTS, ...limits });
  const saga = client.saga({ gid: 'g1' }).add(STEP);
  return saga.submit(signal === undefined ? {} : { signal });
}

describe('failover', () => {
  it('asks the next endpoint, with the same gid, when one refuses connections', async () => {
    const alive = await startServer();
    await submit([await deadUrl(), alive.url]);
    expect(alive.one('submit').body['gid']).toBe('g1');
  });

  it.each([502, 503, 504])('asks the next endpoint after %i', async (status) => {
    const first = await startServer(() => ({ status, body: { message: 'not now' } }));
    const second = await startServer();
    await submit([first.url, second.url]);
    expect(first.one('submit').text).toBe(second.one('submit').text);
  });

  it('asks the next endpoint when an answer never comes, or the connection drops', async () => {
    const expire = holdTimers((delayMs) => delayMs === 200);
    const silent = await startServer(() => {
      expire();
      return { hang: true };
    });
    const dropping = await startServer(() => ({ drop: true }));
    const third = await startServer();
    await submit([silent.url, dropping.url, third.url], { attemptTimeoutMs: 200 });
    for (const server of [silent, dropping, third]) expect(server.routes).toEqual(['submit']);
  });

  it('retries a long poll without waiting, and then waits again', async () => {
    const dropping = await startServer(() => ({ drop: true }));
    const alive = await startServer(({ query }) => {
      const status = query.get('wait') === 'true' ? 'succeed' : 'prepared';
      return { body: { workflow: 'w', status, result: '7' } };
    });
    const client = createClient({ endpoints: [dropping.url, alive.url], ...LONG_TIMEOUTS });
    const workflow = createWorkflow({ name: 'w', run: async () => 7 });
    expect(await client.workflow(workflow, 'g').result()).toBe(7);
    expect(alive.received.map(({ query }) => query.get('wait'))).toEqual(['false', 'true']);
  });

  it('stays with the endpoint that answered last', async () => {
    const alive = await startServer();
    const refusing = await startServer(() => ({ status: 503, body: { message: '', code: 'X' } }));
    const client = createClient({ endpoints: [refusing.url, alive.url], ...LONG_TIMEOUTS });
    await client.saga().add(STEP).submit();
    await client.saga().add(STEP).submit();
    expect(refusing.routes).toEqual(['submit']);
    expect(alive.routes).toEqual(['submit', 'submit']);
  });

  it.each([409, 425, 500, 400])('never asks another endpoint after %i', async (status) => {
    const first = await startServer(() => ({ status, body: { message: 'no' } }));
    const second = await startServer();
    await expect(submit([first.url, second.url])).rejects.toThrow('no');
    expect(second.received).toEqual([]);
  });

  it('goes round again until an endpoint is back', async () => {
    let asked = 0;
    const fake = await startServer(() => {
      asked += 1;
      return asked < 4 ? { status: 503, body: { code: 'NO_LEADER', message: 'wait' } } : SUCCESS;
    });
    await submit([fake.url]);
    expect(asked).toBe(4);
  });

  it('says outcome none when every endpoint refused before doing anything', async () => {
    const refusing = await startServer(() => ({ status: 503, body: { code: 'DRAINING' } }));
    await expect(submit([await deadUrl(), refusing.url], ONE_ROUND)).rejects.toMatchObject({
      code: 'UNAVAILABLE',
      outcome: 'none',
    });
  });

  it('does not take the code of a proxy for a refusal of the coordinator', async () => {
    const body = { code: 503, message: 'the upstream closed the connection' };
    const proxy = await startServer(() => ({ status: 503, body }));
    await expect(submit([proxy.url], ONE_ROUND)).rejects.toMatchObject({
      code: 'UNAVAILABLE',
      outcome: 'unknown',
    });
  });

  it('says outcome unknown once one attempt may have been carried out', async () => {
    const dropping = await startServer(() => ({ drop: true }));
    await expect(submit([dropping.url, await deadUrl()], ONE_ROUND)).rejects.toMatchObject({
      code: 'UNAVAILABLE',
      outcome: 'unknown',
    });
  });

  it('takes a refusal after a lost answer for a success when the stored status says so', async () => {
    const losing = await startServer(() => ({ drop: true }));
    const second = await startServer(({ route }) =>
      route === 'query'
        ? { body: { transaction: { ...ON_RECORD, status: 'succeed', result: 'no FAILURE' } } }
        : refusal("current status 'succeed', cannot sumbmit."),
    );
    await submit([losing.url, second.url]);
    expect(second.routes).toEqual(['submit', 'query']);
  });

  it('says outcome none when the transaction was rolled back after a lost answer', async () => {
    const losing = await startServer(() => ({ drop: true }));
    const second = await startServer(({ route }) =>
      route === 'query'
        ? { body: { transaction: { ...ON_RECORD, status: 'failed' } } }
        : refusal("current status 'failed', cannot sumbmit."),
    );
    await expect(submit([losing.url, second.url])).rejects.toMatchObject({
      code: 'REFUSED',
      outcome: 'none',
      message: "current status 'failed', cannot sumbmit.",
    });
  });

  it('gives up at once when the caller does, and says that the outcome is unknown', async () => {
    const controller = new AbortController();
    const silent = await startServer(() => {
      controller.abort(new Error('enough'));
      return { hang: true };
    });
    await expect(submit([silent.url], {}, controller.signal)).rejects.toMatchObject({
      name: 'AbortError',
      code: 'CANCELLED',
      outcome: 'unknown',
    });
  });

  it('sends nothing for a caller who has given up already', async () => {
    const fake = await startServer();
    await expect(submit([fake.url], {}, AbortSignal.abort())).rejects.toMatchObject({
      code: 'CANCELLED',
      outcome: 'none',
    });
    expect(fake.received).toEqual([]);
  });

  it('refuses endpoints that are none', () => {
    expect(() => createClient({ endpoints: [] })).toThrow('at least one');
    expect(() => createClient({ endpoints: ['localhost:36789'] })).toThrow('no HTTP endpoint');
    const protocol = 'grpc';
    expect(() => createClient({ endpoints: ['nonsense'], protocol })).toThrow('no gRPC endpoint');
    expect(() => createClient({ endpoints: ['http://a:1'], protocol })).toThrow('no gRPC');
  });
});
