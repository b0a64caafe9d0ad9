// Shows and changes topics. The checks and the operations are those of dtm's routes, and the leader
// audits them.

import type { ResponseOf } from '../../contract/index.ts';
import type { Coordinator } from '../../engine/operations/index.ts';
import type { Topic } from '../../engine/state/index.ts';
import { redactedUrl } from '../../engine/transaction/index.ts';
import { shownValue, type TopicRequests } from '../dtm/index.ts';
import type { Reply } from '../listener/reply.ts';
import { ApiError, type Call, type Handlers } from './call.ts';

const PAGE_BYTES_MAX = 1_024 * 1_024;

export function topicHandlers(topics: TopicRequests) {
  const find = async (call: Call, name: string): Promise<Topic | undefined> => {
    const filter = { name, position: '', limit: 1, bytesMax: PAGE_BYTES_MAX };
    return successOf(await topics.list(call.coordinator(), filter)).topics[0];
  };
  const existing = async (call: Call, name: string): Promise<Topic> => {
    const topic = await find(call, name);
    if (topic !== undefined) return topic;
    throw new ApiError('NO_SUCH_THING', `there is no topic ${shownValue(name)}`);
  };
  return {
    'GET /v1/topics': async ({ cursor, limit }, call) => {
      const read = await call
        .coordinator()
        .topics({ name: '', position: cursor, limit, bytesMax: PAGE_BYTES_MAX });
      if (read.kind === 'refused') throw new ApiError(read.code, read.message);
      if (read.kind === 'badPosition') {
        throw new ApiError(
          'BAD_REQUEST',
          `cursor must be the next of an earlier response, got ${shownValue(cursor)}`,
        );
      }
      return {
        topics: read.value.topics.map((topic) => view(topic, call)),
        next: read.value.nextPosition || null,
      };
    },

    'GET /v1/topics/{name}': async ({ name }, call) => view(await existing(call, name), call),

    'POST /v1/topics/{name}/subscribe': async (input, call) => {
      const { name, url, remark } = input;
      const subscription = { topic: name, url, remark };
      topics.checkSubscription(subscription, call.actor);
      const { subscribers = [] } = (await find(call, name)) ?? {};
      if (subscribers.some((one) => one.url === url)) {
        throw new ApiError('NOT_POSSIBLE', `this url subscribes to ${shownValue(name)} already`);
      }
      const { length } = subscribers;
      return change(input, call, [length, length + 1], (to) => topics.subscribe(to, subscription));
    },

    'POST /v1/topics/{name}/unsubscribe': async (input, call) => {
      const topic = await existing(call, input.name);
      const subscription = { topic: topic.name, url: subscriberOf(topic, input.url, call) };
      const { length } = topic.subscribers;
      return change(input, call, [length, length - 1], (to) =>
        topics.unsubscribe(to, subscription),
      );
    },

    'DELETE /v1/topics/{name}': async (input, call) => {
      const { name, subscribers } = await existing(call, input.name);
      return change(input, call, [subscribers.length, 0], (to) => topics.deleteTopic(to, name));
    },
  } satisfies Partial<Handlers>;
}

async function change(
  {
    name,
    dryRun,
    reason,
  }: { readonly name: string; readonly dryRun: boolean; readonly reason?: string | undefined },
  call: Call,
  [subscribersBefore, subscribersAfter]: readonly [number, number],
  operation: (coordinator: Coordinator) => Promise<Reply>,
): Promise<ResponseOf<'DELETE /v1/topics/{name}'>> {
  if (!dryRun) successOf(await operation(call.coordinator(reason)));
  return {
    name,
    subscribersBefore,
    subscribersAfter,
    index: dryRun ? null : call.replica.store.appliedIndex,
  };
}

/**
 * Finds the subscriber's URL. A caller who sees only redacted URLs may give one, if it is unique.
 */
function subscriberOf({ name, subscribers }: Topic, url: string, call: Call): string {
  if (subscribers.some((one) => one.url === url)) return url;
  const [only, another] = subscribers.filter((one) => urlFor(call, one.url) === url);
  if (only === undefined)
    throw new ApiError('NO_SUCH_THING', `this url does not subscribe to ${shownValue(name)}`);
  if (another === undefined) return only.url;
  throw new ApiError(
    'NOT_POSSIBLE',
    'several subscribers are shown with this url; give the full URL',
  );
}

function urlFor(call: Call, url: string): string {
  return call.may('payload:read') ? url : redactedUrl(url);
}

function view(topic: Topic, call: Call): ResponseOf<'GET /v1/topics/{name}'> {
  return {
    name: topic.name,
    version: topic.version,
    createdMs: topic.createTimeMs,
    updatedMs: topic.updateTimeMs,
    subscribers: topic.subscribers.map(({ url, remark }) => ({ url: urlFor(call, url), remark })),
  };
}

function successOf<T>(reply: Reply<T>): T {
  if (reply.kind === 'success') return reply.value;
  const code = reply.kind === 'error' && reply.code !== 'INVALID_REQUEST' ? reply.code : undefined;
  throw new ApiError(code ?? 'NOT_POSSIBLE', reply.message);
}
