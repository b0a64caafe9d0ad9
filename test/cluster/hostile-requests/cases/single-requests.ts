// Single requests that once stopped a node, or everybody, for minutes or for good.

import { type Attack, inParallel, linger } from '../lib/attack.ts';
import { failingService, silentService } from '../lib/bad-services.ts';
import type { HostileCase } from '../lib/hostile-case.ts';
import { list, nested, numbersUpTo, repeated } from '../lib/shapes.ts';

const MB = 1_000_000;

export const SINGLE_REQUESTS: readonly HostileCase[] = [
  {
    name: 'nested-payload',
    sends:
      'sagas over JSON-RPC whose payloads are nested 5,000 deep, which takes 10 kB, and 50,000 deep',
    attack: async (attack) => {
      const action = `${await failingService()}/?method=step`;
      for (const depth of [5_000, 50_000]) {
        await attack.post('submit', {
          gid: attack.gid(),
          trans_type: 'saga',
          protocol: 'json-rpc',
          steps: [{ action, compensate: action }],
          payloads: [`{"gid":"another","nested":${nested(depth)}}`],
        });
      }
      await linger(3);
    },
  },
  {
    name: 'orders-of-500000',
    sends: 'a submit of 3.4 MB with 500,000 numbers in `orders`',
    attack: async (attack) => {
      await attack.post('submit', {
        gid: attack.gid(),
        trans_type: 'saga',
        steps: list(2, () => ({ action: '', compensate: '' })),
        payloads: ['{}', '{}'],
        custom_data: `{"concurrent":true,"orders":{"1":[${numbersUpTo(500_000)}]}}`,
      });
    },
  },
  {
    name: 'topic-times-five',
    needsQuietMachine: true,
    sends:
      'a concurrent message that names a topic of 1,000 subscribers on one silent host five times',
    attack: async (attack) => {
      await submitToTopic(attack, await silentService(), '{}');
      await linger(6);
    },
  },
  {
    name: 'concurrent-steps-to-silence',
    sends: 'eight sagas of 1,000 concurrent steps to a service that never answers',
    attack: async (attack) => {
      const url = await silentService();
      await inParallel(list(8, String), 8, () =>
        attack.post('submit', {
          gid: attack.gid(),
          trans_type: 'saga',
          steps: list(1_000, (step) => ({ action: `${url}/a/${step}`, compensate: `${url}/c` })),
          payloads: list(1_000, () => '{}'),
          custom_data: '{"concurrent":true}',
        }),
      );
      await linger(8);
    },
  },
  {
    name: 'query-of-a-large-message',
    sends: 'queries of a message with five payloads of 750 kB to 5,000 subscribers',
    attack: async (attack) => {
      const gid = await submitToTopic(attack, await silentService(), repeated('x', 750_000));
      await inParallel(attack.nodes, 3, ({ id }) => attack.get(`query?gid=${gid}`, { nodeId: id }));
    },
  },
  {
    name: 'custom-data-of-3-mb',
    sends: 'sagas of 300 failing steps with `custom_data` of 3 MB, and with 300,000 keys',
    attack: (attack) =>
      submitHeavy(attack, [
        { custom_data: `{"concurrent":true,"note":"${repeated('x', 3 * MB)}"}` },
        { custom_data: `{"concurrent":true,${manyKeys(300_000)}}` },
      ]),
  },
  {
    name: 'json-rpc-payload-of-3-mb',
    sends: 'sagas of 300 failing steps over JSON-RPC, one payload of 3 MB or 300,000 keys',
    attack: (attack) =>
      submitHeavy(attack, [
        { protocol: 'json-rpc', payloads: heavyFirst(`{"note":"${repeated('x', 3 * MB)}"}`) },
        { protocol: 'json-rpc', payloads: heavyFirst(`{${manyKeys(300_000)}}`) },
      ]),
  },
  {
    name: 'list-of-large-transactions',
    sends: '`all?limit=1000` when sixty transactions have 3.6 MB each',
    secondsMax: 20,
    attack: async (attack) => {
      const payload = repeated('x', 3.6 * MB);
      await inParallel(list(60, String), 4, () =>
        attack.post('prepare', {
          gid: attack.gid(),
          trans_type: 'saga',
          steps: [{ action: '', compensate: '' }],
          payloads: [payload],
        }),
      );
      await inParallel(attack.nodes, 3, ({ id }) => attack.get('all?limit=1000', { nodeId: id }));
    },
  },
  {
    name: 'branches-after-a-large-one',
    sends: 'registerBranch: a branch of 3.9 MB, then 300 empty ones',
    attack: async (attack) => {
      const register = await preparedTcc(attack);
      await register('first', repeated('x', 3.9 * MB));
      await inParallel(list(300, String), 16, (branch) => register(branch, ''));
    },
  },
  {
    name: 'branches-with-long-ids',
    sends: 'registerBranch: 2,000 branches whose ids are as long as allowed',
    attack: async (attack) => {
      const register = await preparedTcc(attack);
      await inParallel(list(2_000, String), 16, (branch) =>
        register(branch.padStart(128, '0'), ''),
      );
    },
  },
];

const SUBSCRIBERS = 1_000;

async function submitToTopic(attack: Attack, url: string, payload: string): Promise<string> {
  const gid = attack.gid();
  const topic = `topic-${gid}`;
  await attack.subscribe(
    topic,
    list(SUBSCRIBERS, (number) => `${url}/${number}`),
  );
  await attack.post('submit', {
    gid,
    trans_type: 'msg',
    concurrent: true,
    query_prepared: `${url}/check-back`,
    steps: list(5, () => ({ action: `topic://${topic}` })),
    payloads: list(5, () => payload),
  });
  return gid;
}

/** Sagas whose every step fails and is soon tried again, so that whatever an attempt costs is paid often. */
async function submitHeavy(attack: Attack, variants: readonly object[]): Promise<void> {
  const url = await failingService();
  await inParallel(variants, variants.length, (variant) =>
    attack.post('submit', {
      gid: attack.gid(),
      trans_type: 'saga',
      steps: list(300, (step) => {
        // Without a method in its URL a branch is called over plain HTTP.
        const branch = `${url}/${step}?method=step`;
        return { action: branch, compensate: branch };
      }),
      payloads: list(300, () => '{}'),
      retry_interval: 1,
      custom_data: '{"concurrent":true}',
      ...variant,
    }),
  );
  await linger(5);
}

function heavyFirst(payload: string): readonly string[] {
  return [payload, ...list(299, () => '{}')];
}

function manyKeys(count: number): string {
  return list(count, (key) => `"k${key}":1`).join(',');
}

async function preparedTcc(
  attack: Attack,
): Promise<(branch: string, data: string) => Promise<unknown>> {
  const gid = attack.gid();
  await attack.post('prepare', { gid, trans_type: 'tcc' });
  return (branch, data) =>
    attack.post('registerBranch', {
      gid,
      trans_type: 'tcc',
      branch_id: branch,
      confirm: 'http://127.0.0.1:9/confirm',
      cancel: 'http://127.0.0.1:9/cancel',
      data,
    });
}
