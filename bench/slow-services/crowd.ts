// Thousands of clients on one node each wait for sagas with one long call. They start at once, except
// over HTTPS, where their handshakes alone would block this process for longer than the node waits.
// Clients and service use the same protocol. The gRPC clients share one connection.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ServerProcess, temporaryFolder } from '../../test/sdk/databases/server-process.ts';
import { freePorts } from '../../test/support/free-ports.ts';
import { until } from '../../test/support/local-cluster.ts';
import { peakResidentMiB } from '../../test/support/processes.ts';
import { short } from '../lib/comparison.ts';
import { GrpcWire } from '../lib/grpc-wire.ts';
import { HttpWire } from '../lib/http-wire.ts';
import { runAtPace } from '../lib/pace.ts';
import type { Protocol } from '../production/saga-plan.ts';
import type { Options } from './options.ts';
import { AUTHORITY_FILE, CERTIFICATE_FILE, KEY_FILE, submitter, withService } from './stage.ts';

const MAIN = join(import.meta.dirname, '../../dist/server/assent-node.cjs');
const CALL_MS = 2_500;
/** Over HTTP it includes the connect, for which the default of 3 s would leave little. */
const REQUEST_TIMEOUT = { request_timeout: 5 };
const TLS_START_GAP_MS = 15;
/** What a node asks for with Retry-After. A retry at once would make an overload last. */
const RETRY_MS = 1_000;
/** In a retry storm, the node first runs for only a fifth of each period, so that it sheds load. */
const SLOWDOWN = { ms: 6_000, periodMs: 100, stoppedMs: 80 };
const READY_MS_MAX = 60_000;

async function startNode(protocol: Protocol, options: Options) {
  const directory = await temporaryFolder('node');
  const [httpPort = 0, grpcPort = 0, peerPort = 0] = await freePorts(3);
  const tls = { 'tls.certificatesFile': CERTIFICATE_FILE, 'tls.privateKeyFile': KEY_FILE };
  const settings = {
    'node.dataDir': join(directory, 'data'),
    'compat.formatWhenEmpty': true,
    'listen.host': '127.0.0.1',
    'listen.httpPort': httpPort,
    'listen.grpcPort': grpcPort,
    'listen.peerPort': peerPort,
    ...(protocol === 'https' && tls),
    ...options.settings,
  };
  const server = await ServerProcess.start({
    binary: process.execPath,
    parameters: [MAIN, ...Object.entries(settings).map(([path, value]) => `--${path}=${value}`)],
    port: httpPort,
    directory,
    stopSignal: 'SIGKILL',
  });
  const wire =
    protocol === 'grpc'
      ? new GrpcWire(`127.0.0.1:${grpcPort}`, 1)
      : new HttpWire(
          `${protocol}://127.0.0.1:${httpPort}`,
          options.crowd,
          undefined,
          readFileSync(AUTHORITY_FILE),
        );
  return { server, wire };
}

async function slowDown(pid: number): Promise<void> {
  for (let ms = 0; ms < SLOWDOWN.ms; ms += SLOWDOWN.periodMs) {
    process.kill(pid, 'SIGSTOP');
    await sleep(SLOWDOWN.stoppedMs);
    process.kill(pid, 'SIGCONT');
    await sleep(SLOWDOWN.periodMs - SLOWDOWN.stoppedMs);
  }
}

export function crowd(options: Options): Promise<void> {
  return runCrowd(options, false);
}

/** The clients retry at once, and the measurement begins when the node has its full speed again. */
export function retryStorm(options: Options): Promise<void> {
  return runCrowd(options, true);
}

async function runCrowd(options: Options, isStorm: boolean): Promise<void> {
  const { crowd: clients, measureMs } = options;
  for (const protocol of options.protocols) {
    await withService(protocol, async (service) => {
      const { server, wire } = await startNode(protocol, options);
      try {
        const probe = submitter(wire, service.saga(['After0'], true));
        await until('a ready node', READY_MS_MAX, async () => (await probe()) || undefined);
        const probeRefusals = wire.refusalCount;
        const submit = submitter(wire, {
          ...service.saga([`After${CALL_MS}`], true),
          ...REQUEST_TIMEOUT,
        });
        const gapMs = protocol === 'https' ? TLS_START_GAP_MS : 0;
        const startMs = gapMs > 0 || isStorm ? gapMs * clients + 2 * CALL_MS : 0;
        const { pid } = server;
        const slowed = isStorm && pid !== undefined && sleep(startMs).then(() => slowDown(pid));
        const warmupMs = startMs + (isStorm ? SLOWDOWN.ms + 2 * CALL_MS : 0);
        const measuredFromMs = performance.now() + warmupMs;
        let successCount = 0;
        const { answered, errors, p50Ms, maxMs } = await runAtPace(
          { kind: 'closed', clients },
          { warmupMs, measureMs: 1.5 * measureMs },
          async (client, transaction) => {
            if (gapMs > 0 && transaction === 0) await sleep(client * gapMs);
            if (!(await submit())) return isStorm ? false : sleep(RETRY_MS, false);
            const atMs = performance.now() - measuredFromMs;
            if (atMs >= 0 && atMs < 1.5 * measureMs) successCount += 1;
            return true;
          },
        );
        await slowed;
        const { runningMax } = await service.counts();
        console.log(
          `  ${protocol}: ${clients} clients, ${short((1000 * successCount) / (1.5 * measureMs))} successes a second, up to ${runningMax} calls in flight, ${errors} errors in ${answered} sagas, ` +
            `${wire.refusalCount - probeRefusals} rejected for overload, p50 ${short(p50Ms)} ms, at most ${short(maxMs)} ms, peak memory ${short(peakResidentMiB(server.pid ?? 0))} MiB`,
        );
      } finally {
        await wire.close();
        await server.stop();
      }
    });
  }
}
