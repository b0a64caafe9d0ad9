// What a saga costs inside a node, without sockets: a replica of one node on a log that never waits for the
// disk, with services that answer at once. It says how much of a saga's processor time is our own, and is
// steadier than any measurement with real processes.
//
//   npm run bench -- engine                                    sagas a second, and their processor time
//   npm run bench -- engine --rounds 20 --sagas 5000           more rounds of fewer sagas
//   node --cpu-prof --import tsx bench/engine.ts               the same, with a profile
//
// Compare later rounds: in the first ones, V8 still compiles.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { systemClock, systemRandom } from '../src/base/system.ts';
import { formatDirectory, NodeFiles } from '../src/engine/log/index.ts';
import type { Coordinator } from '../src/engine/operations/index.ts';
import { LocalReplica } from '../src/engine/replica/index.ts';
import { LevelKvOpener } from '../src/engine/store/index.ts';
import type { BranchCall, CallOutcome, ParticipantCaller } from '../src/engine/targets/index.ts';
import { loadConfig } from '../src/server/config/index.ts';
import { replicaConfig } from '../src/server/node/engine-config.ts';
import { fatal, gidOf, silent, submitOf } from './micro/samples.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '10' },
    sagas: { type: 'string', default: '10000' },
    clients: { type: 'string', default: '64' },
  },
});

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

async function openReplica(directory: string): Promise<LocalReplica> {
  const flags = new Map([['node.dataDir', directory]]);
  const config = replicaConfig(loadConfig({ file: undefined, environment: {}, flags }).config);
  const files = new FilesWithoutFlushes();
  const identity = {
    clusterId: '00'.repeat(8),
    nodeId: 1,
    birthId: '01'.repeat(8),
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

async function runOne(coordinator: Coordinator, seq: number): Promise<void> {
  const command = submitOf(seq);
  if (command.kind !== 'operation') throw new Error('a submit is an operation');
  const outcome = await coordinator.execute(command.request, WAIT_MS);
  if (outcome.kind !== 'applied') throw new Error(`saga ${seq}: ${JSON.stringify(outcome)}`);
  const end = await coordinator.waitResult(gidOf(seq));
  if (end.kind !== 'final') throw new Error(`saga ${seq}: ${end.kind}`);
}

const directory = mkdtempSync(join(tmpdir(), 'assent-engine-'));
const replica = await openReplica(directory);
const count = Number(values.sagas);
let seq = 0;
try {
  for (let round = 1; round <= Number(values.rounds); round += 1) {
    const cpu = process.cpuUsage();
    const startedMs = performance.now();
    const client = async (): Promise<void> => {
      while (seq < round * count) {
        seq += 1;
        await runOne(replica.coordinator, seq);
      }
    };
    await Promise.all(Array.from({ length: Number(values.clients) }, client));
    const { user, system } = process.cpuUsage(cpu);
    const perSecond = Math.round((1000 * count) / (performance.now() - startedMs));
    const micros = ((user + system) / count).toFixed(0);
    console.log(`round ${round}: ${perSecond} sagas/s, ${micros} µs of processor time each`);
  }
} finally {
  await replica.stop();
  rmSync(directory, { recursive: true, force: true });
}
