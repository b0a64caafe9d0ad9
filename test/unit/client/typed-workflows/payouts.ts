// A world with a wallet, and a bank whose payouts cannot be undone.

import { createWorkflow, type StrictFlow, typed } from '../../../../src/client/index.ts';
import { WITH_KEY } from '../../../support/outcomes.ts';
import { operatorOf } from './operator.ts';
import { S, undoable, world } from './world.ts';

export const PAYOUT = { url: `${S}/payout`, ...WITH_KEY, refusedBy: [402] } as const;
export const PIVOT = { ...PAYOUT, pivot: true } as const;

export async function withdraw(
  flow: StrictFlow,
  payout: Parameters<StrictFlow['call']>[1] = PIVOT,
) {
  await flow.call('debit', undoable('debit'));
  await flow.call('payout', payout);
}

export function named<Result>(
  name: string,
  run: (flow: StrictFlow, input: unknown) => Promise<Result>,
) {
  return createWorkflow({ name, input: typed<unknown>(), run });
}

/** The bank's gateway responds with 504 until a test says otherwise. */
export async function bank(settings?: Parameters<typeof world>[0]) {
  const at = await world(settings);
  const respond = (status: number, path = '/payout', receipt?: string) =>
    at.answers.set(path, () =>
      Response.json({}, { status, headers: receipt ? { 'assent-barrier': receipt } : {} }),
    );
  respond(504);
  const to = (path: string) => at.cluster.calls.filter(({ url }) => url.split('?')[0] === S + path);
  const start = async (root: ReturnType<typeof named>, ...children: ReturnType<typeof named>[]) => {
    await at.cluster.run(at.deploy(root, ...children).start(root, null, { gid: 'g' }));
    await at.cluster.skip('20s');
    return at.cluster.client.workflow(root, 'g');
  };
  return {
    ...at,
    operator: operatorOf(at),
    respond,
    start,
    to,
    count: (path: string) => to(path).length,
  };
}
