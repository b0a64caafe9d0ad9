// An older leader would ignore pivots and closed signals, so they wait for cluster version 14.

import { expect, it, onTestFinished, vi } from 'vitest';
import { defineWorkflow, repeatable, typed } from '../../../../src/client/index.ts';
import { Admin } from '../../../../src/engine/operations/index.ts';
import { bank, named, withdraw } from './payouts.ts';
import { S } from './world.ts';

const REFUSAL = 'needs cluster version 14';

async function notFinalized() {
  const at = await bank();
  const version = vi.spyOn(Admin.prototype, 'clusterVersion', 'get').mockReturnValue(13);
  onTestFinished(() => version.mockRestore());
  return at;
}

it('refuses a saga with a pivot among other steps', async () => {
  const at = await notFinalized();
  const saga = at.cluster.client
    .saga({ gid: 'g' })
    .add({ action: `${S}/debit`, compensate: `${S}/undo-debit` })
    .add({ action: `${S}/payout`, compensate: '', pivot: true });
  await expect(at.cluster.run(saga.submit())).rejects.toThrow(REFUSAL);
  expect(at.calls()).toEqual([]);
});

it('stops a workflow before its pivot', async () => {
  const at = await notFinalized();
  await at.start(named('w', (flow) => withdraw(flow)));
  await at.cluster.skip('1m');
  expect(at.errors.join()).toContain(REFUSAL);
  expect(at.count('/payout')).toBe(0);
});

it('refuses to close a signal', async () => {
  const at = await notFinalized();
  const workflow = defineWorkflow({
    name: 'w',
    signals: { item: repeatable(typed<number>()) },
    run: (flow) => flow.closeSignal('item'),
  });
  await expect(at.cluster.run(at.deploy(workflow).start(workflow, undefined))).rejects.toThrow(
    REFUSAL,
  );
});
