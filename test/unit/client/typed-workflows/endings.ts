// Generates the ways in which a workflow with a pivot can be ended, from the engine's list of causes,
// and judges each by the calls that the services have got.

import assert from 'node:assert/strict';
import { expect } from 'vitest';
import {
  createWorkflow,
  FailureError,
  repeatable,
  StepRefusedError,
  type StrictFlow,
  typed,
} from '../../../../src/client/index.ts';
import { ENDING_CAUSES, type EndingCause } from '../../../../src/engine/transaction/index.ts';
import { WORKFLOW_PROBLEMS } from '../../../../src/server/admin/problems/workflows.ts';
import { MemoryCluster } from '../../../../src/testing/cluster.ts';
import { bank, PIVOT } from './payouts.ts';
import { S, undoable } from './world.ts';

type Bank = Awaited<ReturnType<typeof bank>>;

interface Trigger {
  /** It happens to a parent of the root. */
  readonly isAbove?: true;
  /** It waits for no pivot. */
  readonly isImmediate?: true;
  /** It waits even without the option. */
  readonly isDeliberate?: true;
  /** What the function does when it gets a signal. */
  readonly inFunction?: (flow: StrictFlow) => Promise<unknown>;
  readonly request?: (at: Bank, gid: string) => Promise<unknown>;
}

const ANY = createWorkflow({ name: 'any', async run() {} });
const fail = () => Promise.reject(new FailureError('no'));
const handleOf = (at: Bank, gid: string) =>
  at.cluster.client.workflow({ ...ANY, name: gid.split('~').at(-1)!.replace(/^g$/, 'top') }, gid);
const repair =
  (action: string, flags = {}) =>
  (at: Bank, gid: string) =>
    at.operator.repair(gid, action, { ...flags, rollBackParent: true });
const cancel = (at: Bank, gid: string) => at.cluster.run(handleOf(at, gid).cancel());

const TRIGGERS: Record<EndingCause, Record<string, Trigger>> = {
  failure: { failure: { isImmediate: true, inFunction: fail } },
  cancel: { cancel: { isDeliberate: true, request: cancel } },
  abort: {
    abort: { isDeliberate: true, request: repair('abort') },
    'abort at once': { isImmediate: true, request: repair('abort', { now: true }) },
  },
  forceStop: { 'force stop': { isImmediate: true, request: repair('force-stop') } },
  parentCancel: { "parent's cancel": { isAbove: true, isDeliberate: true, request: cancel } },
  parentAbort: {
    "parent's abort": { isAbove: true, isDeliberate: true, request: repair('abort') },
    "parent's abort at once": {
      isAbove: true,
      isImmediate: true,
      request: repair('abort', { now: true }),
    },
  },
  parentRollback: { "parent's failure": { isAbove: true, inFunction: fail } },
  tryCancel: {
    tryCancel: { request: (at, gid) => at.cluster.run(handleOf(at, gid).tryCancel()) },
    'all-or-nothing abort': { request: repair('abort', { allOrNothing: true }) },
  },
  timeout: { timeout: {} },
  exhausted: {
    'exhausted attempts': {
      inFunction: (flow) =>
        flow.call('notify', { url: `${S}/notify`, readOnly: true, retry: { maxAttempts: 2 } }),
    },
  },
};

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
  readonly cause: EndingCause;
  readonly by: string;
  /** Whether all workflows of the family have `onTimeout: 'tryCancel'`. */
  readonly hasOption: boolean;
  readonly stand: (typeof STANDS)[number];
  readonly family: keyof typeof FAMILIES;
  readonly target: 'root' | 'member';
}

const SITUATIONS = Object.entries(FAMILIES).flatMap(([family, running]) =>
  STANDS.flatMap((stand) =>
    (['root', 'member'] as const)
      .filter((target) => target === 'root' || running.some((one) => one === stand))
      .map((target) => ({ stand, family: family as Ending['family'], target })),
  ),
);

/** A cause without a trigger throws here. */
export const ENDINGS: readonly Ending[] = ENDING_CAUSES.flatMap((cause) =>
  Object.entries(TRIGGERS[cause]).flatMap(([by, { isAbove }]) =>
    SITUATIONS.filter(({ target }) => target === 'root' || !isAbove).flatMap((situation) =>
      [false, true].map((hasOption) => ({ cause, by, hasOption, ...situation })),
    ),
  ),
);

export const TITLE = 'PV6 to PV9: $by of the $target; $family; $stand; option: $hasOption';

async function pay(flow: StrictFlow) {
  await flow.sleep('review', '10m');
  try {
    await flow.call('payout', PIVOT);
  } catch (error) {
    if (!(error instanceof StepRefusedError)) throw error;
    await flow.call('fallback', { ...PIVOT, url: `${S}/fallback` });
  }
}

async function book(flow: StrictFlow) {
  await flow.sleep('settlement', '3h');
  await flow.call('book', undoable('book'));
}

const triggerOf = ({ cause, by }: Ending) => TRIGGERS[cause][by]!;

/** The workflow with the gid `g` is named `top`, and each other after its step. */
function workflowsOf(ending: Ending) {
  const { cause, hasOption, stand, family, target } = ending;
  const { isAbove, inFunction } = triggerOf(ending);
  const define = (role: string, run: (flow: StrictFlow, input: unknown) => Promise<unknown>) => {
    const isTarget = role === (isAbove ? 'outer' : target);
    return createWorkflow({
      name: role === (isAbove ? 'outer' : 'root') ? 'top' : role,
      input: typed<unknown>(),
      signals: { trigger: repeatable(typed<null>()) },
      onTimeout: hasOption ? 'tryCancel' : 'cancel',
      ...(isTarget && cause === 'timeout' && { timeout: stand === 'unsent' ? '5m' : '20m' }),
      run(flow, input) {
        const main = run(flow, input);
        if (!isTarget || inFunction === undefined) return main;
        const triggered = flow.waitFor('trigger').then(() => inFunction(flow));
        return Promise.race([main, triggered.then(() => main)]);
      },
    });
  };
  const payer = define('payer', pay);
  const member = define('member', async (flow) => {
    if (family === 'a child pays and books') await pay(flow);
    await (family === 'a grandchild pays' ? flow.executeChild('payer', payer, null) : book(flow));
  });
  const root = define('root', async (flow, isPaid) => {
    if (isPaid === true) return book(flow);
    await flow.call('debit', undoable('debit'));
    if (family.startsWith('the root pays') || family === 'an earlier run pays') await pay(flow);
    if (family === 'an earlier run pays') return flow.continueAsNew(true, { allBranches: true });
    if (family === 'a child pays, and its sibling books')
      await flow.executeChild('payer', payer, null);
    if (family !== 'the root pays and books') await flow.executeChild('member', member, null);
    if (family === 'the root pays and books' || family === 'a grandchild pays') await book(flow);
  });
  const outer = define('outer', (flow) => flow.executeChild('root', root, null));
  return isAbove ? [outer, root, member, payer] : [root, member, payer];
}

export function problemsOf({ cluster }: Bank) {
  assert(cluster instanceof MemoryCluster);
  const report = Promise.resolve(WORKFLOW_PROBLEMS.check(cluster.node.replica!));
  return cluster.run(report).then((found) => found?.problems ?? []);
}

/** Runs the family to the moment at which its pivot's outcome is known, and its ending has happened. */
export async function begin(ending: Ending) {
  const { stand, target } = ending;
  const at = await bank();
  const { cluster } = at;
  const listed = async () => [...new Set((await problemsOf(at)).map(({ kind }) => kind))];
  if (stand === 'paid' || stand === 'unsent') at.respond(200);
  at.respond(503, '/notify');
  const [top, ...others] = workflowsOf(ending);
  await cluster.run(at.deploy(top!, ...others).start(top!, null, { gid: 'g' }));
  await cluster.skip(stand === 'unsent' ? '6m' : '35m');

  const gid = target === 'root' ? 'g' : 'g~member';
  const { inFunction, request } = triggerOf(ending);
  const signal = () => {
    const workflow = target === 'root' ? top! : others[0]!;
    return cluster.run(cluster.client.workflow(workflow, gid).signal('trigger', null));
  };
  const sent = inFunction === undefined ? request?.(at, gid) : signal();
  const refusal = await sent?.then(() => undefined, String);
  await cluster.skip(stand === 'unsent' ? '1m' : '6m');
  const listedInDoubt = await listed();

  at.respond(stand === 'in doubt, then refused' ? 402 : 200);
  await cluster.skip('1h');
  at.respond(200, '/notify');
  return { at, refusal, listed, listedInDoubt };
}

/** What the manual's rule says of the ending. */
function ruleFor(ending: Ending) {
  const { cause, hasOption, stand, family, target } = ending;
  const { isImmediate, isDeliberate = false } = triggerOf(ending);
  const isOfChild = cause === 'tryCancel' && target === 'member';
  const isPaid = stand.endsWith('paid') || isOfChild;
  const isCommitted = family === 'an earlier run pays' && stand === 'paid';
  const isHeld = cause === 'tryCancel' || isDeliberate || (hasOption && !isImmediate);
  // Attempts count again after a stopping point.
  const isDropped = cause === 'tryCancel' || (cause === 'exhausted' && !isCommitted);
  // Its continue-as-new is a stopping point.
  const isReleased = !isDropped && family === 'an earlier run pays';
  const goesOn = isPaid && isHeld && !isReleased;
  const isChildAwaited =
    hasOption && cause === 'failure' && target === 'root' && family === 'a child pays and books';
  const succeeds = goesOn && cause !== 'parentRollback';
  // A force stop leaves a pivot in doubt as it is, and compensates nothing in its workflow.
  const mayBePaid = isPaid || (cause === 'forceStop' && stand !== 'unsent');
  return {
    isOfChild,
    isPaid,
    isCommitted,
    isHeld,
    isReleased,
    goesOn,
    isChildAwaited,
    succeeds,
    mayBePaid,
  };
}

function expectedRefusal(ending: Ending): string | false {
  if (ruleFor(ending).isOfChild) return 'only a whole family';
  return ending.by === 'all-or-nothing abort' && ending.stand === 'paid' && 'too late';
}

function expectedCalls(ending: Ending) {
  const { cause, stand, target } = ending;
  const { isOfChild, isPaid, goesOn, isChildAwaited, succeeds, mayBePaid } = ruleFor(ending);
  return {
    status: succeeds ? 'succeed' : 'failed',
    refunds: Number(!mayBePaid && !(cause === 'forceStop' && target === 'root')),
    fallbacks: Number(isOfChild && stand === 'in doubt, then refused'),
    bookings: Number(goesOn || (isPaid && isChildAwaited)),
    wasSent: stand !== 'unsent' || isOfChild,
  };
}

/** A cancellation that waits is listed only for the child that it waits for. */
function isListedAsWaiting(ending: Ending): boolean {
  const { cause, stand, family, target } = ending;
  if (triggerOf(ending).isDeliberate !== true || ruleFor(ending).isCommitted) return false;
  if (cause !== 'cancel') return true;
  if (target === 'member') return family === 'a grandchild pays';
  const isMemberRunning = FAMILIES[family].some((one) => one === stand);
  return isMemberRunning || family === 'a child pays, and its sibling books';
}

function expectedProblems(ending: Ending) {
  const { cause, stand, target } = ending;
  const { isDeliberate } = triggerOf(ending);
  const { isCommitted, isHeld, isReleased, isChildAwaited, succeeds, mayBePaid } = ruleFor(ending);
  const isCancelled = cause === 'parentCancel' || (cause === 'cancel' && target === 'root');
  const isExempt = isCommitted && (cause === 'failure' || cause === 'forceStop');
  const isLate = isHeld && !isDeliberate && cause !== 'tryCancel' && !(isReleased && isCommitted);
  return {
    isOverdue: stand !== 'unsent' && (isLate || isChildAwaited || isListedAsWaiting(ending)),
    isInterrupted: mayBePaid && !succeeds && !isCancelled && !isExempt,
  };
}

export async function checkEnding(ending: Ending): Promise<void> {
  const { at, refusal, listed, listedInDoubt } = await begin(ending);
  await at.cluster.skip('5h');
  const { status } = await at.cluster.ended('g');
  const reason = expectedRefusal(ending);
  expect(refusal).toEqual(reason === false ? undefined : expect.stringContaining(reason));
  expect({
    status,
    refunds: at.count('/undo-debit'),
    fallbacks: at.count('/fallback'),
    bookings: at.count('/book'),
    wasSent: at.count('/payout') > 0,
  }).toEqual(expectedCalls(ending));
  expect(at.count('/undo-book')).toBe(0);
  // The function reaches its fallback beside the step that is retried, before the run learns of the rollback.
  expect(at.errors.filter((error) => !error.includes('the pivot fallback'))).toEqual([]);
  const expected = expectedProblems(ending);
  expect(await listed()).toEqual(expected.isInterrupted ? ['workflow_interrupted'] : []);
  // An ancestor's rollback also waits for a descendant whose pivot is in doubt.
  if (expected.isOverdue || !ending.hasOption)
    expect(listedInDoubt.includes('workflow_overdue')).toBe(expected.isOverdue);
}
