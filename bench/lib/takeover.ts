// The throughput of a leader that has never led, second by second after its predecessor was killed.
// The clients talk to the leader, and move to the next one as soon as it is elected.

import { join } from 'node:path';
import { LocalCluster, type LocalClusterOptions } from '../../test/support/local-cluster.ts';
import { startListener, stopProcess } from '../../test/support/processes.ts';
import { runLoad } from './load.ts';

const CLIENTS = 64;
const SECONDS_BEFORE = 5;
const SECONDS_AFTER = 6;

export interface Takeover {
  /** Successes per second: the median of the last seconds before the kill. */
  readonly before: number;
  /** Successes in each second after the kill. */
  readonly after: readonly number[];
}

export async function measureTakeover(
  options: LocalClusterOptions,
  { kind, warmupMs }: { readonly kind: string; readonly warmupMs: number },
): Promise<Takeover> {
  const http = await startListener(join(import.meta.dirname, 'participants.ts'), []);
  const grpc = await startListener(join(import.meta.dirname, 'grpc-participants.ts'), []);
  const cluster = await LocalCluster.create(options);
  const successesPerSecond = async (fromMs: number, seconds: number): Promise<number[]> => {
    const { url, grpcAddress } = await cluster.leader();
    const counts = new Array<number>(seconds).fill(0);
    await runLoad({
      urls: [url],
      grpcAddresses: [grpcAddress],
      participantUrl: `http://127.0.0.1:${http.port}`,
      grpcParticipant: `127.0.0.1:${grpc.port}`,
      kind,
      pace: { kind: 'closed', clients: CLIENTS },
      warmupMs: 0,
      measureMs: fromMs + 1000 * seconds - performance.now(),
      succeeded: () => {
        const second = Math.floor((performance.now() - fromMs) / 1000);
        if (second >= 0 && second < seconds) counts[second] = (counts[second] ?? 0) + 1;
      },
    });
    return counts;
  };
  try {
    await cluster.startAll();
    const leader = await cluster.leader();
    const before = await successesPerSecond(performance.now() + warmupMs, SECONDS_BEFORE);
    cluster.signal(leader.id, 'SIGKILL');
    const after = await successesPerSecond(performance.now(), SECONDS_AFTER);
    return { before: before.sort((a, b) => a - b)[SECONDS_BEFORE >> 1] ?? 0, after };
  } finally {
    await cluster.destroy();
    await Promise.all([http, grpc].map(({ child }) => stopProcess(child)));
  }
}
