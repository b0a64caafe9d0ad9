// Mistakes that pass every test without a crash. Each is harmless, or a clear error.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  type Branch,
  branchHandler,
  createRouter,
  createWorkflow,
  defineWorkflow,
  FailureError,
  type StrictFlow,
} from '../../../../src/client/index.ts';
import { undoable, type World, world } from './world.ts';

const safe = <Result>(run: (flow: StrictFlow) => Promise<Result>) =>
  createWorkflow({ name: 'w', run });
const start = (at: World, workflow: ReturnType<typeof safe>) =>
  at.cluster.run(at.deploy(workflow).start(workflow, undefined, { gid: 'g' }));
const provider = { url: 'https://pay.example' };

function warnings() {
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => spy.mockRestore());
  return () => spy.mock.calls.map(([message]) => String(message));
}

describe('a step that assigns an outer variable', () => {
  const run = async (flow: Pick<StrictFlow, 'step'>) => {
    let cents = 0;
    await flow.step('quote', () => (cents = 100), { readOnly: true });
    return cents;
  };

  it('is an error in the definition, and a warning under the old entry point', () => {
    const seen = warnings();
    expect(() => safe(run)).toThrow('workflow w: a step assigns the outer variable cents');
    defineWorkflow({ name: 'w', run: run as never });
    expect(seen()).toEqual([expect.stringContaining('outer variable cents')]);
  });

  it('is a warning if the object may outlive the replay', () => {
    const [seen, wallets] = [warnings(), { ann: { cents: 100 } }];
    safe(async (flow) => {
      const wallet = wallets.ann;
      await flow.step('debit', () => (wallet.cents -= 5), {
        compensate: () => (wallet.cents += 5),
      });
    });
    expect(seen()).toEqual([expect.stringContaining('outer variable wallet')]);
  });

  it('is a warning in a helper function', async () => {
    const [seen, at] = [warnings(), await world()];
    await start(
      at,
      safe((flow) => run(flow)),
    );
    await at.cluster.ended('g');
    expect(seen()).toEqual([expect.stringContaining('step quote: a step assigns the outer')]);
  });
});

describe('a step at a provider that ignores its key', () => {
  it.each([
    ['an error', false, 1],
    ['a crash', false, 1],
    ['an error', true, 2],
  ])('after %s, with idempotent: %s, is sent %i times', async (cause, idempotent, expected) => {
    const at = await world();
    const payments: unknown[] = [];
    warnings();
    const pay = async () => {
      if (payments.push(Math.random()) > 1) return;
      // The deploy below takes the program down meanwhile.
      if (cause === 'a crash') await at.cluster.sleep('5m');
      throw new Error('the response is lost');
    };
    const workflow = safe((flow) => flow.step('pay', pay, { provider, pivot: true, idempotent }));
    await start(at, workflow);
    await at.cluster.skip(100);
    at.deploy(workflow);
    await at.cluster.skip('10m');
    expect(payments).toHaveLength(expected);
    const { status } = await at.cluster.run(at.deploy(workflow).handle(workflow, 'g').status());
    expect(status === 'succeed').toBe(idempotent);
  });
});

describe('an action without a barrier', () => {
  it("in a step warns, and its compensation's barrier is told to expect a record", async () => {
    const [seen, at] = [warnings(), await world()];
    const expected: unknown[] = [];
    const compensate = (branch: Branch) => expected.push(...branch.hints.ids);
    const workflow = safe(async (flow) => {
      await flow.step('debit', () => 'no barrier', { compensate });
      await flow.step('conditional', (branch) => branch.gid, { compensate });
      throw new FailureError('no');
    });
    await start(at, workflow);
    await at.cluster.ended('g');
    expect(expected).toEqual(['01']);
    expect(seen()).toEqual([expect.stringContaining('step debit: its code uses neither')]);
  });

  it('in a handler does too', async () => {
    const seen = warnings();
    const routes = {
      '/debit': branchHandler((_, payload) => payload),
      '/read': branchHandler(() => 1, { idempotent: true }),
      '/conditional': branchHandler((branch) => branch.gid),
      '/refuse': branchHandler(() => Promise.reject(new FailureError('no')), { idempotent: true }),
    };
    const { fetch } = createRouter(routes, { signature: false });
    expect(seen()).toEqual([expect.stringContaining('the handler of /debit does not use')]);
    const receipts = Object.keys(routes).map(async (path) => {
      const url = `http://service${path}?gid=g&trans_type=saga&branch_id=01&op=action`;
      return (await fetch(new Request(url))).headers.get('assent-barrier');
    });
    expect(await Promise.all(receipts)).toEqual(['01', '01', 'none', 'none']);
  });
});

describe('a wrapped refusal', () => {
  const refuse = (flow: StrictFlow) =>
    flow.step('check', () => Promise.reject(new FailureError('no stock')), { readOnly: true });

  it('rolls the workflow back', async () => {
    const at = await world();
    const workflow = safe(async (flow) => {
      await flow.call('debit', undoable('debit'));
      await refuse(flow).catch((cause: unknown) => {
        throw new Error('checkout failed', { cause: new TypeError('wrapped twice', { cause }) });
      });
    });
    expect(await at.failure(await start(at, workflow))).toMatchObject({ outcome: 'none' });
    expect(at.calls()).toEqual(['action debit', 'compensate debit']);
  });

  it('does not refuse a step, which may have done more, and the error says so', async () => {
    const at = await world();
    const wrapped = () => Promise.reject(new Error('x', { cause: new FailureError('no') }));
    const handle = await start(
      at,
      safe((flow) => flow.step('a', wrapped, { readOnly: true })),
    );
    await at.cluster.skip('1m');
    expect(JSON.stringify(await at.cluster.run(handle.status()))).toContain('not as a cause');
  });
});
