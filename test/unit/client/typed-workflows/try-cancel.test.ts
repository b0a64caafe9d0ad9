// The all-or-nothing cancellation.

import { describe, expect, it } from 'vitest';
import { FailureError, type StrictFlow } from '../../../../src/client/index.ts';
import { bank, named, PIVOT } from './payouts.ts';
import { S, undoable } from './world.ts';

const pay = named('pay', (flow) => flow.call('payout', PIVOT));
const middle = named('middle', (flow) => flow.executeChild('pay', pay, null));

describe.each([
  ['its own pivot', (flow: StrictFlow) => flow.call('payout', PIVOT)],
  ["a grandchild's pivot", (flow: StrictFlow) => flow.executeChild('middle', middle, null)],
])('with %s', (_whose, payOut) => {
  const checkout = named('w', async (flow) => {
    await flow.call('debit', undoable('debit'));
    await flow.sleep('review', '1m');
    try {
      await payOut(flow);
    } catch {
      await flow.call('fallback', { ...PIVOT, url: `${S}/fallback` });
    }
    await flow.sleep('settlement', '1d');
    await flow.call('book', undoable('book'));
  });

  async function started() {
    const at = await bank();
    const handle = await at.start(checkout, middle, pay);
    const tryCancel = async (reason = 'asked') =>
      (await at.cluster.run(handle.tryCancel(reason))).state;
    const counts = () => ['/undo-debit', '/fallback', '/book'].map(at.count);
    return { at, handle, tryCancel, counts };
  }

  it('rolls back before the pivot', async () => {
    const { at, handle, tryCancel, counts } = await started();
    expect(await tryCancel()).toBe('accepted');
    expect(await at.failure(handle)).toMatchObject({ kind: 'cancelled', outcome: 'none' });
    expect([at.count('/payout'), counts(), await tryCancel()]).toEqual([0, [1, 0, 0], 'accepted']);
  });

  it('PV6: runs on once the pivot in doubt has paid', async () => {
    const { at, handle, tryCancel, counts } = await started();
    await at.cluster.skip('2m');
    expect(await tryCancel()).toBe('pending');
    expect(await at.cluster.run(handle.status())).toMatchObject({
      status: 'running',
      cancellation: 'pending',
    });
    at.respond(200);
    await at.cluster.skip('1h');
    expect(await tryCancel()).toBe('too_late');
    await at.cluster.skip('1d');
    await at.cluster.run(handle.result());
    expect([counts(), await tryCancel()]).toEqual([[0, 0, 1], 'too_late']);
  });

  it('PV7: rolls back once it is refused, and takes no fallback', async () => {
    const { at, handle, tryCancel, counts } = await started();
    await at.cluster.skip('2m');
    expect([await tryCancel(), await tryCancel('again')]).toEqual(['pending', 'pending']);
    at.respond(402);
    expect(await at.failure(handle)).toMatchObject({
      kind: 'cancelled',
      reason: 'asked',
      outcome: 'none',
    });
    expect(counts()).toEqual([1, 0, 0]);
  });

  it('an abort at once still stops it', async () => {
    const { at, handle, tryCancel, counts } = await started();
    await at.cluster.skip('2m');
    await tryCancel();
    await at.operator.abortNow();
    at.respond(200);
    expect(await at.failure(handle)).toMatchObject({ outcome: 'unknown' });
    expect([counts(), await tryCancel()]).toEqual([[0, 0, 0], 'too_late']);
  });
});

it('rolls back a workflow that would return after the refusal', async () => {
  const at = await bank();
  const handle = await at.start(
    named('w', async (flow) => {
      await flow.call('debit', undoable('debit'));
      return flow.call('payout', PIVOT).catch((error: unknown) => error instanceof FailureError);
    }),
  );
  await at.cluster.run(handle.tryCancel());
  at.respond(402);
  expect(await at.failure(handle)).toMatchObject({ kind: 'cancelled', outcome: 'none' });
});

it('does not wait for a pivot of its own that was never sent', async () => {
  const at = await bank();
  await at.operator.pause();
  const handle = await at.start(pay);
  expect(await at.cluster.run(handle.tryCancel())).toEqual({ state: 'accepted' });
  await at.operator.resume();
  await at.failure(handle);
  expect(at.count('/payout')).toBe(0);
});

it('names the parent of a child', async () => {
  const at = await bank();
  await at.start(middle, pay);
  const child = at.cluster.client.workflow(pay, 'g~pay');
  await expect(at.cluster.run(child.tryCancel())).rejects.toThrow('cancel its parent g');
});
