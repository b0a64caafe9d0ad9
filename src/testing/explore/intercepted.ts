// An intercepted call, workflow step or request, and what the fault injector can do with it.

import { EMPTY_RECEIPT, RECEIPT_HEADER } from '../../client/barrier/evidence.ts';
import type { CodeStep } from '../../client/core/clock.ts';
import { messageOf } from '../../client/core/errors.ts';
import type { WorkItem } from '../../client/queues/wire.ts';
import type { MemoryCluster } from '../cluster.ts';
import {
  CLUSTER_URL,
  connectionReset,
  type ReceivedResponse,
  type Sender,
  type SentRequest,
  textResponse,
} from '../messages.ts';
import { type Operation, operationOfStep, operationOfWork } from './point.ts';
import { oneLine } from './words.ts';

export interface ServedResponse {
  /** Describes the response for the report. It is empty if there is nothing to report. */
  readonly text: string;
  /** Hands the response to the caller. */
  readonly respond: () => void;
}

export interface InterceptedOperation {
  readonly operation: Operation;
  readonly sender: Sender | undefined;
  /** Executes the operation, but withholds the response until `respond`. Never rejects. */
  readonly serve: (fault?: SentRequest['fault']) => Promise<ServedResponse>;
  /** Gives the caller an error that leaves the outcome unknown. */
  readonly disconnect: () => void;
  /** Gives the caller a business failure: a 409, or a FailureError for a step that runs code. */
  readonly refuse: () => void;
  readonly failAtGateway: () => void;
}

export interface Caller<T> {
  readonly resolve: (value: T) => void;
  readonly reject: (error: unknown) => void;
}

const REFUSED = 'refused by the test';
/** Without a receipt, a step that requires one would be retried, and its rollback never tested. */
const REFUSAL: ReceivedResponse = {
  ...textResponse(409, JSON.stringify({ dtm_result: 'FAILURE', message: REFUSED })),
  headers: { [RECEIPT_HEADER]: EMPTY_RECEIPT },
};

export function interceptRequest(
  { network }: MemoryCluster,
  sent: SentRequest,
  operation: Operation,
  { resolve, reject }: Caller<ReceivedResponse>,
): InterceptedOperation {
  const textOf = ({ status, body, thrown }: ReceivedResponse): string => {
    if (thrown !== undefined) return `the handler throws ${oneLine(String(thrown))}`;
    if (status === 200 && operation.kind !== 'call') return '';
    return oneLine(`${status} ${body.toString()}`);
  };
  return {
    operation,
    sender: sent.sender,
    serve: (fault) =>
      network.deliver({ ...sent, fault }).then(
        (received) => ({ text: textOf(received), respond: () => resolve(received) }),
        (error: unknown) => ({ text: oneLine(messageOf(error)), respond: () => reject(error) }),
      ),
    disconnect: () => reject(connectionReset()),
    refuse: () => resolve(REFUSAL),
    failAtGateway: () => resolve(textResponse(502, 'Bad Gateway')),
  };
}

/** `decide` gets whether the item reaches its worker. */
export function interceptWork(
  poll: SentRequest,
  item: WorkItem,
  decide: (arrives: boolean) => void,
): InterceptedOperation {
  const lose = (): void => decide(false);
  return {
    operation: operationOfWork(poll, item),
    sender: poll.sender,
    serve: () => Promise.resolve({ text: '', respond: () => decide(true) }),
    disconnect: lose,
    failAtGateway: lose,
    refuse: lose,
  };
}

/**
 * Sends what `handle.cancel()` sends, or `tryCancel()` if the workflow has `onTimeout: 'tryCancel'`,
 * from a process into which no failure is injected.
 */
export async function cancelWorkflow({ node, network }: MemoryCluster, gid: string): Promise<void> {
  const isAllOrNothing = node.prepared.get(gid)?.definition.options.extensions?.isAllOrNothing;
  const fields = { gid, trans_type: 'workflow', rollback_reason: 'cancelled: by the test' };
  await network.deliver({
    from: 'program',
    method: 'POST',
    url: new URL(`/api/dtmsvr/${isAllOrNothing ? 'tryCancelWorkflow' : 'abort'}`, CLUSTER_URL),
    headers: [['content-type', 'application/json']],
    body: Buffer.from(JSON.stringify(fields)),
  });
}

export function interceptCode<T>(
  { library }: MemoryCluster,
  step: CodeStep & { readonly sender: Sender; readonly work: () => Promise<T> },
  { resolve, reject }: Caller<T>,
): InterceptedOperation {
  const failStep = (): void => reject(new library.BranchError('made to fail by the test'));
  return {
    operation: operationOfStep(step),
    sender: step.sender,
    serve: () =>
      step.work().then(
        (value) => ({ text: '', respond: () => resolve(value) }),
        (error: unknown) => ({
          text: `it throws ${oneLine(String(error))}`,
          respond: () => reject(error),
        }),
      ),
    disconnect: failStep,
    failAtGateway: failStep,
    refuse: () => reject(new library.FailureError(REFUSED)),
  };
}
