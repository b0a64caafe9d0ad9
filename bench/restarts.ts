// What clients that never retry see of a leader kill and a rolling restart, in the open loop.
//
//   npm run bench -- restarts --from 1600     at half of the capacity, whose search starts there
//   npm run bench -- restarts --rate 500      at a fixed rate

import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { LocalCluster, type LocalNode } from '../test/support/local-cluster.ts';
import { startListener, stopProcess } from '../test/support/processes.ts';
import { short } from './lib/comparison.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';
import type { Target } from './lib/systems.ts';
import { findCapacity } from './open-loop/capacity.ts';
import { offer, warmUp, withClients } from './open-loop/measure.ts';

const { values } = parseArgs({
  options: {
    from: { type: 'string', default: '1600' },
    rate: { type: 'string' },
    rounds: { type: 'string', default: '3' },
  },
});
const rounds = Number(values.rounds);
let perSecond = Number(values.rate ?? Number(values.from) / 2);
if (!(perSecond > 0 && rounds > 0))
  throw new Error('--from, --rate and --rounds are numbers above 0');

const WINDOW_SECONDS = 20;
const RECOVERY_SECONDS = 10;
const FAULT_AFTER_MS = 2_000;

const service = await startListener(join(import.meta.dirname, 'open-loop/service.ts'), ['http']);
const load = { protocol: 'http', servicePort: service.port } as const;
const cluster = await LocalCluster.create({ nodes: 3 });

function targetWithout(down?: LocalNode): Target {
  return { urls: cluster.nodes.filter((node) => node !== down).map(({ url }) => url), workers: [] };
}

/** Restarts a node while the clients use the others, and prints a row. */
async function restart(node: LocalNode, how: 'kill' | 'stop', round: number): Promise<void> {
  const role = node === (await cluster.leader()) ? 'leader' : 'follower';
  const fault = async (): Promise<void> => {
    await delay(FAULT_AFTER_MS);
    if (how === 'kill') node.child?.kill('SIGKILL');
    await cluster.stop(node.id);
    await cluster.start(node.id);
    await cluster.whole();
  };
  const [served] = await withClients(targetWithout(node), load, (clients) =>
    Promise.all([offer(clients, { perSecond, seconds: WINDOW_SECONDS, round }), fault()]),
  );
  const { refusedShare, failedShare, addedP50Ms, addedP99Ms } = served;
  const cells = [100 * refusedShare, 100 * failedShare, addedP50Ms, addedP99Ms].map(short);
  console.log(`| ${round} | ${perSecond} | ${how} | ${role} | ${cells.join(' | ')} |`);
}

try {
  await cluster.startAll();
  console.log(`${conditionsLine(conditions())}

| round | offered/s | fault | node | refused, % | late or failed, % | added p50, ms | added p99, ms |
|--:|--:|---|---|--:|--:|--:|--:|`);
  for (let round = 1; round <= rounds; round += 1) {
    await warmUp(targetWithout(), load);
    if (values.rate === undefined) {
      perSecond = (await findCapacity(targetWithout(), load, 2 * perSecond, round)) / 2;
      // The search can end with an overload, whose backlog must not count against the first fault.
      await withClients(targetWithout(), load, (clients) =>
        offer(clients, { perSecond, seconds: RECOVERY_SECONDS, round }),
      );
    }
    await restart(await cluster.leader(), 'kill', round);
    const leader = await cluster.leader();
    for (const node of [...cluster.nodes.filter((one) => one !== leader), leader])
      await restart(node, 'stop', round);
  }
} finally {
  await cluster.destroy();
  await stopProcess(service.child);
}
