// A signal that a wait takes after it has lost a race is reported. One that the function reads is not.

import { describe, expect, it } from 'vitest';
import {
  createWorkflow,
  FailureError,
  repeatable,
  type StrictFlow,
  typed,
  WorkflowFailedError,
} from '../../../../src/client/index.ts';
import { world } from './world.ts';

type Program = (flow: StrictFlow, wait: () => Promise<unknown>) => Promise<unknown>;

const timer = (flow: StrictFlow, name = 'timer') => flow.sleep(name, '1m');
const last = (flow: StrictFlow) => flow.sleep('last', '1h');

const LOST: Record<string, Program> = {
  'a race': (flow, wait) => Promise.race([wait(), timer(flow)]),
  'Promise.any': (flow, wait) => Promise.any([wait(), timer(flow)]),
  'a race with a then': (flow, wait) =>
    Promise.race([wait().then((data) => ({ data })), timer(flow)]),
  'a race with a helper': (flow, wait) =>
    Promise.race([(async () => ({ data: await wait() }))(), timer(flow)]),
  'a race by hand': (flow, wait) =>
    new Promise((resolve) => {
      void wait().then(resolve);
      void timer(flow).then(resolve);
    }),
  'two races': async (flow, wait) => {
    const waiting = wait();
    await Promise.race([waiting, timer(flow)]);
    await Promise.race([waiting, timer(flow, 'reminder')]);
  },
  'a race of two that have ended': async (flow, wait) => {
    const both = [timer(flow).then(() => 'late'), wait()];
    await flow.sleep('work', '20m');
    await Promise.race(both);
  },
  'a wait that nothing awaits': async (_, wait) => void wait(),
};

const READ: Record<string, Program> = {
  'an await': (_, wait) => wait(),
  'a race that it wins': (flow, wait) => Promise.race([wait(), flow.sleep('long', '1h')]),
  'Promise.all': (flow, wait) => Promise.all([wait(), flow.sleep('long', '1h')]),
  'a listener': async (_, wait) => void wait().then(() => undefined),
  'a listener beside the main line': (flow, wait) =>
    Promise.all([
      (async () => {
        await wait();
      })(),
      timer(flow).then(() => flow.sleep('long', '1h')),
    ]),
  'a second race': async (flow, wait) => {
    const waiting = wait();
    await Promise.race([waiting, timer(flow)]);
    await Promise.race([waiting, flow.sleep('long', '1h')]);
  },
  'a later await': async (flow, wait) => {
    const waiting = wait();
    await Promise.race([waiting, timer(flow)]);
    await flow.sleep('long', '1h');
    await waiting;
  },
  'a later await of a helper': async (flow, wait) => {
    const waiting = (async () => await wait())();
    await Promise.race([waiting, timer(flow)]);
    await flow.sleep('long', '1h');
    await waiting;
  },
};

describe.each([
  ['a signal', typed<unknown>()],
  ['a repeatable signal', repeatable(typed<unknown>())],
])('%s', (_kind, schema) => {
  async function untakenAfter(program: Program, continues = false) {
    const at = await world();
    const workflow = createWorkflow({
      name: 'w',
      input: typed<boolean>(),
      signals: { deposit: schema },
      async run(flow, isFirst): Promise<unknown> {
        if (!isFirst) return undefined;
        await program(flow, () => flow.waitFor('deposit'));
        await last(flow);
        return continues ? flow.continueAsNew(false) : undefined;
      },
    });
    const handle = await at.cluster.run(at.deploy(workflow).start(workflow, true, { gid: 'g' }));
    await at.cluster.skip('10m');
    await at.cluster.run(handle.signal('deposit', { cents: 5 }));
    await at.cluster.run(handle.result());
    return (await at.cluster.run(handle.status())).untakenSignals;
  }

  it.each(Object.entries(LOST))('is reported after %s', async (_, program) => {
    expect(await untakenAfter(program)).toEqual([{ name: 'deposit', count: 1, rejected: 0 }]);
  });

  it.each(Object.entries(READ))('is not reported after %s', async (_, program) => {
    expect(await untakenAfter(program)).toBeUndefined();
  });

  it.each([
    ['fails', 'fail', 1],
    ['is cancelled', 'cancel', 1],
    ['is cancelled after it has read the signal', 'read', undefined],
  ] as const)('with a workflow that %s', async (_, how, count) => {
    const at = await world();
    const workflow = createWorkflow({
      name: 'w',
      signals: { deposit: schema },
      async run(flow): Promise<void> {
        const waiting = flow.waitFor('deposit');
        await Promise.race([waiting, timer(flow)]);
        await flow.sleep('long', '1h');
        if (how === 'fail') throw new FailureError('too late');
        if (how === 'read') await waiting;
        await flow.sleep('last', '1d');
      },
    });
    const started = at.deploy(workflow).start(workflow, undefined, { gid: 'g' });
    const handle = await at.cluster.run(started);
    await at.cluster.skip('10m');
    await at.cluster.run(handle.signal('deposit', { cents: 5 }));
    await at.cluster.skip('2h');
    if (how !== 'fail') await at.cluster.run(handle.cancel());
    await expect(at.cluster.run(handle.result())).rejects.toThrow(WorkflowFailedError);
    expect((await at.cluster.run(handle.status())).untakenSignals?.[0]?.count).toBe(count);
  });

  it('stays reported after continueAsNew', async () => {
    const untaken = await untakenAfter(LOST['a race']!, true);
    expect(untaken).toEqual([{ name: 'deposit', count: 1, rejected: 0 }]);
  });
});

it('a queued signal that the next run takes is not reported', async () => {
  const at = await world();
  const workflow = createWorkflow({
    name: 'w',
    input: typed<boolean>(),
    signals: { deposit: repeatable(typed<unknown>()) },
    run: (flow, isFirst): Promise<unknown> =>
      isFirst ? last(flow).then(() => flow.continueAsNew(false)) : flow.waitFor('deposit'),
  });
  const handle = await at.cluster.run(at.deploy(workflow).start(workflow, true));
  await at.cluster.run(handle.signal('deposit', 5));
  expect(await at.cluster.run(handle.result())).toBe(5);
  expect((await at.cluster.run(handle.status())).untakenSignals).toBeUndefined();
});
