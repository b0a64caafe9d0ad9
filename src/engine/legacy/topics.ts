// Replays topic operations, and expands a message's topics into subscriber URLs, exactly as Assent
// 0.2 did. Used only to migrate old data directories.

import { topicOf } from '../patterns/index.ts';
import { type Topic, topicProblem } from '../state/index.ts';
import { type StepInput, type TransactionInput, textProblem } from '../transaction/index.ts';
import type { TopicRequest } from './commands.ts';
import type { Tables } from './tables.ts';

const SUBSCRIBERS_MAX = 1000;
const URL_BYTES_MAX = 4096;
const REMARK_BYTES_MAX = 1024;
const MSG_ROWS_MAX = 10_000;
const EXPANDED_URL_CHARS_MAX = 4 * 1024 * 1024;

export function changeTopic(tables: Tables, request: TopicRequest): void {
  const { topic: name } = request;
  if (topicProblem(name) !== undefined) return;
  if (request.kind === 'deleteTopic') {
    tables.topics.set(name, undefined);
    return;
  }
  const before = tables.loadTopic(name);
  const subscribers = changedSubscribers(before?.subscribers ?? [], request);
  if (subscribers === undefined) return;
  tables.topics.set(name, {
    name,
    version: (before?.version ?? 0) + 1,
    createTimeMs: before?.createTimeMs ?? tables.timeMs,
    updateTimeMs: tables.timeMs,
    subscribers,
  });
}

/** Returns undefined if version 0.2 rejected the request. */
function changedSubscribers(
  subscribers: Topic['subscribers'],
  request: Exclude<TopicRequest, { readonly kind: 'deleteTopic' }>,
): Topic['subscribers'] | undefined {
  const { url } = request;
  if (url === '' || textProblem('url', url, URL_BYTES_MAX) !== undefined) return undefined;
  const others = subscribers.filter((subscriber) => subscriber.url !== url);
  const isSubscribed = others.length < subscribers.length;
  if (request.kind === 'unsubscribe') return isSubscribed ? others : undefined;
  const { remark } = request;
  const isValid = textProblem('remark', remark, REMARK_BYTES_MAX) === undefined;
  return isValid && !isSubscribed && subscribers.length < SUBSCRIBERS_MAX
    ? [...subscribers, { url, remark }]
    : undefined;
}

export function urlsOf(tables: Tables, step: StepInput): readonly string[] {
  const name = topicOf(step);
  if (name === undefined) return [step.action];
  return tables.loadTopic(name)?.subscribers.map(({ url }) => url) ?? [];
}

export function canPublish(tables: Tables, { steps = [], protocol }: TransactionInput): boolean {
  const needsHttp = (protocol ?? 'http') === 'http';
  let rows = 0;
  let urlChars = 0;
  for (const step of steps) {
    const urls = urlsOf(tables, step);
    rows += urls.length;
    if (urls.length === 0 || rows > MSG_ROWS_MAX) return false;
    if (topicOf(step) === undefined) continue;
    if (needsHttp && !urls.every((url) => /^https?:\/\//.test(url))) return false;
    for (const url of urls) urlChars += url.length;
    if (urlChars > EXPANDED_URL_CHARS_MAX) return false;
  }
  return true;
}
