// Generates the ways in which a workflow with a pivot can be ended, and judges each by the calls that
// the services have got.

import assert from 'node:assert/strict';
import { expect } from 'vitest';
import {
  createWorkflow,
  type Flow,
  StepRefusedError,
  typed,
} from '../../../../src/client/index.ts';
import { WORKFLOW_PROBLEMS } from '../../../../src/server/admin/problems/workflows.ts';
import { MemoryCluster } from '../../../../src/testing/cluster.ts';
import { bank, PIVOT } from './payouts.ts';
import { S, undoable } from './world.ts';

const ENDERS = ['timeout', 'abort', 'cancel'] as const;
const FORMS = ['plain', 'all or nothing'] as const;
const STANDS = ['unsent', 'paid', 'in doubt, then paid', 'in doubt, then refused'] as const;

/** Who pays and who books, and the stands at which the workflow `member` is running. */
const FAMILIES = {
  'the root pays and books': [],
  'an earlier run pays': [],
  'a child pays and books': STANDS,
  'a grandchild pays': STANDS.filter((stand) => stand !== 'paid'),
  'the root pays, and a child books': ['paid'],
  'a child pays, and its sibling books': ['paid'],
} as const;

export interface Ending {
  readonly by: (typeof ENDERS)[number];
  readonly form: (typeof FORMS)[number];
  readonly stand: (typeof STANDS)[number];
  readonly family: keyof typeof FAMILIES;
  readonly target: 'root' | 'member';
}

export const ENDINGS: readonly Ending[] = Object.entries(FAMILIES).flatMap(([family, running]) =>
  STANDS.flatMap((stand) =>
    ENDERS.flatMap((by) =>
      FORMS.flatMap((form) =>
        (['root', 'member'] as const)
          .filter((target) => target === 'root' || running.some((one) => one === stand))
          .map((target) => ({ by, form, stand, family: family as Ending['family'], target })),
      ),
    ),
  ),
);

async function pay(flow: Flow) {
  await flow.sleep('review', '10m');
  try {
    await flow.call('payout', PIVOT);
  } catch (error) {
    if (!(error instanceof StepRefusedError)) throw error;
    await flow.call('fallback', { ...PIVOT, url: `${S}/fallback` });
  }
}

async function book(flow: Flow) {
  await flow.sleep('settlement', '3h');
  await flow.call('book', undoable('book'));
}

function workflowsOf({ by, form, stand, family, target }: Ending) {
  const timeout = {
    timeout: stand === 'unsent' ? '5m' : '20m',
    onTimeout: form === 'plain' ? 'cancel' : 'tryCancel',
  } as const;
  const define = (name: string, run: (flow: Flow, input: unknown) => Promise<unknown>) =>
    createWorkflow({
      name,
      input: typed<unknown>(),
      ...(by === 'timeout' && name === target && timeout),
      run,
    });
  const payer = define('payer', pay);
  const member = define('member', async (flow) => {
    if (family === 'a child pays and books') await pay(flow);
    await (family === 'a grandchild pays' ? flow.executeChild('payer', payer, null) : book(flow));
  });
  const root = define('root', async (flow, isPaid) => {
    if (isPaid === true) return book(flow);
    await flow.call('debit', undoable('debit'));
    if (family.startsWith('the root pays') || family === 'an earlier run pays') await pay(flow);
    if (family === 'an earlier run pays') return flow.continueAsNew(true);
    if (family === 'a child pays, and its sibling books')
      await flow.executeChild('payer', payer, null);
    if (family !== 'the root pays and books') await flow.executeChild('member', member, null);
    if (family === 'the root pays and books' || family === 'a grandchild pays') await book(flow);
  });
  return { root, member, payer };
}

/** Runs the family to the moment at which its pivot's outcome is known, and its ending has happened. */
export async function begin(ending: Ending) {
  const { by, form, stand, target } = ending;
  const at = await bank();
  const { cluster } = at;
  assert(cluster instanceof MemoryCluster);
  const listed = async () => {
    const report = await cluster.run(
      Promise.resolve(WORKFLOW_PROBLEMS.check(cluster.node.replica!)),
    );
    return report?.problems.map(({ kind }) => kind) ?? [];
  };
  if (stand === 'paid' || stand === 'unsent') at.respond(200);
  const workflows = workflowsOf(ending);
  const worker = at.deploy(...Object.values(workflows));
  const handle = await cluster.run(worker.start(workflows.root, null, { gid: 'g' }));
  await cluster.skip(stand === 'unsent' ? '6m' : '35m');

  const gid = target === 'root' ? 'g' : 'g~member';
  const targetHandle = cluster.client.workflow(workflows[target], gid);
  const allOrNothing = form === 'all or nothing';
  let request: Promise<unknown> = Promise.resolve();
  if (by === 'abort')
    request = at.operator.repair(gid, 'abort', { allOrNothing, rollBackParent: true });
  if (by === 'cancel')
    request = cluster.run(allOrNothing ? targetHandle.tryCancel() : targetHandle.cancel());
  const refusal = await request.then(() => undefined, String);
  const listedInDoubt = await listed();

  at.respond(stand === 'in doubt, then refused' ? 402 : 200);
  await cluster.skip('1h');
  return { at, handle, refusal, listed, listedInDoubt };
}

export async function checkEnding(ending: Ending): Promise<void> {
  const { by, form, stand, target } = ending;
  const { at, refusal, listed, listedInDoubt } = await begin(ending);
  await at.cluster.skip('4h');
  const { status } = await at.cluster.ended('g');
  const isAllOrNothing = form === 'all or nothing';
  const isOfChild = isAllOrNothing && target === 'member' && by !== 'timeout';
  const isTooLate = isAllOrNothing && by === 'abort' && stand === 'paid';
  const refusals = isOfChild ? 'only a whole family' : isTooLate && 'too late';
  expect(refusal).toEqual(refusals === false ? undefined : expect.stringContaining(refusals));

  const isPaid = stand.endsWith('paid') || isOfChild;
  const isBooked = isPaid && isAllOrNothing;
  expect({
    status,
    refunds: at.count('/undo-debit'),
    fallbacks: at.count('/fallback'),
    bookings: at.count('/book'),
    wasSent: at.count('/payout') > 0,
  }).toEqual({
    status: isBooked ? 'succeed' : 'failed',
    refunds: Number(!isPaid),
    fallbacks: Number(isOfChild && stand === 'in doubt, then refused'),
    bookings: Number(isBooked),
    wasSent: stand !== 'unsent' || isOfChild,
  });

  const isOverdue = by === 'timeout' && isAllOrNothing && stand !== 'unsent';
  expect(listedInDoubt.includes('workflow_overdue')).toBe(isOverdue);
  const isInterrupted = by !== 'cancel' && isPaid && !isBooked;
  expect(await listed()).toEqual(isInterrupted ? ['workflow_interrupted'] : []);
}
