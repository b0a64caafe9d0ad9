// One run: a cluster under load gets one fault after the other, and then everything is checked.
//
// A run fails if the cluster does not serve while a majority is well, does not become whole after a fault,
// loses a process that nobody ended, leaves a transaction unfinished, gives an answer that no single server
// could have given, or has moved money wrongly.

import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Prng } from '../../../simulation/prng.ts';
import { cpuMicros, endedChildrenCpuMicros } from '../../../support/processes.ts';
import { unexplained } from '../history/linearizable.ts';
import type { Round } from '../history/silence.ts';
import { longestSilence, silenceTable } from '../history/silence.ts';
import { Clients, PACE_MS } from './clients.ts';
import type { Fault } from './faults.ts';
import { withSequel } from './faults.ts';
import type { Means } from './fleet.ts';
import { Fleet } from './fleet.ts';
import { Waiter } from './timeouts.ts';

export interface RunOptions {
  readonly minutes: number;
  readonly seed: number;
  readonly nodes: number;
  readonly faults: readonly Fault[];
}

/** A node that was just started runs cold code, which is not what is to be measured. */
const WARMUP_MS = 1000;
/** On a slow machine the dense load would leave a new member no time to catch up. */
const DENSE_MS_MAX = 8000;
/** A long run rests between faults until it has used no more than this on average, so that others fit beside it. */
const CORES_MAX = 0.45;
const REST_SECONDS_MAX = 15;
const PROBLEMS_SHOWN_MAX = 20;

export class ChaosRun {
  readonly waiter = new Waiter();
  readonly #options: RunOptions;
  readonly #random: Prng;
  readonly #fleet: Fleet;
  readonly #clients: Clients;
  readonly #directory = mkdtempSync(join(tmpdir(), 'assent-chaos-'));
  readonly #rounds: Round[] = [];
  readonly #problems: string[] = [];

  constructor(options: RunOptions, means: Means) {
    this.#options = options;
    this.#random = new Prng(String(options.seed));
    this.#fleet = new Fleet(means, this.waiter);
    this.#clients = new Clients(this.#fleet, this.waiter, this.#random.split('clients'));
  }

  /** Whether all was well. */
  async run(): Promise<boolean> {
    const { nodes, seed } = this.#options;
    try {
      this.#say(`starting ${nodes} nodes with seed ${seed} in ${this.#directory}`);
      await this.#fleet.found(this.#directory, nodes);
      await this.#clients.start();
      for await (const fault of this.#schedule()) await this.#round(fault);
      await this.#audit();
    } catch (error) {
      this.#fail((error as Error).message);
    }
    this.waiter.end('the run is over');
    try {
      await this.#clients.close();
      this.#checkExits(new Set());
      this.#checkHistories();
    } finally {
      await this.#fleet.destroy({ keepsData: this.#problems.length > 0 });
    }
    await this.#report();
    return this.#problems.length === 0;
  }

  /** Every class comes once, however long that takes. Then they come until the time is up. */
  async *#schedule(): AsyncGenerator<Fault> {
    const { faults, minutes } = this.#options;
    const endMs = performance.now() + minutes * 60_000;
    const random = this.#random.split('schedule');
    yield* random.shuffle(faults).flatMap(withSequel);
    const deck = faults.flatMap((fault) => Array<Fault>(fault.weight ?? 1).fill(fault));
    for (;;) {
      for (const fault of random.shuffle(deck)) {
        if (performance.now() >= endMs) return;
        await this.#rest();
        yield* withSequel(fault);
      }
    }
  }

  async #rest(): Promise<void> {
    this.#clients.paceMs = PACE_MS.resting;
    for (let second = 0; second < REST_SECONDS_MAX && this.#cores() > CORES_MAX; second += 1) {
      await this.waiter.pause(1000);
    }
  }

  #cores(): number {
    const pids = [process.pid, ...this.#fleet.machines.flatMap(({ pid }) => pid ?? [])];
    const micros = pids.reduce(
      (sum, pid) => sum + cpuMicros(pid),
      endedChildrenCpuMicros(process.pid),
    );
    return micros / 1000 / performance.now();
  }

  async #round({ name, strike }: Fault): Promise<void> {
    const { waiter } = this;
    const [fleet, clients] = [this.#fleet, this.#clients];
    clients.paceMs = PACE_MS.dense;
    await waiter.pause(WARMUP_MS);
    await this.#served(`before ${name}`);
    const leader = await fleet.leader();
    const notes = [`${leader.name} leads`];
    const allowed = new Set<string>();
    const easeOff = () => {
      clearTimeout(timer);
      clients.paceMs = PACE_MS.light;
    };
    const timer = setTimeout(easeOff, DENSE_MS_MAX).unref();
    const struckMs = performance.now();
    const heal = await strike({
      fleet,
      waiter,
      leader,
      random: this.#random.split(`round ${this.#rounds.length}`),
      note: (text) => {
        notes.push(text);
        this.#record(`${name}: ${text}`);
      },
      allowExit: (machine, code) => allowed.add(`${machine.name} ${code}`),
    });
    await this.#served(`in spite of ${name}`);
    // The parts meet at a confirmation, so that no silence is cut in two.
    const healedMs = clients.confirmedMs.at(-1)!;
    easeOff();
    this.#record(`${name}: healing`);
    await heal?.();
    await fleet.whole();
    await this.#served(`after ${name}`);
    const duringMs = longestSilence(clients.confirmedMs, struckMs, healedMs);
    const healingMs = longestSilence(clients.confirmedMs, healedMs, performance.now());
    this.#rounds.push({ fault: name, duringMs, healingMs });
    const figures = `silent for ${Math.round(duringMs)} ms, ${clients.histories.length} gids so far`;
    this.#say(`${name}: ${figures} (${notes.join('; ')})`);
    this.#checkExits(allowed);
  }

  async #served(when: string): Promise<void> {
    const nowMs = performance.now();
    const isServed = async () => this.#clients.newestSentMs > nowMs;
    await this.waiter.until(`a write is confirmed ${when}`, isServed);
  }

  async #audit(): Promise<void> {
    const { histories, books } = this.#clients;
    this.#say(`${this.#cores().toFixed(2)} cores were used; waiting for every transaction to end`);
    const ends = await this.#clients.finish((ended) => {
      if (ended % 5000 === 0) this.#say(`${ended} of ${histories.length} have ended`);
    });
    this.#say(`gids: ${tally([...ends.values()].map(({ status }) => status))}`);
    const { gids, confirmedCount } = this.#clients.grpc;
    const grpcEnds = tally([...gids].map((gid) => ends.get(gid)?.status ?? 'open'));
    this.#say(`over gRPC: ${confirmedCount} writes were confirmed, for gids ${grpcEnds}`);
    for (const problem of books.audit(ends)) this.#fail(problem);
    // Fails if a client has given up meanwhile.
    await this.waiter.pause(0);
  }

  #checkExits(allowed: ReadonlySet<string>): void {
    for (const machine of this.#fleet.machines) {
      for (const code of machine.takeExits()) {
        if (!allowed.has(`${machine.name} ${code}`))
          this.#fail(`${machine.name} ended with ${code}`);
      }
    }
  }

  #checkHistories(): void {
    const { histories } = this.#clients;
    const kinds = histories.flatMap(({ operations }) => operations.map((o) => o.outcome.kind));
    this.#say(`operations: ${tally(kinds)}`);
    for (const history of histories) {
      const operation = unexplained(history);
      if (operation === undefined) continue;
      this.#fail(`${history.gid} is not linearizable at ${JSON.stringify(operation)}`);
    }
  }

  async #report(): Promise<void> {
    const names = this.#options.faults.flatMap(withSequel).map(({ name }) => name);
    console.log(`\n${silenceTable(names, this.#rounds)}\n`);
    const [first] = this.#problems;
    if (first === undefined) {
      console.log(
        'PASSED: every history is linearizable, everything has ended, and every account is right.',
      );
      rmSync(this.#directory, { recursive: true });
      return;
    }
    const lines = this.#clients.histories.map((history) => `${JSON.stringify(history)}\n`);
    await writeFile(join(this.#directory, 'history.jsonl'), lines);
    console.log(`FAILED: ${first} (problem 1 of ${this.#problems.length})`);
    console.log(
      `The history, the faults, and the logs and data of the nodes are in ${this.#directory}`,
    );
  }

  #fail(problem: string): void {
    if (this.#problems.push(problem) <= PROBLEMS_SHOWN_MAX) this.#say(`PROBLEM: ${problem}`);
    else this.#record(`PROBLEM: ${problem}`);
  }

  #say(text: string): void {
    console.log(`${new Date(performance.now()).toISOString().slice(11, 19)} ${text}`);
    this.#record(text);
  }

  /** With two times: that of the nodes' logs, and that of the history. */
  #record(text: string): void {
    const times = `${new Date().toISOString()} ${Math.round(performance.now())}`;
    appendFileSync(join(this.#directory, 'faults.log'), `${times} ${text}\n`);
  }
}

function tally(words: readonly string[]): string {
  const count = (word: string) => `${words.filter((other) => other === word).length} ${word}`;
  return `${words.length} (${[...new Set(words)].sort().map(count).join(', ')})`;
}
