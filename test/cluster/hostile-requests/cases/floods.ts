// Many requests at once, each of them harmless.

import { type Attack, inParallel, linger } from '../lib/attack.ts';
import { silentService } from '../lib/bad-services.ts';
import type { HostileCase } from '../lib/hostile-case.ts';
import { list } from '../lib/shapes.ts';

const AT_ONCE = 200;
const LARGE_AT_ONCE = 8;
const LARGE_BYTES = 3_600_000;

export const FLOODS: readonly HostileCase[] = [
  {
    name: 'many-submits',
    needsQuietMachine: true,
    sends: 'as many small sagas as 200 clients can submit in five seconds',
    attack: (attack) => forSeconds(5, AT_ONCE, () => submitEmpty(attack)),
  },
  {
    name: 'many-large-submits',
    needsQuietMachine: true,
    sends: 'as many sagas of 3.6 MB as eight clients can submit in five seconds',
    attack: (attack) => {
      const payloads = ['x'.repeat(LARGE_BYTES)];
      return forSeconds(5, LARGE_AT_ONCE, () => submitEmpty(attack, payloads));
    },
  },
  {
    name: 'many-lists',
    needsQuietMachine: true,
    sends: 'as many lists of 1,000 transactions as 200 clients can ask for in five seconds',
    attack: async (attack) => {
      await inParallel(list(1_000, String), AT_ONCE, () => submitEmpty(attack));
      await forSeconds(5, AT_ONCE, () => attack.get('all?limit=1000'));
    },
  },
  {
    name: 'many-wake-ups',
    needsQuietMachine: true,
    sends: 'resetCronTime again and again while 2,000 sagas wait for a silent service',
    attack: async (attack) => {
      const url = await silentService();
      await inParallel(list(2_000, String), AT_ONCE, () =>
        attack.post('submit', {
          gid: attack.gid(),
          trans_type: 'saga',
          steps: [{ action: url, compensate: url }],
          payloads: ['{}'],
        }),
      );
      await forSeconds(4, AT_ONCE, () => attack.get('resetCronTime?timeout=1&limit=1000'));
    },
  },
  {
    name: 'waiting-for-silence',
    needsQuietMachine: true,
    sends: '3,000 submits at once that wait for the result of a silent service',
    attack: async (attack) => {
      const url = await silentService();
      const submits = inParallel(list(3_000, String), 3_000, () =>
        attack.post('submit', {
          gid: attack.gid(),
          trans_type: 'saga',
          steps: [{ action: url, compensate: url }],
          payloads: ['{}'],
          wait_result: true,
        }),
      );
      await Promise.race([submits, linger(8)]);
    },
  },
];

function submitEmpty(attack: Attack, payloads = ['{}']): Promise<unknown> {
  return attack.post('submit', {
    gid: attack.gid(),
    trans_type: 'saga',
    steps: [{ action: '', compensate: '' }],
    payloads,
  });
}

async function forSeconds(
  seconds: number,
  atOnce: number,
  send: () => Promise<unknown>,
): Promise<void> {
  const endAt = performance.now() + seconds * 1000;
  const client = async (): Promise<void> => {
    while (performance.now() < endAt) await send();
  };
  await Promise.all(list(atOnce, client));
}
