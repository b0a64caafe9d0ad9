// What plain JavaScript may give by mistake, and what is said when nobody answers.

import { once } from 'node:events';
import { createServer as createHttp2Server } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { Agent, getGlobalDispatcher, setGlobalDispatcher } from 'undici';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { SYSTEM_CLOCK } from '../../../src/client/core/clock.ts';
import { AssentClient, createClient, RefusedError, UsageError } from '../../../src/client/index.ts';
import { deadUrl, startServer, stopServers } from './lib/fake-dtm.ts';
import { ONE_ROUND } from './lib/timeouts.ts';

afterEach(stopServers);

/** As a program without types calls it. */
type Untyped = (...given: readonly unknown[]) => unknown;

const endpoints = ['http://127.0.0.1:1'];
const client = createClient({ endpoints });
const make: Untyped = (options) => createClient(options as never);
const saga: Untyped = (options) => client.saga(options as never);
const add: Untyped = (step) => client.saga().add(step as never);
const send: Untyped = (step) => client.msg().add(step as never);

const MISUSES: readonly (readonly [string, () => unknown, string])[] = [
  [
    'the constructor',
    (): unknown => Reflect.construct(AssentClient, [{ endpoints }]),
    'Use createClient',
  ],
  ['no options', () => make(), 'the options of the client must be an object, got undefined'],
  [
    'endpoints as text',
    () => make({ endpoints: 'http://x' }),
    `endpoints must be a list of at least one, such as ['http://127.0.0.1:36789'], got "http://x"`,
  ],
  ['no endpoints', () => make({ endpoints: [] }), 'endpoints must be a list of at least one'],
  ['an endpoint of numbers', () => make({ endpoints: [5] }), 'endpoints[0] must be text, got 5'],
  [
    'another protocol',
    () => make({ endpoints, protocol: 'soap' }),
    'protocol must be http or grpc, got "soap"',
  ],
  [
    'a timeout that is none',
    () => make({ endpoints, totalTimeoutMs: -1 }),
    'totalTimeoutMs must be a number of milliseconds above 0, got -1',
  ],
  [
    'NaN as a timeout',
    () => make({ endpoints, branchTimeoutMs: Number.NaN }),
    'branchTimeoutMs must be a number of milliseconds above 0, got NaN',
  ],
  [
    'a time before the start',
    () => saga({ timeoutToFailSeconds: -1 }),
    'timeoutToFailSeconds must be a non-negative integer, got -1',
  ],
  ['half a second', () => saga({ retryIntervalSeconds: 0.5 }), 'retryIntervalSeconds must be'],
  ['a limit in text', () => saga({ retryLimit: '3' }), 'retryLimit must be a non-negative integer'],
  ['yes', () => saga({ waitResult: 'yes' }), 'waitResult must be true or false, got "yes"'],
  [
    'a number as header',
    () => saga({ branchHeaders: { a: 1 } }),
    'branchHeaders.a must be text, got 1',
  ],
  ['a protocol of branches', () => saga({ branchProtocol: 'x' }), 'branchProtocol must be http or'],
  ['a number as gid', () => saga({ gid: 5 }), 'gid must be a non-empty string, got 5'],
  ['null as options', () => saga(null), 'the options of a transaction must be an object, got null'],
  [
    'a misspelt action',
    () => add({ acton: 'x' }),
    'a step of a saga: unknown field "acton"; there are action, compensate, payload',
  ],
  ['no step', () => add(), 'a step of a saga must be an object, got undefined'],
  [
    'a number to undo',
    () => add({ action: 'http://a', compensate: 1 }),
    'compensate must be the URL that undoes the action',
  ],
  [
    'a forgotten compensation: the action could never be undone',
    () => add({ action: 'http://a', payload: { amount: 1 } }),
    "compensate must be the URL that undoes the action, or '' for nothing to undo, got undefined",
  ],
  [
    'a misspelt compensation, which would never run',
    () => add({ action: 'http://a', compensation: 'http://a/undo' }),
    'a step of a saga: unknown field "compensation"; there are action, compensate, payload',
  ],
  [
    'a compensation in a message, which has none',
    () => send({ action: 'http://a', compensate: 'http://a/undo' }),
    'a step of a message: unknown field "compensate"',
  ],
  ['a misspelt waitResult', () => saga({ waitresult: true }), 'unknown field "waitresult"'],
  ['an option that is none', () => make({ endpoints, timeout: 5 }), 'unknown field "timeout"'],
  ['a URL that is none', () => add({ action: 'http://a:80b/' }), 'action must be a URL'],
  ['a function as payload', () => send({ action: '', payload: () => 1 }), 'payload is a function'],
  [
    'a number as predecessor',
    () => client.saga().runAfter(1, 0 as never),
    'the predecessors of a step must be a list of their numbers, such as [0, 1], got 0',
  ],
  ['no callback', () => client.workflows({} as never), 'callback must be the URL at which'],
  ['a message to nowhere', () => send({}), "action must be a URL, or '' for nothing to call"],
];

describe('misuse is told at once, before anything is sent', () => {
  it.each(MISUSES)('%s', (_what, run, message) => {
    let thrown: unknown;
    try {
      run();
    } catch (error) {
      thrown = error;
    }
    expect(thrown).toBeInstanceOf(UsageError);
    expect(thrown).toMatchObject({ code: 'USAGE', outcome: 'none' });
    expect((thrown as UsageError).message).toContain(message);
  });

  it('a branch of TCC or XA without its URLs is neither registered nor called', async () => {
    const dtm = await startServer();
    const on = createClient({ endpoints: [dtm.url] });
    const tcc = on.tcc((transaction) => transaction.callBranch({} as never));
    await expect(tcc).rejects.toThrow("try must be a URL, or '' for nothing to call");
    const xa = on.xa((transaction) => transaction.callBranch({} as never));
    await expect(xa).rejects.toThrow("url must be a URL, or '' for nothing to call");
    expect(dtm.routes).toEqual(['prepare', 'abort', 'query', 'prepare', 'abort']);
  });

  it('a branch that the coordinator could not call is not tried', async () => {
    const dtm = await startServer();
    const service = await startServer();
    const on = createClient({ endpoints: [dtm.url], withoutReceipts: [service.url] });
    const url = '127.0.0.1:1/bank.Bank/Cancel';
    const branch = { try: service.url, confirm: '', cancel: url };
    const help = "must be an HTTP URL, unless the transaction has branchProtocol: 'grpc', got";
    await expect(on.tcc((tcc) => tcc.callBranch(branch))).rejects.toThrow(
      `cancel ${help} "${url}"`,
    );
    await expect(on.xa((xa) => xa.callBranch({ url }))).rejects.toThrow(`url ${help} "${url}"`);
    expect(dtm.routes).toEqual(['prepare', 'abort', 'query', 'prepare', 'abort']);
    expect(service.routes).toEqual([]);
    await on.tcc((tcc) => tcc.callBranch(branch), { branchProtocol: 'grpc' });
    expect(dtm.routes.slice(5)).toEqual(['prepare', 'registerBranch', 'submit']);
  });

  it('data of a workflow is text or bytes', async () => {
    const workflows = client.workflows({ callback: 'http://me' }).register('w', async () => 'x');
    const started = workflows.execute('w', 'g', { amount: 1 } as never);
    await expect(started).rejects.toThrow('text or bytes, not object: use JSON.stringify');
  });

  it('an empty action is a step without a call, where it is written', () => {
    expect(() => client.saga().add({ action: '', compensate: '' })).not.toThrow();
  });
});

describe('the status of a transaction', () => {
  const showing = async (transaction: object | null) => {
    const dtm = await startServer(() => ({ body: { branches: [], transaction } }));
    return createClient({ endpoints: [dtm.url] }).queryStatus('g');
  };

  it('has a type that no misspelt status fits', async () => {
    const status = await showing({ trans_type: 'saga', status: 'succeed' });
    expect(status === 'succeed').toBe(true);
    // @ts-expect-error: this must not compile, because it would never be true
    expect(status === 'succeeded').toBe(false);
  });

  it('is undefined for an unknown gid only, never for an answer that makes no sense', async () => {
    expect(await showing(null)).toBeUndefined();
    await expect(showing({ trans_type: 'saga', status: 'done' })).rejects.toMatchObject({
      code: 'COORDINATOR',
    });
  });
});

describe('when nobody answers', () => {
  it('the error has the last answer of every endpoint, the time spent, and a cause', async () => {
    const text = 'no leader is known: asked again';
    const refusing = await startServer(() => ({
      status: 503,
      body: { code: 'NO_LEADER', message: text },
    }));
    const dead = await deadUrl();
    const on = createClient({ endpoints: [refusing.url, dead], ...ONE_ROUND });
    const submit = on.saga().add({ action: 'http://a', compensate: '' }).submit();
    const error: unknown = await submit.catch((failed: unknown) => failed);
    expect(error).toMatchObject({ code: 'UNAVAILABLE', outcome: 'none' });
    const { message, cause } = error as Error;
    expect(message).toMatch(
      /^no endpoint was available in \d+ attempts in \d+ ms \(totalTimeoutMs is 30000\): /,
    );
    expect(message).toContain(`${refusing.url}/api/dtmsvr said 503: ${text}`);
    expect(message).toMatch(new RegExp(`POST ${dead}/api/dtmsvr/submit: .*ECONNREFUSED`));
    expect(cause).toBeInstanceOf(Error);
  });
});

describe('when a node is slow to answer that it has no leader', () => {
  it('no attempt starts that would be cut off, so certainly nothing was done', async () => {
    const answerMs = 120_000;
    let attempts = 0;
    const clock = vi.spyOn(SYSTEM_CLOCK, 'nowMs').mockImplementation(() => attempts * answerMs);
    onTestFinished(() => clock.mockRestore());
    const slow = await startServer(() => {
      attempts += 1;
      return { status: 503, body: { code: 'NO_LEADER', message: 'a majority may be down' } };
    });
    const limits = { attemptTimeoutMs: 2 * answerMs, totalTimeoutMs: 1.9 * answerMs };
    const on = createClient({ endpoints: [slow.url], ...limits });
    const submitted = on.saga().add({ action: '', compensate: '' }).submit();
    await expect(submitted).rejects.toMatchObject({
      outcome: 'none',
      message: expect.stringContaining('a majority may be down') as string,
    });
    expect(attempts).toBe(1);
  });
});

describe('an endpoint with https:// whose port speaks no TLS', () => {
  it('is named as that, and was certainly sent nothing', async () => {
    const { url } = await startServer();
    const endpoints = [url.replace('http:', 'https:')];
    const submitted = createClient({ endpoints, ...ONE_ROUND })
      .saga()
      .add({ action: '', compensate: '' })
      .submit();
    const message = expect.stringContaining('use http:// instead of https://') as string;
    await expect(submitted).rejects.toMatchObject({ outcome: 'none', message });
  });
});

describe('an endpoint with the port of the other protocol', () => {
  it('is named as that, over HTTP and over gRPC', async () => {
    const grpcPort = createHttp2Server().listen(0, '127.0.0.1');
    await once(grpcPort, 'listening');
    const url = `http://127.0.0.1:${(grpcPort.address() as AddressInfo).port}`;
    const overHttp = createClient({ endpoints: [url], ...ONE_ROUND });
    const address = (await startServer()).url.replace('http://', '');
    const overGrpc = createClient({ endpoints: [address], protocol: 'grpc', ...ONE_ROUND });
    await Promise.all([
      expect(overHttp.newGid()).rejects.toThrow('Is this the gRPC port?'),
      expect(overGrpc.newGid()).rejects.toThrow('Is this the HTTP port?'),
    ]);
    grpcPort.close();
    overGrpc.close();
  });

  // Then `fetch` uses it, and errors have no code.
  it('is named as that in a program that brings its own HTTP client', async () => {
    const before = getGlobalDispatcher();
    const own = new Agent();
    setGlobalDispatcher(own);
    const grpcPort = createHttp2Server().listen(0, '127.0.0.1');
    await once(grpcPort, 'listening');
    const url = `http://127.0.0.1:${(grpcPort.address() as AddressInfo).port}`;
    const overHttp = createClient({ endpoints: [url], ...ONE_ROUND });
    await expect(overHttp.newGid()).rejects.toThrow('Is this the gRPC port?');
    setGlobalDispatcher(before);
    await own.close();
    grpcPort.close();
  });
});

describe('a refusal', () => {
  it('ends without the colon that its reserved word followed', () => {
    expect(new RefusedError('aborted by the service: FAILURE', 'none').message).toBe(
      'aborted by the service',
    );
  });
});
