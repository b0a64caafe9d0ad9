// Every pattern, while nodes fail and their responses are lost (docs/reference/client.md).

import { expect } from 'vitest';
import { LocalCluster } from '../../../support/local-cluster.ts';
import type { Problem, Statement } from '../language.ts';
import type { App } from '../lib/app.ts';
import { exchange, RESET, type Response, refusingAddress } from '../lib/http.ts';
import { gate } from '../lib/participants.ts';
import {
  type Case,
  type Cases,
  GO,
  returns,
  type Stage,
  variable,
  workflow,
} from '../lib/stage.ts';

type Endpoints = (s: Stage) => Promise<readonly string[]>;

const FAULTS: Readonly<Record<string, Endpoints>> = {
  'the first nodes are down or have no leader': async (s) => [
    await refusingAddress(),
    ...(await Promise.all([503, 502, 429].map((status) => s.proxy(async () => ({ status }))))),
    s.node.origin,
  ],
  'the first response to every request is lost': async (s) => {
    const seen = new Set<string>();
    const lossy = (): Promise<string> =>
      s.proxy(async ({ target, text }, forward) => {
        // A poll is never repeated, because each has the next number.
        const request = target.endsWith('/pollQueue') ? target : target + text;
        const isNew = seen.size < seen.add(request).size;
        const response = await forward();
        return isNew ? RESET : response;
      });
    return [await lossy(), await lossy()];
  },
};

const PATTERNS: Readonly<
  Record<string, (s: Stage, endpoints: readonly string[]) => Promise<void>>
> = {
  async 'a saga'(s, endpoints) {
    const app = await s.app([], { endpoints });
    expect(
      await app.do('saga', { gid: s.gid, run: true, steps: [s.sagaStep('out'), s.sagaStep('in')] }),
    ).toMatchObject({ status: 'succeeded' });
    expect(s.services.trace).toEqual(['out', 'in']);
  },
  async 'a saga that is awaited'(s, endpoints) {
    const app = await s.app([], { endpoints });
    await app.do('saga', { gid: s.gid, waitResult: true, steps: [s.sagaStep('out')] });
    expect(s.services.trace).toEqual(['out']);
  },
  async 'a TCC'(s, endpoints) {
    const app = await s.app([], { endpoints });
    await app.do('tcc', {
      gid: s.gid,
      waitResult: true,
      branches: [s.tccBranch('out'), s.tccBranch('in')],
    });
    expect(s.services.trace).toEqual(['try-out', 'try-in', 'confirm-in', 'confirm-out']);
  },
  async 'a message'(s, endpoints) {
    const database = await s.world.database();
    const app = await s.app([], { endpoints, database: database.url });
    const local = { checkBack: app.url('check-back'), argument: null };
    await app.do('sendOnCommit', { ...local, id: s.gid, action: s.services.url('in') });
    const { query } = await s.services.called('in');
    expect(await s.end(query['gid'])).toBe('succeed');
    expect(s.services.trace).toEqual(['handler', 'in']);
  },
  async 'a workflow'(s, endpoints) {
    const plan = (name: string): Statement => ({ do: 'wait', name, signal: 'plan' });
    const first = [
      s.call('charge'),
      { do: 'child', name: 'ship', workflow: 'shipping' },
      { do: 'continueAsNew', value: 2 },
    ] as const;
    const main = workflow(
      [
        { do: 'if', value: variable('input'), equals: 1, yes: first },
        s.code('mail'),
        GO,
        plan('a'),
        plan('b'),
        returns('a', 'b'),
      ],
      { signals: { plan: { repeatable: true } } },
    );
    const run = await s.start(
      await s.app([main, workflow([s.call('label')], { name: 'shipping' })], { endpoints }),
    );
    await run.waiting();
    await run.signal('plan', 'basic');
    await run.signal('plan', 'pro');
    await run.signal('go', 1, { viaWorker: true });
    expect(await run.result()).toEqual(['basic', 'pro']);
    expect(s.services.trace).toEqual(['charge', 'label', 'mail']);
  },
};

const EACH_FAULT = Object.entries(FAULTS).flatMap(([fault, endpointsOf]) =>
  Object.entries(PATTERNS).map(([pattern, run]): [string, Case] => [
    `${pattern} runs once when ${fault}`,
    async (s) => run(s, await endpointsOf(s)),
  ]),
);

function submit(s: Stage, app: App) {
  return app.problem('saga', { gid: s.gid, steps: [s.sagaStep('out')] });
}

/** Forwards requests until `freeze`, and then repeats the last response of each route, as a cache would. */
async function cachingProxy(s: Stage) {
  const responses = new Map<string, Response>();
  let isFrozen = false;
  const origin = await s.proxy(async ({ target }, forward) => {
    const [route = ''] = target.split('?');
    const response = (isFrozen ? responses.get(route) : undefined) ?? (await forward());
    responses.set(route, response);
    return response;
  });
  const freeze = (): void => {
    isFrozen = true;
  };
  return { origin, freeze };
}

function expectOtherGid(problem: Problem, named: string, asked: string): void {
  expect(problem.isOutcomeUnknown, problem.message).toBe(true);
  expect(problem.message).toContain(
    `the response is for the gid ${named}, but the request was for the gid ${asked}`,
  );
}

export const FAILOVER: Cases = {
  async 'all patterns end after a kill of the leader of three nodes'(s) {
    const cluster = await LocalCluster.create({ nodes: 3 });
    s.defer(() => cluster.destroy());
    await cluster.startAll();
    const leader = await cluster.leader();
    const endpoints = [...new Set([leader, ...cluster.nodes])].map(({ url }) => url);
    const database = await s.world.database();
    const app = await s.app([workflow([s.call('reserve'), s.call('charge'), s.call('ship')])], {
      endpoints,
      database: database.url,
    });
    const names = ['out', 'try-a', 'handler', 'charge'];
    const { held, open } = gate();
    for (const name of names) s.services.on(name, held);
    const options = (pattern: string) => ({
      gid: `${s.gid}-${pattern}`,
      retryIntervalMs: 1_000,
      timeoutMs: 600_000,
    });
    const all = Promise.all([
      app.do('saga', {
        ...options('saga'),
        run: true,
        steps: [s.sagaStep('out'), s.sagaStep('in')],
      }),
      app.do('tcc', { ...options('tcc'), branches: [s.tccBranch('a'), s.tccBranch('b')] }),
      s.until(async () => {
        // The election can outlast the time for which a local transaction waits for its prepare.
        const { value } = await app.try('sendOnCommit', {
          id: `${s.gid}-message`,
          checkBack: app.url('check-back'),
          action: s.services.url('deliver'),
          argument: null,
        });
        return value;
      }),
      s.start(app).then((run) => run.result()),
    ]);
    await Promise.race([all, Promise.all(names.map((name) => s.services.called(name)))]);
    cluster.signal(leader.id, 'SIGKILL');
    open();
    expect((await all)[0]).toMatchObject({ status: 'succeeded' });
    await Promise.all([s.services.called('confirm-a'), s.services.called('deliver')]);
    expect([...new Set(s.services.trace)].sort()).toEqual([
      'charge',
      'confirm-a',
      'confirm-b',
      'deliver',
      'handler',
      'in',
      'out',
      'reserve',
      'ship',
      'try-a',
      'try-b',
    ]);
    for (const name of ['reserve', 'try-a', 'try-b']) expect(s.services.to(name)).toHaveLength(1);
    expect(await database.effects(`${s.gid}-message`)).toEqual(['msg']);
  },

  ...Object.fromEntries(EACH_FAULT),

  async 'a request that no node has got did nothing'(s) {
    const app = await s.app([], { endpoints: [await refusingAddress()], totalTimeoutMs: 3_000 });
    expect(await submit(s, app)).toMatchObject({ kind: 'unavailable', isOutcomeUnknown: false });
  },

  async 'a request whose response is lost has an unknown outcome, whatever comes after'(s) {
    let requests = 0;
    const lossy = await s.proxy(async (_request, forward) => {
      requests += 1;
      return requests === 1 ? forward().then(() => RESET) : { status: 429 };
    });
    const app = await s.app([], { endpoints: [lossy], totalTimeoutMs: 5_000 });
    expect(await submit(s, app)).toMatchObject({ kind: 'unavailable', isOutcomeUnknown: true });
  },

  async 'a request that the cluster rejects is not sent again'(s) {
    let requests = 0;
    const counting = await s.proxy((_request, forward) => {
      requests += 1;
      return forward();
    });
    const app = await s.app([], { endpoints: [counting] });
    const problem = await app.problem('message', {
      gid: s.gid,
      steps: [{ action: 'topic://nobody-listens', payload: {} }],
    });
    expect(problem).toMatchObject({ kind: 'invalidRequest', isOutcomeUnknown: false });
    expect(requests).toBe(1);
  },

  async "Cloudflare's 520 to 524 are retried, and leave the outcome unknown"(s) {
    const edges = await Promise.all(
      [520, 521, 522, 523, 524].map((status) => s.proxy(async () => ({ status }))),
    );
    const app = await s.app([], { endpoints: [...edges, s.node.origin] });
    await app.do('saga', { gid: s.gid, waitResult: true, steps: [s.sagaStep('out')] });
    expect(s.services.trace).toEqual(['out']);
    const cutOff = await s.app([], { endpoints: edges, totalTimeoutMs: 3_000 });
    expect(await submit(s, cutOff)).toMatchObject({ kind: 'unavailable', isOutcomeUnknown: true });
  },

  async 'the success or the refusal of another saga is an error'(s) {
    s.services.on('refuses', { status: 409 });
    for (const step of ['pays', 'refuses']) {
      const { origin, freeze } = await cachingProxy(s);
      const app = await s.app([], { endpoints: [origin] });
      const saga = (gid: string) => ({ gid, waitResult: true, steps: [s.sagaStep(step)] });
      const [other, own] = [`${s.gid}-${step}-other`, `${s.gid}-${step}-own`];
      await app.try('saga', saga(other));
      freeze();
      expectOtherGid(await app.problem('saga', saga(own)), other, own);
    }
  },

  async 'a response for another workflow is an error'(s) {
    const { origin, freeze } = await cachingProxy(s);
    const app = await s.app([workflow([GO, returns('input')])], { endpoints: [origin] });
    const other = await s.start(app, 'for another');
    await other.signal();
    expect(await other.result()).toBe('for another');
    freeze();
    const own = { ...other.address, gid: `${s.gid}-own` };
    for (const problem of [
      await app.problem('start', { ...own, input: 1 }),
      await app.problem('signal', { ...own, signal: 'go', data: 1 }),
      await app.problem('status', own),
      await app.problem('result', own),
    ])
      expectOtherGid(problem, s.gid, own.gid);
  },

  async "another gid's record is not believed, also without the header that dtm lacks"(s) {
    const other = `${s.gid}-other`;
    const steps = [s.sagaStep('out')];
    await (await s.app()).do('saga', { gid: other, waitResult: true, steps });
    const mixing = await s.proxy(async ({ target }, forward) => {
      const isQuery = target.includes('/query?');
      const query = { method: 'GET', target: `/api/dtmsvr/query?gid=${other}` };
      const { status, body } = await (isQuery ? exchange(s.node.origin, query) : forward());
      return { status, body };
    });
    const app = await s.app([], { endpoints: [mixing] });
    s.services.on('refuses', { status: 409 });
    const own = { gid: s.gid, run: true, steps: [s.sagaStep('refuses')] };
    const { value, problem } = await app.try('saga', own);
    // After any failed query, an SDK may report that it has not seen the saga's end.
    if (problem === undefined) expect(value).toEqual({ status: 'running' });
    else expectOtherGid(problem, other, s.gid);
  },

  async 'a gid with spaces, signs and other scripts is its own'(s) {
    const app = await s.app([workflow([GO, returns('input')])]);
    const gid = `${s.gid} a+b%20&gid=?é😀`;
    const saga = { gid: `${gid}-saga`, run: true, steps: [s.sagaStep('out')] };
    expect(await app.do('saga', saga)).toMatchObject({ status: 'succeeded' });
    const run = await s.start(app, 7, gid);
    await run.signal();
    expect(await run.result()).toBe(7);
  },

  async 'a 200 from something that is no node is no success'(s) {
    const page = await s.proxy(async () => ({ body: '<html>Please log in</html>' }));
    const app = await s.app([workflow([s.call('charge')])], {
      endpoints: [page],
      totalTimeoutMs: 3_000,
    });
    await submit(s, app);
    await app.problem('tcc', { gid: s.gid, branches: [s.tccBranch('a')] });
    await app.problem('start', { workflow: 'main', gid: s.gid, input: 1 });
    expect(s.services.trace).toEqual([]);
  },
};
