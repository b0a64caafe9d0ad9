// How a client makes a transfer in each pattern.

import {
  type AssentClient,
  BranchError,
  DtmError,
  FailureError,
  OngoingError,
  RefusedError,
  UnavailableError,
} from '../../../../src/client/index.ts';
import type { Prng } from '../../../simulation/prng.ts';
import { insist } from '../../chaos/lib/insist.ts';
import type { Site } from '../cluster/site.ts';
import type { End, Leg } from './ledger.ts';
import { trackedTransferWorkflow, transferWorkflow } from './workflows.ts';

export interface Order {
  readonly gid: string;
  readonly debit: Leg;
  readonly credit: Leg;
  readonly http: AssentClient;
  readonly grpc: AssentClient;
  readonly site: Site;
  readonly random: Prng;
  readonly onError: (error: unknown) => void;
}

/** How the transaction must end. `any`: it was not acknowledged, and may not even exist. */
export type Expectation = End | 'any';

export interface Pattern {
  readonly name: string;
  /** Out of the sum of all weights. */
  readonly weight: number;
  readonly canBeRefused: boolean;
  readonly needsUpgrade?: true;
  readonly send: (order: Order) => Promise<Expectation>;
}

const RETRY = { retryIntervalSeconds: 1 };
const bookUrl = ({ site }: Order): string => `${site.bankUrl}/book`;
const plannedEnd = ({ credit }: Order): End => (credit.isRefused ? 'failed' : 'succeed');

async function saga(
  order: Order,
  client: AssentClient,
  options: { readonly waitResult?: true; readonly concurrencyKey?: string },
): Promise<End> {
  const url = bookUrl(order);
  const request = client.saga({ gid: order.gid, branchProtocol: 'http', ...options, ...RETRY });
  for (const payload of [order.debit, order.credit])
    request.add({ action: url, compensate: url, payload });
  // A refusal also says that the saga exists.
  await insist(() => request.submit()).catch((error: unknown) => {
    if (!(error instanceof OngoingError)) throw error;
  });
  return plannedEnd(order);
}

async function message(order: Order): Promise<End> {
  const { gid, http, site, random } = order;
  const request = http.msg({ gid, timeoutToFailSeconds: 3, ...RETRY });
  for (const payload of [order.debit, order.credit])
    request.add({ action: bookUrl(order), payload });
  await insist(() => request.prepare(`${site.bankUrl}/check-back`));
  // The others are left to the check-back.
  if (random.chance(0.8)) await insist(() => request.submit());
  return 'succeed';
}

async function tcc(order: Order): Promise<Expectation> {
  const url = bookUrl(order);
  try {
    await order.http.tcc(
      async (transaction) => {
        for (const payload of [order.debit, order.credit])
          await transaction.callBranch({ try: url, confirm: url, cancel: url, payload });
      },
      { gid: order.gid, timeoutToFailSeconds: 20, ...RETRY },
    );
    return 'succeed';
  } catch (error) {
    if (error instanceof FailureError || error instanceof BranchError) return 'failed';
    const isExpected = error instanceof RefusedError || error instanceof UnavailableError;
    if (!isExpected || !(error instanceof DtmError)) throw error;
    return error instanceof RefusedError && error.outcome === 'none' ? 'failed' : 'any';
  }
}

async function workflow(order: Order): Promise<End> {
  const { gid, debit, credit, http, site, random } = order;
  const input = { url: bookUrl(order), debit, credit, sleepMs: 100 + random.int(2000) };
  const options = { gid, callback: `${site.workerUrl}/callback` };
  await insist(() => http.startWorkflow(transferWorkflow, input, options));
  await insist(() => http.workflow(transferWorkflow, gid).signal('approval', true));
  return plannedEnd(order);
}

async function trackedWorkflow(order: Order): Promise<End> {
  const { gid, debit, credit, http, site } = order;
  const input = { url: bookUrl(order), debit, credit };
  const options = { gid, callback: `${site.workerUrl}/callback` };
  await insist(() =>
    http.signalWithStart(trackedTransferWorkflow, input, 'approval', true, options),
  );
  // A reader holds no place among the senders.
  insist(() => http.workflow(trackedTransferWorkflow, gid).waitForProgress()).catch(order.onError);
  return plannedEnd(order);
}

/** The one whose latency is measured. */
export const AWAITED_SAGA: Pattern = {
  name: 'saga',
  weight: 8,
  canBeRefused: true,
  send: (order) => saga(order, order.http, { waitResult: true }),
};

export const PATTERNS: readonly Pattern[] = [
  AWAITED_SAGA,
  {
    name: 'grpc-saga',
    weight: 4,
    canBeRefused: true,
    send: (order) => saga(order, order.grpc, {}),
  },
  { name: 'msg', weight: 3, canBeRefused: false, send: message },
  { name: 'tcc', weight: 3, canBeRefused: true, send: tcc },
  { name: 'workflow', weight: 2, canBeRefused: true, send: workflow },
  {
    name: 'keyed-saga',
    weight: 3,
    canBeRefused: true,
    // Few enough keys that some sagas wait during a fault.
    send: (order) => saga(order, order.http, { concurrencyKey: `key-${order.debit.account % 10}` }),
  },
  { name: 'progress', weight: 1, canBeRefused: true, needsUpgrade: true, send: trackedWorkflow },
];
