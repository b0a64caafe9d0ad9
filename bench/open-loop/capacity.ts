// Finds a warm cluster's capacity in the open loop. A virtual machine's speed drifts within minutes, so a
// benchmark that offers a multiple of the capacity finds it anew in each round.

import type { Target } from '../lib/systems.ts';
import { offer, withClients } from './measure.ts';
import type { Load } from './steps.ts';

const STEP = 100;
const WINDOW_SECONDS = 25;
const P99_MS_MAX = 1_000;

async function isServed(
  target: Target,
  load: Load,
  perSecond: number,
  round: number,
): Promise<boolean> {
  if (perSecond <= 0) throw new Error('the cluster serves no rate');
  const { refusedShare, failedShare, sustainedP99Ms } = await withClients(target, load, (clients) =>
    offer(clients, { perSecond, seconds: WINDOW_SECONDS, round }),
  );
  const isInTime = refusedShare + failedShare === 0 && sustainedP99Ms < P99_MS_MAX;
  console.error(`${perSecond} sagas a second: ${isInTime ? 'served' : 'not served'}`);
  return isInTime;
}

/** Goes up from `start` until a rate is not served, or down until one is. */
export async function findCapacity(
  target: Target,
  load: Load,
  start: number,
  round: number,
): Promise<number> {
  const isRising = await isServed(target, load, start, round);
  const step = isRising ? STEP : -STEP;
  let next = start + step;
  while ((await isServed(target, load, next, round)) === isRising) next += step;
  return isRising ? next - step : next;
}
