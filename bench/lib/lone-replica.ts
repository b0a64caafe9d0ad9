// A replica of one node without sockets, on a log that never waits for the disk, with services that
// answer at once.

import { systemClock, systemRandom } from '../../src/base/system.ts';
import { formatDirectory, NodeFiles } from '../../src/engine/log/index.ts';
import type { Coordinator } from '../../src/engine/operations/index.ts';
import { LocalReplica } from '../../src/engine/replica/index.ts';
import { LevelKvOpener } from '../../src/engine/store/index.ts';
import type { BranchCall, CallOutcome, ParticipantCaller } from '../../src/engine/targets/index.ts';
import type { Extensions } from '../../src/engine/transaction/index.ts';
import { CLUSTER_VERSION_MAX } from '../../src/raft/index.ts';
import { loadConfig } from '../../src/server/config/index.ts';
import { replicaConfig } from '../../src/server/node/engine-config.ts';
import { fatal, gidOf, silent, submitOf } from '../micro/samples.ts';

const WAIT_MS = 10_000;

/** Flushes take no processor time of their own. */
class FilesWithoutFlushes extends NodeFiles {
  override async open(...how: Parameters<NodeFiles['open']>): ReturnType<NodeFiles['open']> {
    const datasync = () => new Promise<void>((resolve) => setImmediate(resolve));
    return Object.assign(await super.open(...how), { datasync });
  }
}

/** Answers all calls of a turn in the next one. */
class ReadyServices implements ParticipantCaller {
  #waiting: { mayWrite: () => boolean; done: (outcome: CallOutcome) => void }[] = [];

  call(_call: BranchCall, mayWrite: () => boolean, done: (outcome: CallOutcome) => void): void {
    if (this.#waiting.length === 0) setImmediate(() => this.#answer());
    this.#waiting.push({ mayWrite, done });
  }

  targets(): readonly [] {
    return [];
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  #answer(): void {
    const calls = this.#waiting;
    this.#waiting = [];
    for (const { mayWrite, done } of calls) {
      if (mayWrite()) done({ kind: 'success', detail: '{"dtm_result":"SUCCESS"}', durationMs: 1 });
      else done({ kind: 'notSent', reason: 'lease' });
    }
  }
}

export async function openReplica(directory: string): Promise<LocalReplica> {
  const flags = new Map([['node.dataDir', directory]]);
  const config = replicaConfig(loadConfig({ file: undefined, environment: {}, flags }).config);
  const files = new FilesWithoutFlushes();
  const identity = {
    clusterId: '00'.repeat(8),
    nodeId: 1,
    birthId: '01'.repeat(8),
    version: CLUSTER_VERSION_MAX,
    voters: [{ nodeId: 1, birthId: '01'.repeat(8) }],
  };
  await formatDirectory(files, directory, identity, { segmentBytes: 64 * 1024 * 1024 });
  const replica = await LocalReplica.open(
    {
      files,
      kvOpener: new LevelKvOpener(config.store),
      clock: systemClock,
      random: systemRandom,
      fatal,
      logger: silent,
      connect: () => ({
        transport: {
          send: () => undefined,
          sendSnapshot: () => Promise.reject(new Error('alone')),
          start: () => undefined,
        },
        forward: {
          forward: () => undefined,
          onForward: () => undefined,
          notify: () => undefined,
          onNotify: () => undefined,
        },
      }),
      caller: new ReadyServices(),
    },
    config,
  );
  replica.start();
  return replica;
}

async function runOne(
  coordinator: Coordinator,
  seq: number,
  extensions?: Extensions,
): Promise<void> {
  const command = submitOf(seq);
  if (command.kind !== 'operation' || command.request.kind !== 'submit')
    throw new Error('the sample is not a submit');
  const { request } = command;
  if (extensions !== undefined) Object.assign(request.transaction.options, { extensions });
  const outcome = await coordinator.execute(request, WAIT_MS);
  if (outcome.kind !== 'applied') throw new Error(`saga ${seq}: ${JSON.stringify(outcome)}`);
  const end = await coordinator.waitResult(gidOf(seq));
  if (end.kind !== 'final') throw new Error(`saga ${seq}: ${end.kind}`);
}

let lastSeq = 0;

/** Runs `count` sagas. Returns their rate, and the processor time of each. */
export async function runSagas(
  { coordinator }: LocalReplica,
  { count, clients, extensions }: { count: number; clients: number; extensions?: Extensions },
): Promise<{ readonly perSecond: number; readonly micros: number }> {
  const [cpu, startedMs, endSeq] = [process.cpuUsage(), performance.now(), lastSeq + count];
  const client = async (): Promise<void> => {
    while (lastSeq < endSeq) {
      lastSeq += 1;
      await runOne(coordinator, lastSeq, extensions);
    }
  };
  await Promise.all(Array.from({ length: clients }, client));
  const { user, system } = process.cpuUsage(cpu);
  const perSecond = Math.round((1000 * count) / (performance.now() - startedMs));
  return { perSecond, micros: (user + system) / count };
}
