// What a case is played on: three nodes with default settings, a healthy service, and the process of
// the honest clients. It serves case after case until one of them breaks something.

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { LocalCluster } from '../../../support/local-cluster.ts';
import { startListener, stopProcess } from '../../../support/processes.ts';
import type {
  AttackReport,
  Observation,
  ObserverOptions,
  ObserverRequest,
  Target,
} from './protocol.ts';

const HOSTILE = join(import.meta.dirname, '..');
const PARTICIPANTS = join(HOSTILE, '../../../bench/lib/participants.ts');
/** Beyond the limit that an attack has for itself. */
const ATTACK_GRACE_MS = 45_000;

export class Stage {
  readonly cluster: LocalCluster;
  readonly targets: readonly Target[];
  readonly #participant: ChildProcess;
  readonly #observer: ChildProcess;

  private constructor(
    cluster: LocalCluster,
    targets: readonly Target[],
    participant: ChildProcess,
    observer: ChildProcess,
  ) {
    this.cluster = cluster;
    this.targets = targets;
    this.#participant = participant;
    this.#observer = observer;
  }

  static async create(): Promise<Stage> {
    const cluster = await LocalCluster.create({ nodes: 3 });
    await cluster.startAll();
    const targets = cluster.nodes.map(({ id, url, grpcAddress, child }): Target => {
      return { id, url, grpcAddress, pid: child?.pid ?? 0 };
    });
    const participant = await startListener(PARTICIPANTS, []);
    const participantUrl = `http://127.0.0.1:${participant.port}`;
    const options: ObserverOptions = { nodes: targets, participantUrl };
    const observer = start('observer.ts', options);
    await once(observer, 'message');
    return new Stage(cluster, targets, participant.child, observer);
  }

  async begin(): Promise<void> {
    await this.#ask('begin');
  }

  async end(): Promise<Observation> {
    return (await this.#ask('end')) as Observation;
  }

  /** Undefined: the attacker itself did not come to an end. */
  async attack(name: string, secondsMax: number): Promise<AttackReport | undefined> {
    const attacker = start('attacker.ts', { name, nodes: this.targets });
    const timer = setTimeout(() => attacker.kill('SIGKILL'), secondsMax * 1000 + ATTACK_GRACE_MS);
    const exited = once(attacker, 'exit');
    const reported = once(attacker, 'message') as Promise<[AttackReport]>;
    const report = await Promise.race([reported, exited.then(() => undefined)]);
    await exited;
    clearTimeout(timer);
    return report?.[0];
  }

  /** The nodes that ended by themselves. */
  get dead(): readonly number[] {
    return this.cluster.nodes.filter(({ child }) => child === undefined).map(({ id }) => id);
  }

  async destroy(): Promise<void> {
    await Promise.all([stopProcess(this.#observer), stopProcess(this.#participant)]);
    await this.cluster.destroy();
  }

  async #ask(request: ObserverRequest): Promise<unknown> {
    const answered = once(this.#observer, 'message') as Promise<[unknown]>;
    this.#observer.send(request);
    return (await answered)[0];
  }
}

function start(program: string, options: object): ChildProcess {
  return fork(join(HOSTILE, program), [JSON.stringify(options)], {
    execArgv: ['--import', 'tsx'],
  });
}
