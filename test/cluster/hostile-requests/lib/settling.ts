// What an operator does after an attack: stops what still runs by force, deletes the topics, and sees
// every node ready again. Whether that works is part of the test.

import { request } from 'undici';
import { until } from '../../../support/local-cluster.ts';
import { inParallel } from './attack.ts';
import { codeOf } from './honest-clients.ts';
import type { AttackReport, Target } from './protocol.ts';

/** For all of it together. */
const SETTLING_MS_MAX = 20_000;
const ANSWER_MS_MAX = 5_000;
const PROBLEMS_MAX = 5;

/** What was not settled in time; empty when all is well. */
export async function settle(
  nodes: readonly Target[],
  { gids, topics }: Pick<AttackReport, 'gids' | 'topics'>,
): Promise<readonly string[]> {
  const problems: string[] = [];
  const attempt = (work: Promise<unknown>): Promise<void> =>
    work.then(
      () => undefined,
      (error: unknown) => void problems.push(codeOf(error)),
    );
  const giveUpAt = performance.now() + SETTLING_MS_MAX;
  const leftMs = (): number => Math.max(0, giveUpAt - performance.now());
  await inParallel([...gids.entries()], 16, ([index, gid]) =>
    attempt(forceStop(nodes[index % nodes.length], gid, leftMs())),
  );
  for (const topic of topics) await attempt(deleteTopic(nodes[0], topic, leftMs()));
  for (const node of nodes) await attempt(isReady(node, leftMs()));
  return problems.slice(0, PROBLEMS_MAX);
}

function forceStop(node: Target | undefined, gid: string, timeoutMs: number): Promise<true> {
  return until(`${gid} is stopped`, timeoutMs, async () => {
    const body = JSON.stringify({ gid, rollback_reason: 'stopped after an attack' });
    const status = await statusOf(node, 'POST', '/api/dtmsvr/forceStop', body);
    // 409: it has succeeded; 500: it was never recorded.
    return [200, 409, 500].includes(status) ? true : undefined;
  });
}

function deleteTopic(node: Target | undefined, topic: string, timeoutMs: number): Promise<true> {
  return until(`${topic} is deleted`, timeoutMs, async () => {
    const status = await statusOf(node, 'DELETE', `/api/dtmsvr/topic/${topic}`);
    return [200, 500].includes(status) ? true : undefined;
  });
}

async function statusOf(
  node: Target | undefined,
  method: 'GET' | 'POST' | 'DELETE',
  path: string,
  body?: string,
): Promise<number> {
  const response = await request(`${node?.url ?? ''}${path}`, {
    method,
    headersTimeout: ANSWER_MS_MAX,
    ...(body === undefined ? {} : { body }),
  });
  await response.body.dump();
  return response.statusCode;
}

function isReady(node: Target, timeoutMs: number): Promise<true> {
  return until(`node ${node.id} is ready`, timeoutMs, async () =>
    (await statusOf(node, 'GET', '/readyz')) === 200 ? true : undefined,
  );
}
