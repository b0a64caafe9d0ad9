// A step is recorded and due, but its worker has shut down before the first attempt.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createWorkflow, type StrictFlow, typed } from '../../../../src/client/index.ts';
import { WorkflowWire } from '../../../../src/client/typed-workflows/wire.ts';
import { ANY_2XX } from '../../../support/outcomes.ts';
import { bank, named, PAYOUT, PIVOT } from './payouts.ts';
import { S, undoable } from './world.ts';

type Pay = (flow: StrictFlow, options: object, code: () => void) => Promise<unknown>;

const call =
  (request: Parameters<StrictFlow['call']>[1]): Pay =>
  (flow, options) =>
    flow.call('payout', { ...request, ...options });
const step =
  (kind: object): Pay =>
  (flow, options, code) =>
    flow.step('payout', code, { ...kind, ...options });

const KEYED_CALL = { ...PAYOUT, compensate: { url: `${S}/refund`, outcome: ANY_2XX } };
const STEPS: Record<string, Pay> = {
  'a pivot with a key': call(PIVOT),
  'a pivot without a key': call({ url: `${S}/payout`, pivot: true, refusedBy: [402] }),
  'a pivot in code with a key': step({ pivot: true, idempotency: 'key' }),
  'a pivot in code with a barrier': step({ pivot: true, barrier: true }),
  'a call with a key': call(KEYED_CALL),
};

/** The same workflow, for the sender of a signal. */
const NOTED = createWorkflow({
  name: 'w',
  input: typed<unknown>(),
  signals: { note: typed<null>() },
  run: () => Promise.resolve(),
});

async function handedOver(run: (flow: StrictFlow) => Promise<unknown>) {
  const at = await bank();
  at.respond(200);
  const workflow = named('w', async (flow) => {
    await run(flow);
  });
  const first = at.deploy(workflow);
  const closed: Promise<void>[] = [];
  at.answers.set('/debit', () => {
    closed.push(first.close());
    return Response.json({});
  });
  await at.cluster.run(first.start(workflow, null, { gid: 'g' }));
  await at.cluster.skip('100ms');
  await at.cluster.run(Promise.all(closed));
  const handles = {
    client: at.cluster.client.workflow(workflow, 'g'),
    worker: at.deploy(workflow).handle(workflow, 'g'),
  };
  return { at, handles };
}

const OPTIONS = [{}, { retry: { maxAttempts: 1 } }];

describe.each(Object.entries(STEPS))('%s', (_, pay) => {
  const cases = (['client', 'worker'] as const).flatMap((owner) =>
    (['cancel', 'tryCancel'] as const).flatMap((method) =>
      [1, 2].flatMap((count) => OPTIONS.map((options) => [count, method, owner, options] as const)),
    ),
  );

  it.each(cases)(
    'RU7: is never sent after %i of %s at once by a %s, with %j',
    async (count, method, owner, options) => {
      const code = vi.fn<() => void>();
      const { at, handles } = await handedOver(async (flow) => {
        await flow.call('debit', undoable('debit'));
        await pay(flow, options, code);
      });
      const handle = handles[owner];
      expect((await at.cluster.run(handle.status())).pending).toContainEqual(
        expect.objectContaining({ kind: 'step', name: 'payout' }),
      );

      const requests = Array.from({ length: count }, () => handle[method]());
      for (const response of await at.cluster.run(Promise.all(requests)))
        expect(response).toEqual({ state: 'accepted' });
      expect(await at.failure(handle)).toMatchObject({ kind: 'cancelled', outcome: 'none' });
      expect(at.calls()).toEqual(['action debit', 'compensate debit']);
      expect([code.mock.calls, at.errors]).toEqual([[], []]);
    },
  );

  it('RU7: is never sent if a signal arrives during the replay', async () => {
    const code = vi.fn<() => void>();
    let duringReplay = (): Promise<unknown> => Promise.resolve();
    const { at, handles } = await handedOver(async (flow) => {
      await duringReplay();
      await flow.call('debit', undoable('debit'));
      await pay(flow, {}, code);
    });
    const signal = vi.fn(() => at.cluster.client.workflow(NOTED, 'g').signal('note', null));
    duringReplay = signal;

    expect(await at.cluster.run(handles.worker.tryCancel())).toEqual({ state: 'accepted' });
    expect(signal.mock.settledResults).toEqual([{ type: 'fulfilled', value: undefined }]);
    duringReplay = () => Promise.resolve();
    expect(await at.failure(handles.worker)).toMatchObject({ kind: 'cancelled', outcome: 'none' });
    expect([at.calls(), code.mock.calls]).toEqual([['action debit', 'compensate debit'], []]);
  });

  it('RU7: is never sent while a slow cancellation is on its way', async () => {
    const code = vi.fn<() => void>();
    const { at, handles } = await handedOver(async (flow) => {
      await flow.call('debit', undoable('debit'));
      await pay(flow, {}, code);
    });
    let deliver = (): void => undefined;
    const delivered = new Promise<void>((resolve) => (deliver = resolve));
    const cancel = vi.spyOn(WorkflowWire.prototype, 'cancel');
    onTestFinished(() => cancel.mockRestore());
    cancel.mockImplementationOnce(async function (this: WorkflowWire, ...request) {
      await delivered;
      return await this.cancel(...request);
    });

    const response = handles.worker.tryCancel();
    await at.cluster.skip('2s');
    expect(cancel).toHaveBeenCalledOnce();
    deliver();
    expect(await at.cluster.run(response)).toEqual({ state: 'accepted' });
    expect(await at.failure(handles.worker)).toMatchObject({ kind: 'cancelled', outcome: 'none' });
    expect([at.calls(), code.mock.calls]).toEqual([['action debit', 'compensate debit'], []]);
  });

  it.each(OPTIONS)('is sent once if the cancellations come too late, with %j', async (options) => {
    const code = vi.fn<() => void>();
    const { at, handles } = await handedOver(async (flow) => {
      await flow.call('earlier', { ...PIVOT, url: `${S}/debit` });
      await pay(flow, options, code);
    });

    for (let count = 0; count < 3; count++)
      expect(await at.cluster.run(handles.worker.tryCancel())).toEqual({ state: 'too_late' });
    await at.cluster.run(handles.worker.result());
    expect([at.count('/payout') + code.mock.calls.length, at.errors]).toEqual([1, []]);
  });
});

it('the replay records a commit that a deploy has added before the due step', async () => {
  let commits = false;
  const { at, handles } = await handedOver(async (flow) => {
    await flow.call('debit', undoable('debit'));
    if (commits) await flow.commit();
    await flow.call('payout', PIVOT);
  });
  commits = true;

  await at.cluster.run(handles.worker.cancel());
  expect(await at.failure(handles.worker)).toMatchObject({ committed: ['debit'] });
  expect([at.calls(), at.errors]).toEqual([['action debit'], []]);
});
