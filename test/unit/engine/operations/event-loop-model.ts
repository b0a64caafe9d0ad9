// A model of an event loop, in which each admitted request makes a turn longer.

import { AdmissionQueue } from '../../../../src/engine/operations/admission-queue.ts';

export const CAPACITY = 2_000;
export const LENGTH_MAX = 6_000;
export const WAIT_MS_MAX = 4_000;

export function node(
  shedsEarly = false,
  refusalMs = 0,
  capacityAt: (nowMs: number) => number = () => CAPACITY,
  lengthMax = LENGTH_MAX,
  waitMsMax = WAIT_MS_MAX,
) {
  let nowMs = 0;
  let deferred: (() => void)[] = [];
  const clock = { monotonicMs: () => nowMs, defer: (run: () => void) => deferred.push(run) };
  const queue = new AdmissionQueue(clock, lengthMax, waitMsMax);
  const ended: { client: string; isShed: boolean; waitedMs: number }[] = [];
  const turnsMs: number[] = [];
  let workMs = 0;
  const end = (client: string, isShed: boolean, waitedMs: number) => {
    ended.push({ client, isShed, waitedMs });
    workMs += isShed ? refusalMs : 1000 / capacityAt(nowMs);
  };
  const arrive = (client = '') => {
    if (queue.tryAdmit()) {
      end(client, false, 0);
      return;
    }
    if (shedsEarly && queue.isFull(client)) {
      queue.countShed(client);
      end(client, true, 0);
      return;
    }
    queue.enqueue({
      client,
      waitMsMax,
      done: (verdict, ms) => end(client, verdict === 'shed', ms),
    });
  };
  const turn = () => {
    turnsMs.push(Math.max(0.1, workMs));
    nowMs += Math.max(0.1, workMs);
    workMs = 0;
    const due = deferred;
    deferred = [];
    for (const run of due) run();
  };
  /** Offers each client's requests a second. */
  const offer = (seconds: number, rates: Record<string, number>) => {
    const [startMs, from, sent] = [nowMs, ended.length, new Map<string, number>()];
    while (nowMs < startMs + 1000 * seconds) {
      for (const [client, rate] of Object.entries(rates)) {
        const due = Math.floor(((nowMs - startMs) * rate) / 1000);
        for (let count = sent.get(client) ?? 0; count < due; count += 1) arrive(client);
        sent.set(client, due);
      }
      turn();
    }
    return ended.slice(from);
  };
  const freeze = (ms: number) => (workMs += ms);
  return { clock, queue, ended, turnsMs, arrive, turn, offer, freeze };
}
