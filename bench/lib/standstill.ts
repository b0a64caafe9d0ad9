// How long commits stop for the clients of one node while something happens to the cluster.

import { randomUUID } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { Pool } from 'undici';

/** A node that was just started runs cold code: what is asked is how a whole cluster behaves. */
export const WARMUP_MS = 2000;
export const WATCH_MS = 4000;
const CLIENTS = 4;

/**
 * The longest time between two answers after `disturb` was called, in milliseconds. The clients submit sagas that call nobody, as fast
 * as they are answered by the node at `url`.
 */
export async function longestStandstill(
  url: string,
  disturb: () => void | Promise<void>,
): Promise<number> {
  const pool = new Pool(url, { connections: CLIENTS });
  const answeredAt: number[] = [];
  let stop = false;
  const client = async (): Promise<void> => {
    while (!stop) {
      const body = JSON.stringify({
        gid: randomUUID(),
        trans_type: 'saga',
        steps: [{ action: '', compensate: '' }],
        payloads: ['{}'],
      });
      const response = await pool
        .request({ method: 'POST', path: '/api/dtmsvr/submit', body, headersTimeout: 10_000 })
        .catch(() => undefined);
      await response?.body.dump();
      if (response?.statusCode === 200) answeredAt.push(performance.now());
    }
  };
  const clients = Array.from({ length: CLIENTS }, client);
  await wait(WARMUP_MS);
  const disturbedAt = performance.now();
  const disturbed = disturb();
  await wait(WATCH_MS);
  await disturbed;
  stop = true;
  await Promise.all(clients);
  // A standstill that has not ended by now counts, too.
  answeredAt.push(performance.now());
  await pool.close();
  const after = answeredAt.filter((at) => at >= disturbedAt);
  // From the disturbance to the first commit of the next leader: the longest silence after it.
  return after.reduce(
    ({ previous, longest }, at) => ({ previous: at, longest: Math.max(longest, at - previous) }),
    { previous: disturbedAt, longest: 0 },
  ).longest;
}
