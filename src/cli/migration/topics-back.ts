// Copies Assent's topics to dtm through dtm's API, to roll a migration back.

import type { ResponseOf } from '../../contract/index.ts';
import type { Cluster } from '../cluster.ts';
import type { DtmStore, DtmTopic } from './store.ts';
import type { Upstream } from './upstream.ts';

async function topicsOf(cluster: Cluster): Promise<readonly DtmTopic[]> {
  const all: DtmTopic[] = [];
  for (let cursor: string | null = ''; cursor !== null; ) {
    const { topics, next }: ResponseOf<'GET /v1/topics'> = await cluster.call('GET /v1/topics', {
      cursor,
    });
    all.push(...topics.map(({ name, subscribers }) => ({ name, subscribers: [...subscribers] })));
    cursor = next;
  }
  return all;
}

/**
 * Returns whether any topic has changed. @throws if dtm does not respond, even with nothing to copy
 */
export async function copyTopicsBack(
  cluster: Cluster,
  store: DtmStore,
  dtm: Upstream,
): Promise<boolean> {
  const query = async (method: string, route: string): Promise<void> => {
    const request = { method, path: `/api/dtmsvr/${route}`, headers: {}, body: Buffer.alloc(0) };
    const { status, body } = await dtm.once(request, 'http');
    if (status !== 200)
      throw new Error(`dtm responded with ${status}: ${body.toString('utf8', 0, 200)}`);
  };
  await query('GET', 'newGid');
  const [wanted, present] = [await topicsOf(cluster), await store.topics()];
  const urlsIn = (topics: readonly DtmTopic[], name: string): readonly string[] =>
    topics.find((topic) => topic.name === name)?.subscribers.map(({ url }) => url) ?? [];
  let hasChanged = false;
  for (const topic of new Set([...wanted, ...present].map(({ name }) => name))) {
    const [old, fresh] = [urlsIn(present, topic), urlsIn(wanted, topic)];
    if (JSON.stringify(old) === JSON.stringify(fresh)) continue;
    hasChanged = true;
    // Unsubscribes each URL instead of deleting the topic. A recreated topic's version starts over,
    // so dtm's cache would ignore it as outdated.
    for (const url of old)
      await query('GET', `unsubscribe?${new URLSearchParams({ topic, url }).toString()}`);
    for (const one of wanted.find(({ name }) => name === topic)?.subscribers ?? []) {
      await query('GET', `subscribe?${new URLSearchParams({ topic, ...one }).toString()}`);
    }
  }
  return hasChanged;
}
