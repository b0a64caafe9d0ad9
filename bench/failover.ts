// Failover: how long commits stop for a client of another node when the leader is killed (SIGKILL),
// paused (SIGSTOP) or stopped gracefully (SIGTERM), under load, with default timeouts. And the
// throughput of a leader that has never led, soon after it takes over (bench/lib/takeover.ts).
//
//   npm run bench -- failover --kills 20 --pauses 10 --stops 10 --clients 16
//   npm run bench -- failover --kills 0 --pauses 0 --stops 0 --takeovers 3 --kind tcc-wait
//   npm run bench -- failover --main ../old/dist/server/main.js       another version

import { parseArgs } from 'node:util';
import type { LocalNode } from '../test/support/local-cluster.ts';
import { LocalCluster } from '../test/support/local-cluster.ts';
import { USUAL_KIND } from './lib/comparison.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';
import { runLoad } from './lib/load.ts';
import { longestStandstill, WARMUP_MS, WATCH_MS } from './lib/standstill.ts';
import { measureTakeover } from './lib/takeover.ts';

const { values } = parseArgs({
  options: {
    kills: { type: 'string', default: '20' },
    pauses: { type: 'string', default: '10' },
    stops: { type: 'string', default: '10' },
    takeovers: { type: 'string', default: '5' },
    kind: { type: 'string', default: USUAL_KIND },
    warmup: { type: 'string', default: '45' },
    clients: { type: 'string', default: '16' },
    main: { type: 'string' },
  },
});

function report(what: string, gaps: readonly number[]): void {
  if (gaps.length === 0) return;
  const sorted = gaps.toSorted((a, b) => a - b);
  const at = (share: number) =>
    Math.round(sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? 0);
  console.log(`| ${what} | ${gaps.length} | ${at(0)} | ${at(0.5)} | ${at(1)} |`);
}

async function series(
  cluster: LocalCluster,
  rounds: number,
  disturb: (leader: LocalNode) => void | Promise<void>,
  heal: (leader: LocalNode) => Promise<void>,
): Promise<number[]> {
  const gaps: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    await cluster.whole();
    const leader = await cluster.leader();
    const others = cluster.nodes.filter((node) => node !== leader);
    const watcher = others[round % others.length];
    if (watcher === undefined) throw new Error('failover needs another node');
    const load = runLoad({
      urls: others.map((node) => node.url),
      participantUrl: '',
      kind: 'empty-urls-wait',
      pace: { kind: 'closed', clients: Number(values.clients) },
      warmupMs: 0,
      measureMs: WARMUP_MS + WATCH_MS,
    });
    gaps.push(await longestStandstill(watcher.url, () => disturb(leader)));
    await load;
    await heal(leader);
  }
  return gaps;
}

const { main } = values;
const OPTIONS = { nodes: 3, ...(main !== undefined && { main }) };

async function measureStandstills(): Promise<void> {
  const cluster = await LocalCluster.create(OPTIONS);
  try {
    await cluster.startAll();
    console.log('| disturbance of the leader | rounds | best ms | median ms | worst ms |');
    console.log('|---|---|---|---|---|');
    report(
      'SIGKILL',
      await series(
        cluster,
        Number(values.kills),
        (leader) => cluster.signal(leader.id, 'SIGKILL'),
        (leader) => cluster.start(leader.id),
      ),
    );
    report(
      'SIGSTOP',
      await series(
        cluster,
        Number(values.pauses),
        (leader) => cluster.signal(leader.id, 'SIGSTOP'),
        async (leader) => {
          cluster.signal(leader.id, 'SIGCONT');
        },
      ),
    );
    report(
      'graceful stop',
      await series(
        cluster,
        Number(values.stops),
        (leader) => cluster.stop(leader.id),
        (leader) => cluster.start(leader.id),
      ),
    );
  } finally {
    await cluster.destroy();
  }
}

async function measureTakeovers(): Promise<void> {
  const warmupMs = 1000 * Number(values.warmup);
  console.log(
    '\n| round | per s before | per s in the seconds after SIGKILL | third second ÷ before |',
  );
  console.log('|---|---|---|---|');
  for (let round = 1; round <= Number(values.takeovers); round += 1) {
    const { before, after } = await measureTakeover(OPTIONS, { kind: values.kind, warmupMs });
    const share = ((after[2] ?? 0) / before).toFixed(2);
    console.log(`| ${round} | ${before} | ${after.join(' · ')} | ${share} |`);
  }
}

console.log(`${conditionsLine(conditions())}\n`);
if ([values.kills, values.pauses, values.stops].some((rounds) => Number(rounds) > 0)) {
  await measureStandstills();
}
if (Number(values.takeovers) > 0) await measureTakeovers();
