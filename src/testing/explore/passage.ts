// An intercepted call, step or request, and what the injector can do with it.

import type { CodeStep } from '../../client/clock.ts';
import { messageOf } from '../../client/errors.ts';
import type { MemoryCluster } from '../cluster.ts';
import {
  CLUSTER_URL,
  connectionReset,
  type Received,
  type Sender,
  type Sent,
  textReceived,
} from '../messages.ts';
import { type Place, placeOfStep } from './point.ts';
import { shown } from './words.ts';

export interface Served {
  /** Describes the response for the report. It is empty if there is nothing to report. */
  readonly text: string;
  /** Hands the response to the caller. */
  readonly respond: () => void;
}

export interface Passage {
  readonly place: Place;
  readonly sender: Sender | undefined;
  /** Never rejects. */
  readonly serve: (mishap?: Sent['mishap']) => Promise<Served>;
  /** Gives the caller an error that leaves the outcome unknown. */
  readonly breakOff: () => void;
  readonly refuse: () => void;
  readonly failAtGateway: () => void;
}

export interface Caller<T> {
  readonly resolve: (value: T) => void;
  readonly reject: (error: unknown) => void;
}

const REFUSED = 'refused by the test';
const REFUSAL = textReceived(409, JSON.stringify({ dtm_result: 'FAILURE', message: REFUSED }));

export function passageOfSent(
  { network }: MemoryCluster,
  sent: Sent,
  place: Place,
  { resolve, reject }: Caller<Received>,
): Passage {
  const textOf = ({ status, body, thrown }: Received): string => {
    if (thrown !== undefined) return `the handler throws ${shown(String(thrown))}`;
    if (status === 200 && place.kind !== 'call') return '';
    return shown(`${status} ${body.toString()}`);
  };
  return {
    place,
    sender: sent.sender,
    serve: (mishap) =>
      network.deliver({ ...sent, mishap }).then(
        (received) => ({ text: textOf(received), respond: () => resolve(received) }),
        (error: unknown) => ({ text: shown(messageOf(error)), respond: () => reject(error) }),
      ),
    breakOff: () => reject(connectionReset()),
    refuse: () => resolve(REFUSAL),
    failAtGateway: () => resolve(textReceived(502, 'Bad Gateway')),
  };
}

/** Sends what `handle.cancel()` sends, from a process into which no failure is injected. */
export async function cancelWorkflow({ network }: MemoryCluster, gid: string): Promise<void> {
  const fields = { gid, trans_type: 'workflow', rollback_reason: 'cancelled: by the test' };
  await network.deliver({
    from: 'program',
    method: 'POST',
    url: new URL('/api/dtmsvr/abort', CLUSTER_URL),
    headers: [['content-type', 'application/json']],
    body: Buffer.from(JSON.stringify(fields)),
  });
}

export function passageOfStep<T>(
  { library }: MemoryCluster,
  step: CodeStep & { readonly sender: Sender; readonly work: () => Promise<T> },
  { resolve, reject }: Caller<T>,
): Passage {
  const breakOff = (): void => reject(new library.BranchError('made to fail by the test'));
  return {
    place: placeOfStep(step),
    sender: step.sender,
    serve: () =>
      step.work().then(
        (value) => ({ text: '', respond: () => resolve(value) }),
        (error: unknown) => ({
          text: `it throws ${shown(String(error))}`,
          respond: () => reject(error),
        }),
      ),
    breakOff,
    failAtGateway: breakOff,
    refuse: () => reject(new library.FailureError(REFUSED)),
  };
}
