// A step is recorded and due, but its worker has shut down before the first attempt.

import { describe, expect, it, vi } from 'vitest';
import type { Flow } from '../../../../src/client/index.ts';
import { bank, named, PAYOUT, PIVOT } from './payouts.ts';
import { S, undoable } from './world.ts';

type Pay = (flow: Flow, options: object, code: () => void) => Promise<unknown>;

const call =
  (request: Parameters<Flow['call']>[1]): Pay =>
  (flow, options) =>
    flow.call('payout', { ...request, ...options });
const step =
  (kind: object): Pay =>
  (flow, options, code) =>
    flow.step('payout', code, { ...kind, ...options });

const STEPS: Record<string, Pay> = {
  'a pivot with a key': call(PIVOT),
  'a pivot without a key': call({ url: `${S}/payout`, pivot: true, refusedBy: [402] }),
  'a pivot in code with a key': step({ pivot: true, idempotency: 'key' }),
  'a pivot in code with a barrier': step({ pivot: true, barrier: true }),
  'a call with a key': call({ ...PAYOUT, compensate: { url: `${S}/refund` } }),
};

async function handedOver(run: (flow: Flow) => Promise<unknown>) {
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

describe.each(Object.entries(STEPS))('%s', (_, pay) => {
  const cases = (['client', 'worker'] as const).flatMap((owner) =>
    (['cancel', 'tryCancel'] as const).flatMap((method) =>
      [{}, { retry: { maxAttempts: 1 } }].map((options) => [method, owner, options] as const),
    ),
  );

  it.each(cases)('RU7: is never sent after %s by a %s, with %j', async (method, owner, options) => {
    const code = vi.fn<() => void>();
    const { at, handles } = await handedOver(async (flow) => {
      await flow.call('debit', undoable('debit'));
      await pay(flow, options, code);
    });
    const handle = handles[owner];
    expect((await at.cluster.run(handle.status())).pending).toContainEqual(
      expect.objectContaining({ kind: 'step', name: 'payout' }),
    );

    expect(await at.cluster.run(handle[method]())).toEqual({ state: 'accepted' });
    expect(await at.failure(handle)).toMatchObject({ kind: 'cancelled', outcome: 'none' });
    expect(at.calls()).toEqual(['action debit', 'compensate debit']);
    expect([code.mock.calls, at.errors]).toEqual([[], []]);
  });

  it('is sent once if the cancellation comes too late', async () => {
    const code = vi.fn<() => void>();
    const { at, handles } = await handedOver(async (flow) => {
      await flow.call('earlier', { ...PIVOT, url: `${S}/debit` });
      await pay(flow, {}, code);
    });

    expect(await at.cluster.run(handles.worker.tryCancel())).toEqual({ state: 'too_late' });
    await at.cluster.run(handles.worker.result());
    expect([at.count('/payout') + code.mock.calls.length, at.errors]).toEqual([1, []]);
  });
});
