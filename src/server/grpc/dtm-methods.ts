// The nine methods of dtmgimp.Dtm: from a message to a request and from its reply to a message.
//
// Source: docs/protocol.md §3.1–§3.3. If a caller disconnects or reaches its deadline, no call of a branch is
// cancelled (§12.22).

import { status as Status } from '@grpc/grpc-js';
import type { Actor, Coordinator } from '../../engine/index.ts';
import { newGidFor } from '../access/index.ts';
import type { Lane } from '../api/index.ts';
import {
  type InputLimits,
  type Reply,
  registrationInput,
  successReply,
  type TopicRequests,
  TransactionInputs,
  type TransactionRequests,
} from '../requests/index.ts';
import {
  type DtmBranchRequest,
  type DtmRequest,
  type DtmTopicRequest,
  givenRegistration,
  givenTransaction,
  namedTransaction,
  progressesReply,
} from './messages.ts';
import type { InvalidStatus } from './status.ts';

export interface MethodsOptions {
  readonly limits: InputLimits;
  readonly requests: TransactionRequests;
  readonly topics: TopicRequests;
}

/** What a method's deserializer made; each method takes the message that is its own. */
export type DtmMessage = DtmRequest & DtmBranchRequest & DtmTopicRequest;

export interface Method {
  readonly name: string;
  readonly lane: Lane;
  readonly invalid: (message: DtmMessage) => InvalidStatus;
  /** Resolves to the message of the answer. */
  readonly handle: (coordinator: Coordinator, message: DtmMessage) => Promise<Reply<object>>;
}

/** Answered without the engine: also while it starts. */
export interface StandaloneMethod {
  readonly name: string;
  handle(actor: Actor): object;
}

const EMPTY = {};

export const newGidMethod: StandaloneMethod = {
  name: 'NewGid',
  handle: (actor) => ({ Gid: newGidFor(actor) }),
};

const asInternal = (): InvalidStatus => Status.INTERNAL;
const asUnknown = (): InvalidStatus => Status.UNKNOWN;
/**
 * A step of a workflow was recorded with another result. A client must not take this error for a refusal by a
 * service (docs/protocol.md §12.11).
 */
const asRegistration = ({ TransType }: DtmBranchRequest): InvalidStatus =>
  TransType === 'workflow' ? Status.INTERNAL : Status.UNKNOWN;

export function dtmMethods(options: MethodsOptions): readonly Method[] {
  return [...transactionMethods(options), ...topicMethods(options)];
}

function transactionMethods(options: MethodsOptions): readonly Method[] {
  const { requests, limits } = options;
  const inputs = new TransactionInputs(limits);
  const transactionOf = (message: DtmRequest) =>
    inputs.transaction(givenTransaction(message, limits));
  return [
    method('Submit', 'admission', asInternal, async (coordinator, message: DtmRequest) =>
      empty(await requests.submit(coordinator, transactionOf(message))),
    ),
    method('Prepare', 'admission', asInternal, async (coordinator, message: DtmRequest) =>
      empty(await requests.prepare(coordinator, transactionOf(message))),
    ),
    method('Abort', 'progress', asInternal, async (coordinator, message: DtmRequest) =>
      empty(await requests.abort(coordinator, inputs.named(namedTransaction(message)))),
    ),
    method(
      'RegisterBranch',
      'progress',
      asRegistration,
      async (coordinator, message: DtmBranchRequest) => {
        const branch = registrationInput(givenRegistration(message), limits);
        return empty(await requests.registerBranch(coordinator, branch));
      },
    ),
    method('PrepareWorkflow', 'admission', asInternal, async (coordinator, message: DtmRequest) => {
      const reply = await requests.prepareWorkflow(coordinator, transactionOf(message));
      return reply.kind === 'success' ? successReply(progressesReply(reply.value)) : reply;
    }),
  ];
}

function topicMethods({ topics }: MethodsOptions): readonly Method[] {
  return [
    method('Subscribe', 'admission', asUnknown, async (coordinator, message) =>
      empty(
        await topics.subscribe(coordinator, {
          topic: message.Topic,
          url: message.URL,
          remark: message.Remark,
        }),
      ),
    ),
    method('Unsubscribe', 'admission', asUnknown, async (coordinator, message) =>
      empty(await topics.unsubscribe(coordinator, { topic: message.Topic, url: message.URL })),
    ),
    method('DeleteTopic', 'admission', asUnknown, async (coordinator, message) =>
      empty(await topics.deleteTopic(coordinator, message.Topic)),
    ),
  ];
}

function method(
  name: string,
  lane: Lane,
  invalid: Method['invalid'],
  handle: Method['handle'],
): Method {
  return { name, lane, invalid, handle };
}

function empty(reply: Reply): Reply<object> {
  return reply.kind === 'success' ? successReply(EMPTY) : reply;
}
