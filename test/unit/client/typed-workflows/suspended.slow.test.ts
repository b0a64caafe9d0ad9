// Functions that a worker keeps between wake-ups (worker/suspended.ts, and the node's resumption.ts).

import { assert, describe, expect, it } from 'vitest';
import {
  createWorkflow,
  repeatable,
  type StrictFlow,
  typed,
} from '../../../../src/client/index.ts';
import type { Execution } from '../../../../src/client/typed-workflows/replay/execution.ts';
import { SuspendedFunctions } from '../../../../src/client/typed-workflows/worker/suspended.ts';
import { WorkflowDraft } from '../../../../src/engine/execution/index.ts';
import type { Checkpoint, Transaction } from '../../../../src/engine/transaction/index.ts';
import {
  resumptionOf,
  rowsKnownBy,
} from '../../../../src/server/dtm/http/typed-workflows/resumption.ts';
import { MemoryCluster } from '../../../../src/testing/cluster.ts';
import { VirtualProcess } from '../../../../src/testing/virtual-process.ts';
import { operatorOf } from './operator.ts';
import { S, status, undoable, world } from './world.ts';

/** A workflow with a long journal, and workers that keep its function as those in production do. */
async function long(rest: (flow: StrictFlow) => Promise<unknown>, keepsFunctions = true) {
  const at = await world();
  const { cluster } = at;
  assert(cluster instanceof MemoryCluster);
  const starts: string[] = [];
  const errors: unknown[] = [];
  let serving = '';
  const workflow = createWorkflow({
    name: 'w',
    signals: { go: typed<number>(), item: repeatable(typed<number>()) },
    async run(flow: StrictFlow) {
      starts.push(serving);
      for (let step = 0; step < 20; step += 1) await flow.call(`s${step}`, undoable('early'));
      return rest(flow);
    },
  });
  const newWorker = () =>
    cluster.newClient({}, Object.assign(new VirtualProcess(cluster), { keepsFunctions })).worker({
      callback: 'http://program/assent',
      workflows: [workflow],
      verifyCallback: false,
      onError: (error) => void errors.push(error),
    });
  const workers = { a: newWorker(), b: newWorker() };
  let next: keyof typeof workers = 'a';
  cluster.serve('http://program', async ({ url }) => {
    serving = next;
    const { status: code, body } = await workers[next].serveCallback(url);
    return new Response(body, { status: code });
  });
  serving = 'a';
  await cluster.run(workers.a.start(workflow, undefined, { gid: 'g' }));
  await cluster.skip('100ms');
  return {
    ...at,
    starts,
    errors,
    operator: operatorOf(at),
    handle: cluster.client.workflow(workflow, 'g'),
    ownHandle: workers.a.handle(workflow, 'g'),
    callBack: (name: keyof typeof workers) => (next = name),
    payloads: (path: string) =>
      cluster.calls.filter(({ url }) => url.startsWith(`${S}/${path}`)).map(({ body }) => body),
  };
}

async function bookItems(flow: StrictFlow): Promise<number> {
  let sum = 0;
  for (let count = 0; count < 3; count += 1) {
    sum += (await flow.waitFor('item')) as number;
    await flow.call(`book-${count}`, undoable('book', sum));
    await flow.sleep(`nap-${count}`, '1s');
  }
  return sum;
}

async function sendItem(at: Awaited<ReturnType<typeof long>>, item: number, handle = at.handle) {
  await at.cluster.run(handle.signal('item', item, { id: `${item}` }));
  await at.cluster.skip('2s');
}

describe('KF1: a worker that keeps functions', () => {
  it("does not act on an operator's response that was replaced while it kept the function", async () => {
    const at = await long(async (flow) => {
      await flow.sleep('first', '1s');
      const go = flow.waitFor('go');
      const payout = await flow.call('payout', { ...undoable('payout'), result: typed<object>() });
      await go;
      await flow.call('book', undoable('book', payout));
    });
    at.answers.set('/payout', status(503));
    await at.cluster.skip('3s');
    await at.operator.resolve('payout', { outcome: 'succeeded', response: '{"id":"wrong"}' });
    await at.cluster.skip('1s');
    await at.operator.resolve('payout', { outcome: 'succeeded', response: '{"id":"right"}' });
    await at.cluster.run(at.handle.signal('go', 1));
    await at.cluster.run(at.handle.result());
    expect(at.payloads('book')).toEqual(['{"id":"right"}']);
  });

  it('goes on without a replay after a timer, a callback and its own signal', async () => {
    const at = await long(bookItems);
    await sendItem(at, 1);
    await sendItem(at, 10, at.ownHandle);
    await sendItem(at, 100);
    expect(await at.cluster.run(at.handle.result())).toBe(111);
    expect([at.starts, at.payloads('book')]).toEqual([['a'], ['1', '11', '111']]);
  });

  it('keeps the function through a signal that wakes nothing', async () => {
    const at = await long(bookItems);
    await at.cluster.run(at.ownHandle.signal('go', 1));
    await sendItem(at, 1);
    expect([at.starts, at.payloads('book')]).toEqual([['a'], ['1']]);
  });

  it('replays after another worker has run the workflow', async () => {
    const at = await long(bookItems);
    at.callBack('b');
    await sendItem(at, 1);
    at.callBack('a');
    await sendItem(at, 10);
    expect([at.starts, at.payloads('book')]).toEqual([
      ['a', 'b', 'a'],
      ['1', '11'],
    ]);
  });

  it('replays for a rollback, which compensates every step once', async () => {
    const at = await long(async (flow) => {
      await flow.step('code', () => 1, { compensate: () => void undone.push('code') });
      await flow.waitFor('go');
    });
    const undone: string[] = [];
    await at.cluster.run(at.handle.cancel());
    await at.failure(at.handle);
    expect([at.starts.length, undone, at.payloads('undo-early').length]).toEqual([2, ['code'], 20]);
  });

  it("still rejects a step in another step's code after a wake-up", async () => {
    const at = await long(async (flow) => {
      await flow.waitFor('go');
      await flow.step('outer', () => void flow.call('inner', undoable('inner')), {
        readOnly: true,
      });
    });
    await at.cluster.run(at.handle.signal('go', 1));
    await at.cluster.skip('100ms');
    expect([at.starts, at.payloads('inner')]).toEqual([['a'], []]);
    expect(String(at.errors[0])).toContain('the code of a step cannot take steps');
  });

  it('KF2: counts the time of a function from its last suspension', async () => {
    const at = await long(async (flow) => {
      await flow.sleep('first', '20s');
      await flow.sleep('second', '20s');
    });
    await at.cluster.skip('41s');
    expect(at.starts).toEqual(['a']);
  });

  it('KF2: forgets the function of a long sleeper', async () => {
    const at = await long((flow) => flow.sleep('long', '31s'));
    await at.cluster.skip('32s');
    expect(at.starts).toEqual(['a', 'a']);
  });

  it('replays at every wake-up in the test kit', async () => {
    const at = await long(bookItems, new VirtualProcess({} as never).keepsFunctions);
    await sendItem(at, 1);
    expect(at.starts).toHaveLength(3);
  });
});

it('KF2: the oldest functions make room, and none outlasts the worker', () => {
  const closed: string[] = [];
  const clock = { after: () => () => undefined } as never;
  const kept = new SuspendedFunctions(clock, { countMax: 2, bytesMax: 100, keptMsMax: 1 });
  const keep = (gid: string, bytes: number) => {
    const execution = { close: () => closed.push(gid) } as unknown as Execution;
    kept.keep(gid, { execution, token: '', bytes });
  };
  for (const gid of ['a', 'b', 'c']) keep(gid, 10);
  keep('too large', 101);
  expect(closed).toEqual(['a', 'too large']);
  keep('large', 95);
  expect(closed.slice(2)).toEqual(['b', 'c']);
  kept.close();
  keep('late', 1);
  expect(closed.slice(4)).toEqual(['large', 'late']);
});

describe('the token of a suspension', () => {
  type Change = (workflow: Transaction) => Transaction;
  const withState =
    (changes: (state: Transaction['state']) => object): Change =>
    ({ definition, state }) => ({ definition, state: { ...state, ...changes(state) } });
  const withRow = (row: number, changes: object) =>
    withState(({ branches }) => ({
      branches: branches.with(row, { ...branches[row]!, ...changes }),
    }));
  const leased: Change = (workflow) =>
    withRow(0, { attemptCount: workflow.state.branches[0]!.attemptCount + 1 })(workflow);
  const repaired = withState(({ updateTimeMs }) => ({ repairs: [{ seq: 1, atMs: updateTimeMs }] }));

  async function suspension() {
    const workflow = await (await long(bookItems)).operator.read();
    const { run, seq } = workflow.state.lease!;
    const events = [{ type: 'suspend', retries: [], force: false }] as const;
    const checkpoint: Checkpoint = { run, seq, known: 60, events };
    return { workflow, checkpoint, token: resumptionOf(workflow, checkpoint)!.token };
  }

  it('RK1: is not given to a retry that comes after a repair or another run', async () => {
    const { workflow, checkpoint } = await suspension();
    expect(resumptionOf(repaired(workflow), checkpoint)).toBeUndefined();
    expect(resumptionOf(workflow, { ...checkpoint, run: 'earlier' })).toBeUndefined();
    expect(resumptionOf(workflow, { ...checkpoint, seq: checkpoint.seq + 1 })).toBeUndefined();
  });

  it('RK1: is not given once a late signal has withdrawn a timeout that the function saw', async () => {
    const { workflow, checkpoint } = await suspension();
    const draft = new WorkflowDraft(workflow, { timeMs: workflow.state.updateTimeMs, term: 1 });
    draft.end(draft.find('item#1', 'wait'), 'failed');
    expect(resumptionOf(draft.transaction, checkpoint)).toBeDefined();
    draft.withdraw(draft.find('item#1', 'result'));
    expect(resumptionOf(draft.transaction, checkpoint)).toBeUndefined();
  });

  it('RK2: counts only for the next lease of an unchanged journal', async () => {
    const { workflow, token } = await suspension();
    expect(rowsKnownBy(token, leased(workflow))).toBe(60);
    const resultRow = workflow.definition.branches.findIndex(({ op }) => op === 'result');
    const changes: Record<string, Change> = {
      'another lease': leased,
      'a repair': repaired,
      'a cancellation': withState(() => ({ status: 'aborting' })),
      'a reused gid': withState(({ createTimeMs }) => ({ createTimeMs: createTimeMs + 1 })),
      'the next generation': withState(() => ({ lineage: { generation: 2 } })),
      'a pending cancellation': withState(() => ({ lineage: { pendingCancellation: 'why' } })),
      'a failing worker': withRow(0, { lastAttempts: [{ outcome: 'unknown' }] }),
      'another status of a result': withRow(resultRow, { status: 'failed' }),
      'a commit': withRow(2, { isCommitted: true }),
      'a restore that has lost a row': ({ definition, state }) => ({
        definition: { ...definition, branches: definition.branches.slice(0, -1) },
        state: { ...state, branches: state.branches.slice(0, -1) },
      }),
      'other bytes': ({ definition, state }) => {
        const payloads = definition.payloads.map((bytes) => (bytes as Uint8Array).toReversed());
        return { definition: { ...definition, payloads }, state };
      },
    };
    for (const [what, change] of Object.entries(changes))
      expect(rowsKnownBy(token, change(leased(workflow))), what).toBeUndefined();
    for (const forged of ['', 'x', '-1.-1.', token.replace('60', '61')])
      expect(rowsKnownBy(forged, leased(workflow))).toBeUndefined();
  });
});
