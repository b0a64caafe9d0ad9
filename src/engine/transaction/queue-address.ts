// A queue stands where a callback URL stands: `queue:NAME` for a typed workflow, and
// `queue:NAME?barrier=NAME` for a message's check-back (docs/workflow-protocol.md).
//
// Invariant
//   QA1. An address is no URL of HTTP or gRPC, so a node without queues rejects it. Such a node
//        would ignore a field of its own, and deliver a message without a check-back.

const SCHEME = 'queue:';
const NAME = '[A-Za-z0-9][\\w.:@-]{0,99}';
/** A name of digits alone would be the port of a gRPC service on the host `queue`. */
const ADDRESS = new RegExp(`^${SCHEME}(?!\\d+(?:\\?|$))(${NAME})(?:\\?barrier=(${NAME}))?$`);

export const QUEUE_NAME_RULE = 'a letter or digit, then at most 99 letters, digits and _ . : @ -';

export interface QueueAddress {
  readonly queue: string;
  /** Set for a check-back. */
  readonly barrier: string | undefined;
}

export function queueAddressOf(url: string | undefined): QueueAddress | undefined {
  const [, queue, barrier] = (url?.startsWith(SCHEME) === true && ADDRESS.exec(url)) || [];
  return queue === undefined ? undefined : { queue, barrier };
}

/** Whether the text is meant as a queue's address, even if it is malformed. */
export function isMeantAsQueue(url: string): boolean {
  return url.startsWith(SCHEME) && !/^queue:\d+\//.test(url);
}

/** The queue's name among the targets, under which operators pause and limit it. */
export function targetOfQueue(queue: string): string {
  return SCHEME + queue;
}
