// assent topic: topics and their subscribers.

import type { ResponseOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { CHANGE_OPTIONS, optional, text } from '../parameters.ts';
import { operand, pluralize, timeText } from '../text.ts';
import { columnIfUsed } from '../view.ts';

const NAME = text('name', 'Topic name.');
const SUBSCRIBER = { name: NAME, url: text('url', 'Subscriber URL.') };

/** `index` is the log index of the change. It is null after a dry run. */
function showChanged({
  name,
  subscribersBefore,
  subscribersAfter,
  index,
}: ResponseOf<'DELETE /v1/topics/{name}'>): string {
  return `The topic ${name} ${index === null ? 'would have' : 'now has'} ${pluralize(subscribersAfter, 'subscriber')} instead of ${subscribersBefore}.`;
}

function showDeleted({
  name,
  subscribersBefore,
  index,
}: ResponseOf<'DELETE /v1/topics/{name}'>): string {
  const topic = `The topic ${name} with ${pluralize(subscribersBefore, 'subscriber')}`;
  return index === null
    ? `${topic} would be deleted, and new messages to it rejected.`
    : `${topic} is deleted.`;
}

export const TOPIC_COMMANDS = [
  command({
    name: 'topic list',
    summary: 'List topics.',
    prints: ['GET /v1/topics'],
    async run(_input, { cluster }) {
      let page = await cluster.call('GET /v1/topics', {});
      const topics = [...page.topics];
      while (page.next !== null) {
        page = await cluster.call('GET /v1/topics', { cursor: page.next });
        topics.push(...page.topics);
      }
      return { ...page, topics };
    },
    show: ({ topics }, view) => [
      topics.length === 0 && 'There are no topics.',
      view.table(topics, {
        topic: ({ name }) => name,
        subscribers: ({ subscribers }) => subscribers.length,
        changed: ({ updatedMs }) => timeText(updatedMs),
      }),
      view.next({ 'Show one': topics[0] && `topic show ${operand(topics[0].name)}` }),
    ],
  }),
  command({
    name: 'topic show',
    summary: 'List the subscribers of a topic.',
    example: 'orders',
    args: { name: NAME },
    prints: ['GET /v1/topics/{name}'],
    run: (input, { cluster }) => cluster.call('GET /v1/topics/{name}', input),
    show: ({ name, subscribers }, view) => [
      `The topic ${name} has ${pluralize(subscribers.length, 'subscriber')}.`,
      view.section(
        view.table(subscribers, {
          url: ({ url }) => url,
          remark: ({ remark }) => remark,
          ...columnIfUsed(subscribers, 'ref', ({ url, ref }) =>
            subscribers.filter((one) => one.url === url).length > 1 ? ref : undefined,
          ),
        }),
      ),
    ],
  }),
  command({
    name: 'topic subscribe',
    summary: 'Add a subscriber, creating the topic if needed.',
    example: 'orders http://bank:8081/orders',
    args: SUBSCRIBER,
    options: { remark: optional(text('text', 'A note on the subscriber.')), ...CHANGE_OPTIONS },
    prints: ['POST /v1/topics/{name}/subscribe'],
    run: ({ name, url, remark, reason, dryRun }, { cluster }) =>
      cluster.call('POST /v1/topics/{name}/subscribe', { name, url, remark, reason, dryRun }),
    show: showChanged,
  }),
  command({
    name: 'topic unsubscribe',
    summary: 'Remove a subscriber. It still receives messages that were already accepted.',
    example: 'orders http://bank:8081/orders',
    args: SUBSCRIBER,
    options: {
      ref: optional(
        text('ref', 'Chooses among subscribers that "assent topic show" lists with the same URL.'),
      ),
      ...CHANGE_OPTIONS,
    },
    prints: ['POST /v1/topics/{name}/unsubscribe'],
    run: ({ name, url, ref, reason }, session) =>
      session.previewed(
        (dryRun) =>
          session.cluster.call('POST /v1/topics/{name}/unsubscribe', {
            name,
            url,
            ref,
            reason,
            dryRun,
          }),
        showChanged,
      ),
    show: showChanged,
  }),
  command({
    name: 'topic delete',
    summary: 'Delete a topic. New messages to it are rejected.',
    example: 'orders',
    args: { name: NAME },
    options: CHANGE_OPTIONS,
    prints: ['DELETE /v1/topics/{name}'],
    run: ({ name, reason }, session) =>
      session.previewed(
        (dryRun) => session.cluster.call('DELETE /v1/topics/{name}', { name, reason, dryRun }),
        showDeleted,
      ),
    show: showDeleted,
  }),
];
