// The latency of a saga between distant nodes, in round trips, at the leader and through each follower.
//
//   npm run bench -- distance
//   npm run bench -- distance --nodes 5 --round-trip-ms 20 --rates 50,2000
//   npm run bench -- distance --main ../old/dist/server/main.js       another version

import type { ChildProcess } from 'node:child_process';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { LocalCluster } from '../test/support/local-cluster.ts';
import { startListener, stopProcess } from '../test/support/processes.ts';
import { USUAL_KIND } from './lib/comparison.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';
import { runLoad } from './lib/load.ts';

const WARMUP_MS = 2_000;
/** For the JIT compiler, with clients on all nodes. */
const FIRST_WARMUP = {
  pace: { kind: 'closed', clients: 600 },
  warmupMs: 0,
  measureMs: 20_000,
} as const;

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '3' },
    'round-trip-ms': { type: 'string', default: '60' },
    rates: { type: 'string', default: '50,500,1000' },
    seconds: { type: 'string', default: '8' },
    kind: { type: 'string', default: USUAL_KIND },
    main: { type: 'string' },
  },
});
const roundTripMs = Number(values['round-trip-ms']);
const helpers: ChildProcess[] = [];

async function startHelper(program: string, args: readonly string[]): Promise<number> {
  const { child, port } = await startListener(join(import.meta.dirname, program), args);
  helpers.push(child);
  return port;
}

/** The nodes reach each other only through proxies. */
async function setApart({ nodes }: LocalCluster): Promise<void> {
  const overrides: string[] = [];
  for (const { id, peerAddress } of nodes) {
    const args = [peerAddress.split(':')[1] ?? '', String(roundTripMs)];
    overrides.push(`${id}=127.0.0.1:${await startHelper('production/delay.ts', args)}`);
  }
  for (const { settings } of nodes) settings['cluster.peerOverrides'] = overrides.join();
}

const cluster = await LocalCluster.create({
  nodes: Number(values.nodes),
  ...(values.main !== undefined && { main: values.main }),
});
try {
  await setApart(cluster);
  const participantUrl = `http://127.0.0.1:${await startHelper('lib/participants.ts', [])}`;
  await cluster.startAll();
  const urls = cluster.nodes.map(({ url }) => url);
  await runLoad({ urls, participantUrl, kind: values.kind, ...FIRST_WARMUP });
  console.log(`${conditionsLine(conditions())}\n\nRound trip: ${roundTripMs} ms\n`);
  console.log('| Sagas/s | Client at | p50, round trips | p99, round trips | Errors |');
  console.log('|--:|---|--:|--:|--:|');
  for (const perSecond of values.rates.split(',').map(Number)) {
    for (const node of cluster.nodes) {
      const { p50Ms, p99Ms, errors } = await runLoad({
        urls: [node.url],
        participantUrl,
        kind: values.kind,
        pace: { kind: 'open', perSecond },
        warmupMs: WARMUP_MS,
        measureMs: 1_000 * Number(values.seconds),
      });
      const { role } = await cluster.report(node.id);
      const trips = [p50Ms, p99Ms].map((ms) => (ms / roundTripMs).toFixed(2));
      console.log(`| ${perSecond} | ${role} | ${trips.join(' | ')} | ${errors} |`);
    }
  }
} finally {
  await cluster.destroy();
  await Promise.all(helpers.map(stopProcess));
}
