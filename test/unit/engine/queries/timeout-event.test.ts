// What `txn explain` says about the timeout of a typed workflow.

import { expect, it } from 'vitest';
import { createWorkflow, typed } from '../../../../src/client/index.ts';
import { timeoutEvent } from '../../../../src/engine/queries/timeout-event.ts';
import { bank, named, PIVOT } from '../../client/typed-workflows/payouts.ts';

const REVIEW = { unsent: '2h', 'in doubt': '1s', paid: '1s' } as const;

it.each([
  ['cancel', 'unsent', 'g', /^its timeout rolls it back$/],
  ['cancel', 'in doubt', 'g', /skips the remaining steps even if its pivot succeeds/],
  ['cancel', 'paid', 'g', /skips the remaining steps after its pivot/],
  ['tryCancel', 'unsent', 'g', /^its timeout rolls it back$/],
  ['tryCancel', 'unsent', 'g~c', /unless a related workflow has begun a pivot/],
  ['tryCancel', 'in doubt', 'g', /rolls it back if its pivot is refused, and otherwise ends it/],
  ['tryCancel', 'paid', 'g', /ends it at its next stopping point/],
] as const)('with %s and a pivot that is %s, for %s', async (onTimeout, stand, gid, expected) => {
  const at = await bank();
  if (stand === 'paid') at.respond(200);
  const timed = createWorkflow({
    name: 'timed',
    input: typed<unknown>(),
    timeout: '1h',
    onTimeout,
    async run(flow) {
      await flow.sleep('review', REVIEW[stand]);
      await flow.call('payout', PIVOT);
      await flow.sleep('settlement', '1d');
    },
  });
  const parent = named('w', (flow) => flow.executeChild('c', timed, null));
  await (gid === 'g' ? at.start(timed) : at.start(parent, timed));
  expect(timeoutEvent(await at.operator.read(gid)) ?? 'nothing').toMatch(expected);
});
