// The process of the honest clients. It also watches what the attack does to the nodes: the memory of
// their processes, the turns of their event loops, and elections. A process of its own, so that the
// attacker's work is nobody's wait.
//
// Started by run.ts with an IPC channel; ends when that closes.

import { existsSync } from 'node:fs';
import { peakResidentMiB, resetPeakResident } from '../../support/processes.ts';
import { HonestClients } from './lib/honest-clients.ts';
import { MachineNoise } from './lib/machine-noise.ts';
import type {
  NodeObservation,
  Observation,
  ObserverOptions,
  ObserverRequest,
  Target,
} from './lib/protocol.ts';

const ASK_MS_MAX = 2_000;

const { nodes, participantUrl } = JSON.parse(process.argv[2] ?? '') as ObserverOptions;
const clients = new HonestClients(nodes, participantUrl);
const noise = new MachineNoise(participantUrl);
let termAtBegin = 0;

async function ask(node: Target, path: string): Promise<string> {
  const response = await fetch(node.url + path, { signal: AbortSignal.timeout(ASK_MS_MAX) });
  return response.text();
}

async function highestTerm(): Promise<number> {
  const terms = nodes.map(async (node) => {
    try {
      return (JSON.parse(await ask(node, '/v1/node')) as { readonly term?: number }).term ?? 0;
    } catch {
      return 0;
    }
  });
  return Math.max(...(await Promise.all(terms)));
}

/** Since it was asked the last time. */
async function longestTurnMs(node: Target): Promise<number | undefined> {
  try {
    const metrics = await ask(node, '/api/metrics');
    const seconds = /^nodejs_eventloop_lag_max_seconds(?:\{[^}]*\})? (\S+)/m.exec(metrics)?.[1];
    return seconds === undefined ? undefined : Number(seconds) * 1000;
  } catch {
    return undefined;
  }
}

/** Undefined: the process is gone. */
function peakMiB({ pid }: Target): number | undefined {
  return existsSync(`/proc/${pid}/status`) ? peakResidentMiB(pid) : undefined;
}

async function begin(): Promise<void> {
  termAtBegin = await highestTerm();
  await Promise.all(nodes.map(longestTurnMs));
  for (const { pid } of nodes) resetPeakResident(pid);
  clients.begin();
  noise.begin();
}

async function end(): Promise<Observation> {
  const honest = clients.end();
  const machineMs = noise.end();
  const observed = nodes.map(
    async (node): Promise<NodeObservation> => ({
      id: node.id,
      peakMiB: peakMiB(node),
      turnMs: await longestTurnMs(node),
    }),
  );
  const term = await highestTerm();
  return {
    ...honest,
    machineMs,
    nodes: await Promise.all(observed),
    elections: Math.max(0, term - termAtBegin),
  };
}

process.on('message', (request: ObserverRequest) => {
  const answer = request === 'begin' ? begin() : end();
  void answer.then((value) => process.send?.(value ?? 'begun'));
});
process.on('disconnect', () => process.exit(0));
await clients.warm;
process.send?.('ready');
