// A workflow whose code changes between two runs, against a coordinator that only keeps rows, as dtm does.

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  createClient,
  FailureError,
  NondeterminismError,
  type WorkflowRun,
} from '../../../src/client/index.ts';
import { type FakeServer, SUCCESS, startServer, stopServers } from './lib/fake-dtm.ts';

type Step = (run: WorkflowRun) => Promise<unknown>;

let dtm: FakeServer;
let service: FakeServer;
let rows: Record<string, unknown>[];
let effects: string[];
let isDown: boolean;

beforeEach(async () => {
  rows = [];
  effects = [];
  isDown = false;
  dtm = await startServer(({ route, body }) => {
    if (route === 'prepareWorkflow') {
      return { body: { progresses: rows, transaction: { status: 'prepared' } } };
    }
    if (route === 'registerBranch') {
      rows.push({ ...body, bin_data: Buffer.from(String(body['data'])).toString('base64') });
    }
    return SUCCESS;
  });
  service = await startServer(({ route, text }) => {
    effects.push(route + text);
    if (route === '/refuse') return { status: 409 };
    return isDown ? { status: 503 } : SUCCESS;
  });
});
afterEach(stopServers);

const call =
  (path: string, more: object = {}, name?: string): Step =>
  (run) =>
    run.newBranch(name === undefined ? {} : { name }).call({ url: service.url + path, ...more });
const effect = (what: string) => Promise.resolve(String(effects.push(what)));
const doCharge: Step = (run) => run.newBranch().do(() => effect('charge'));
const doReserve: Step = (run) => run.newBranch().do(() => effect('reserve'));
const named =
  (name: string): Step =>
  (run) =>
    run.newBranch({ name }).do(() => effect(name));
const undo: Step = async (run) =>
  void run.newBranch().onRollback(async () => {
    await effect('undo');
  });
const crash: Step = () => Promise.reject(new Error('crash'));
const refuse: Step = () => Promise.reject(new FailureError('no'));
const [charge, reserve, ship] = [call('/charge'), call('/reserve'), call('/ship')];
const pay = (amount: number) => call('/pay', { payload: amount });

function deploy(...steps: readonly Step[]) {
  const client = createClient({ endpoints: [dtm.url] });
  return client.workflows({ callback: 'http://me' }).register('w', async (run) => {
    for (const step of steps) await step(run);
    return 'done';
  });
}

async function interrupt(...steps: readonly Step[]): Promise<void> {
  await expect(deploy(...steps, crash).execute('w', 'g')).rejects.toThrow();
  effects = [];
}

async function expectStop(...steps: readonly Step[]): Promise<void> {
  await expect(deploy(...steps).execute('w', 'g')).rejects.toBeInstanceOf(NondeterminismError);
  expect(effects).toEqual([]);
  expect(dtm.routes).not.toContain('submit');
}

describe('steps of one helper, without names', () => {
  const step = (run: WorkflowRun, what: string) => run.newBranch().do(() => effect(what));

  it('stop when a deploy inserts one, and go on with the old code', async () => {
    let isCrashing = true;
    const workflows = () =>
      createClient({ endpoints: [dtm.url] }).workflows({ callback: 'http://me' });
    const before = workflows().register('w', async (run) => {
      await step(run, 'charge');
      if (isCrashing) throw new Error('crash');
      await step(run, 'ship');
    });
    const after = workflows().register('w', async (run) => {
      await step(run, 'reserve');
      await step(run, 'charge');
      await step(run, 'ship');
    });
    await expect(before.execute('w', 'g')).rejects.toThrow('crash');
    await expect(after.execute('w', 'g')).rejects.toBeInstanceOf(NondeterminismError);
    isCrashing = false;
    await before.execute('w', 'g');
    expect(effects).toEqual(['charge', 'ship']);
  });
});

describe('stops without an effect, and goes on with the old code', () => {
  it.each<[string, Step[], Step[]]>([
    ['an inserted call', [charge], [reserve, charge]],
    ['a removed call', [reserve, charge], [charge, ship]],
    ['a removed last call', [reserve, charge], [reserve]],
    ['reordered calls', [reserve, charge], [charge, reserve]],
    ['another method', [charge], [call('/charge', { method: 'PUT' })]],
    [
      'another host',
      [charge],
      [(run) => run.newBranch().call({ url: 'http://127.0.0.1:1/charge' })],
    ],
    ['another kind', [charge], [doCharge]],
    ['an inserted call of the same URL', [pay(30)], [pay(1), pay(30)]],
    ['reordered calls of the same URL', [pay(1), pay(30)], [pay(30), pay(1)]],
    ['an inserted function', [doCharge], [doReserve, doCharge]],
    ['a removed function', [doReserve, doCharge], [doCharge, ship]],
    ['reordered functions', [doReserve, doCharge], [doCharge, doReserve]],
    ['another name', [named('charge')], [named('reserve')]],
    ['an inserted branch without a step', [charge], [undo, charge]],
    ['a failure before a recorded step', [undo, charge], [undo, refuse]],
    [
      'an error that the function swallows',
      [charge],
      [(run) => reserve(run).catch(() => 0), charge],
    ],
    [
      'an error that the function makes a failure',
      [undo, charge],
      [undo, (run) => reserve(run).catch(() => refuse(run))],
    ],
  ])('%s', async (_, before, after) => {
    await interrupt(...before);
    await expectStop(...after);
    await deploy(...before, ship).execute('w', 'g');
    expect(effects).toEqual(['/ship']);
  });

  it('a call whose result was never recorded', async () => {
    isDown = true;
    await interrupt(charge);
    isDown = false;
    await expectStop(reserve, charge);
    await deploy(charge).execute('w', 'g');
    expect(effects).toEqual(['/charge']);
  });

  it('a success after the rollback has begun', async () => {
    const stuck: Step = async (run) =>
      void run.newBranch().onRollback(() => Promise.reject(new Error('down')));
    await interrupt(stuck, undo, refuse);
    await expectStop(stuck, undo);
  });
});

it('tells the coordinator what differs, as an error that is no failure', async () => {
  await interrupt(call('/charge?key=secret'));
  const query = '?gid=g&trans_type=workflow&branch_id=00&op=w';
  const { status, body } = await deploy(reserve).serveCallback(query, new Uint8Array());
  expect([status, (JSON.parse(body) as { message: string }).message]).toEqual([
    500,
    `nondeterminism in workflow g: branch 01 is on record as POST ${service.url}/charge, but is now POST ${service.url}/reserve`,
  ]);
});

describe('goes on', () => {
  it.each<[string, Step[], Step[]]>([
    [
      'another payload or query',
      [call('/pay?at=1', { payload: 1 })],
      [call('/pay?at=2', { payload: 2 })],
    ],
    ['an edited function', [doCharge], [(run) => run.newBranch().do(() => effect('fixed'))]],
    ['a named call at another URL', [call('/v1', {}, 'pay')], [call('/v2', {}, 'pay')]],
    ['a call that has got a name', [charge], [call('/charge', {}, 'charge')]],
    [
      'a moved call that is named after its old URL',
      [charge],
      [(run) => call('/v2', {}, `POST ${service.url}/charge`)(run)],
    ],
  ])('after %s', async (_, before, after) => {
    await interrupt(...before);
    await deploy(...after, ship).execute('w', 'g');
    expect(effects).toEqual(['/ship']);
  });

  it('in a loop of equal steps', async () => {
    await interrupt(pay(1), pay(1), doCharge);
    await deploy(pay(1), pay(1), doCharge, pay(1), doCharge).execute('w', 'g');
    expect(effects).toEqual(['/pay1', 'charge']);
  });

  it('from rows that do not say what their steps were, but not past them', async () => {
    await interrupt(reserve, charge);
    rows = rows.filter(({ op }) => op !== 'business');
    await expectStop(reserve);
    await deploy(reserve, charge, ship).execute('w', 'g');
    expect(effects).toEqual(['/ship']);
  });

  it('with a rollback, and does not repeat the step that the function had given up', async () => {
    let undoes = 0;
    const flaky: Step = async (run) =>
      void run.newBranch().onRollback(async () => {
        if (++undoes === 1) throw new Error('down');
      });
    const steps = [flaky, undo, (run: WorkflowRun) => charge(run).catch(() => refuse(run))];
    isDown = true;
    await interrupt(...steps);
    isDown = false;
    await expect(deploy(...steps).execute('w', 'g')).rejects.toBeInstanceOf(FailureError);
    expect([effects, undoes]).toEqual([[], 2]);
  });

  it('with a rollback after steps that ran side by side', async () => {
    const both =
      (isTogether: boolean): Step =>
      async (run) => {
        const [first, ...others] = [1, 2, 3, 4].map(() => run.newBranch());
        const chain = async () => {
          for (const branch of others) await branch.call({ url: `${service.url}/charge` });
        };
        if (!isTogether) await chain();
        const refused = first!.call({ url: `${service.url}/refuse` });
        await (isTogether ? Promise.all([refused, chain()]) : refused.catch(() => 0));
      };
    await interrupt(both(false));
    await expect(deploy(both(true)).execute('w', 'g')).rejects.toBeInstanceOf(FailureError);
    expect(effects).toEqual([]);
  });
});

it('has one live run of a gid in an engine, also where the coordinator has no leases', async () => {
  let finish = () => {};
  const reached = new Promise<void>((entered) => {
    service.respond = () => {
      entered();
      return new Promise((resolve) => {
        finish = () => resolve(SUCCESS);
      });
    };
  });
  const workflows = deploy(charge);
  const runs = [workflows.execute('w', 'g'), workflows.execute('w', 'g')];
  await reached;
  const query = '?gid=g&trans_type=workflow&branch_id=00&op=w';
  expect((await workflows.serveCallback(query, new Uint8Array())).status).toBe(425);
  const given = workflows.execute('w', 'g', undefined, { signal: AbortSignal.abort() });
  await expect(given).rejects.toMatchObject({ code: 'CANCELLED' });
  finish();
  await Promise.all(runs);
  expect(service.received).toHaveLength(1);
});

describe('a branch that is refused on a retry', () => {
  const doubtful =
    (step: () => Promise<string>): Step =>
    (run) =>
      run
        .newBranch({ name: 'pay' })
        .onCommit(async () => void effects.push('commit'))
        .onRollback(async () => void effects.push('undo'))
        .do(step)
        .catch((error: unknown) => {
          if (!(error instanceof FailureError)) throw error;
        });
  const lost = doubtful(() => Promise.reject(new Error('lost')));
  const refused = doubtful(() => Promise.reject(new FailureError('no')));

  it('is rolled back once and never committed, although the workflow succeeds', async () => {
    await interrupt(lost);
    await interrupt(refused);
    await deploy(refused).execute('w', 'g');
    await deploy(refused).execute('w', 'g');
    expect(effects).toEqual(['undo']);
  });

  it('is like any other if the refusal was not recorded, and the next retry succeeds', async () => {
    await interrupt(lost);
    await interrupt(refused);
    expect(rows.pop()).toMatchObject({ op: 'action', status: 'failed' });
    const paid = doubtful(() => effect('pay'));
    await expect(deploy(paid, refuse).execute('w', 'g')).rejects.toThrow(FailureError);
    await expect(deploy(paid).execute('w', 'g')).rejects.toThrow('the rollback has begun');
    expect(effects).toEqual(['pay', 'undo']);
  });
});
