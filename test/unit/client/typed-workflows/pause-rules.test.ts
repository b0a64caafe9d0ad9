// Payouts that a pause rule must not miss.

import { expect, it } from 'vitest';
import { bank, named, PIVOT } from './payouts.ts';
import { undoable } from './world.ts';

const payer = named('payer', (flow) => flow.call('payout', PIVOT));

it('PU2: a rule for a child holds the descendants of that child', async () => {
  const at = await bank();
  at.respond(200);
  const seller = named('seller', (flow) => flow.executeChild('p', payer, null));
  const batch = named('batch', (flow) => flow.executeChild('s', seller, null));
  await at.operator.pauseRule('name:seller');
  await at.start(batch, seller, payer);
  expect(at.count('/payout')).toBe(0);
  await at.operator.resumeRule('name:seller');
  expect([(await at.cluster.ended('g')).status, at.count('/payout')]).toEqual(['succeed', 1]);
});

it.each(['label:region=eu', 'label:seller=42'])(
  'PU2: %s matches one of two labels',
  async (rule) => {
    const at = await bank();
    at.respond(200);
    await at.operator.pauseRule(rule);
    const labels = { region: 'eu', seller: '42' };
    await at.cluster.run(at.deploy(payer).start(payer, null, { gid: 'g', labels }));
    await at.cluster.skip('1m');
    expect(at.count('/payout')).toBe(0);
    await at.operator.resumeRule(rule);
    expect([(await at.cluster.ended('g')).status, at.count('/payout')]).toEqual(['succeed', 1]);
  },
);

it('PU2: a new pause holds a resumed step that no worker has taken yet', async () => {
  const at = await bank();
  const debit = named('debit', (flow) => flow.call('debit', undoable('debit')));
  await at.operator.pauseRule('gid:g');
  await at.start(debit);
  at.crash();
  await at.operator.resumeRule('gid:g');
  await at.cluster.skip('1m');
  await at.operator.pauseRule('gid:g');
  at.deploy(debit);
  await at.cluster.skip('1h');
  expect(at.count('/debit')).toBe(0);
  await at.operator.resumeRule('gid:g');
  expect([(await at.cluster.ended('g')).status, at.count('/debit')]).toEqual(['succeed', 1]);
});
