// One run: a rolling upgrade, and then rounds until the time is up. A round is a fault or a chore, a calm in which
// the survivor leads and follows in turn, a sample, and an audit. The first problem ends the run.

import { appendFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Agent, setGlobalDispatcher } from 'undici';
import { Prng } from '../../simulation/prng.ts';
import { treeCpuMicros } from '../../support/processes.ts';
import { Waiter } from '../chaos/rig/timeouts.ts';
import { chores, declareSchedule, installToken, upgrade } from './chores.ts';
import { Cluster } from './cluster/cluster.ts';
import type { Leak } from './cluster/node.ts';
import { CALLER, type Site } from './cluster/site.ts';
import { FAULTS } from './faults.ts';
import { Bank } from './load/bank.ts';
import { Ledger } from './load/ledger.ts';
import { Load } from './load/load.ts';
import { WorkerProcess } from './load/worker-process.ts';
import { type Scene, type SoakEvent, served } from './scene.ts';
import { type HeapSnapshot, heapGrowth } from './trends/heap-growth.ts';
import { readRecording, type Sample, savePlan, saveSample } from './trends/samples.ts';
import { quantile } from './trends/trend.ts';
import { judgeTrends } from './trends/verdict.ts';

export interface SoakOptions {
  readonly minutes: number;
  readonly seed: number;
  /** Transfers per second. */
  readonly rate: number;
  readonly leak: Leak | undefined;
}

/** A shorter run has too few rounds after its warm-up. */
export const TREND_MINUTES_MIN = 12;
/** Beyond the retention, for the next purge. */
const PURGE_MS = 30_000;
const REFERENCE_INTERVAL_MS = 200;
const RESPONSE_MS_MAX = 20_000;
const PROBLEMS_MAX = 20;
const HEAP_SNAPSHOTS = ['first.heapsnapshot', 'last.heapsnapshot'] as const;

const clamp = (value: number, min: number, max: number) => Math.min(max, Math.max(min, value));

export function retentionMsOf({ minutes }: SoakOptions): number {
  return 60_000 * clamp(Math.floor(minutes / 18), 1, 5);
}

export class SoakRun {
  readonly #options: SoakOptions;
  readonly #scene: Scene;
  readonly #problems: string[] = [];
  readonly #eventCounts = new Map<string, number>();
  readonly #startedMs = performance.now();
  #doing = 'start';
  #lastSample: Sample | undefined;
  #deletionsChecked = 0;
  #isOver = false;

  constructor(options: SoakOptions, site: Site) {
    this.#options = options;
    const random = new Prng(String(options.seed));
    const waiter = new Waiter();
    const onProblem = (problem: string): void => this.fail(problem);
    const ledger = new Ledger(onProblem);
    this.#scene = {
      site,
      waiter,
      random,
      ledger,
      cluster: new Cluster(site, waiter, options.leak),
      bank: new Bank(ledger, random.split('bank'), onProblem),
      worker: new WorkerProcess(site),
      load: new Load({
        site,
        ledger,
        onProblem,
        random: random.split('load'),
        perSecond: options.rate,
      }),
      note: (text) => this.#note(text),
    };
  }

  /** Whether it has passed. */
  async run(): Promise<boolean> {
    const { cluster, load, worker, bank } = this.#scene;
    const timers = [
      setInterval(() => this.#watch(), 1000),
      setInterval(() => this.#progress(), 60_000),
    ];
    try {
      await this.#start();
      await this.#rounds();
      await this.#finish();
    } catch (error) {
      // After a problem, every wait fails with it.
      if (this.#problems.length === 0) this.fail((error as Error).message);
    }
    this.#progress();
    this.#isOver = true;
    for (const timer of timers) clearInterval(timer);
    load.stop();
    await worker.kill();
    await cluster.close();
    bank.close();
    return this.#report();
  }

  fail(problem: string): void {
    if (this.#isOver || this.#problems.length >= PROBLEMS_MAX) return;
    this.#problems.push(`${problem} (at ${this.#clock}, during ${this.#doing})`);
    this.#note(`PROBLEM: ${problem}`);
    this.#scene.waiter.end(problem);
  }

  async #start(): Promise<void> {
    const { site, cluster, bank, worker, load, waiter } = this.#scene;
    await site.init();
    const connect = { ca: site.read('authority.pem') };
    setGlobalDispatcher(
      new Agent({ connect, headersTimeout: RESPONSE_MS_MAX, bodyTimeout: RESPONSE_MS_MAX }),
    );
    await cluster.start(retentionMsOf(this.#options));
    const { secret } = await waiter.until('the token is created', () =>
      cluster.survivor.v1('POST /v1/tokens', { name: CALLER, role: 'service' }),
    );
    installToken(this.#scene, secret!);
    await bank.start(site);
    await worker.start(waiter);
    load.run().catch((error: unknown) => this.fail(String(error)));
    await this.#calm();
  }

  /** Every event comes once, however long that takes. Then they come until the time is up. */
  async #rounds(): Promise<void> {
    const { site, cluster, load, random } = this.#scene;
    await this.#round(0, 'upgrade', upgrade);
    load.isUpgraded = true;
    await declareSchedule(this.#scene);
    const toMs = 60_000 * this.#options.minutes;
    // By then as much is deleted as is added.
    const fromMs = this.#elapsedMs + 1.5 * retentionMsOf(this.#options);
    savePlan(site.directory, { period: { fromMs, toMs }, survivorId: cluster.survivor.id });
    const events = Object.entries({ ...FAULTS, ...chores() });
    const schedule = random.split('schedule');
    let hasSnapshot = false;
    for (let round = 1; ; ) {
      for (const [name, event] of schedule.shuffle(events)) {
        const isLast = round > events.length && this.#elapsedMs >= toMs;
        if (isLast) return this.#saveHeapSnapshot(HEAP_SNAPSHOTS[1]);
        // Once every event has run, so that their code is loaded.
        if (!hasSnapshot && round > events.length && this.#elapsedMs >= fromMs) {
          await this.#saveHeapSnapshot(HEAP_SNAPSHOTS[0]);
          hasSnapshot = true;
        }
        await this.#round(round++, name, event);
      }
    }
  }

  /** Always of a leader, which holds other objects than a follower. */
  async #saveHeapSnapshot(name: string): Promise<void> {
    const { site, cluster, waiter } = this.#scene;
    this.#doing = name;
    await cluster.makeLeader(cluster.survivor);
    await this.#calm();
    await cluster.survivor.saveHeapSnapshot(waiter, join(site.directory, name));
    await cluster.healthy();
  }

  #heapGrowth(): readonly string[] {
    const files = HEAP_SNAPSHOTS.map((name) => join(this.#scene.site.directory, name));
    if (!files.every((file) => existsSync(file))) return [];
    const [first, last] = files.map(
      (file) => JSON.parse(readFileSync(file, 'utf8')) as HeapSnapshot,
    );
    return ['Growth between the two heap snapshots:', ...heapGrowth(first!, last!)];
  }

  async #round(round: number, name: string, event: SoakEvent): Promise<void> {
    const scene = { ...this.#scene, random: this.#scene.random.split(`round ${round}`) };
    const { site, cluster, ledger, waiter, random } = scene;
    this.#doing = name;
    this.#note(name);
    await event(scene);
    this.#doing = `the calm after ${name}`;
    await cluster.healthy();
    await cluster.makeLeader(
      round % 2 === 0 ? cluster.survivor : random.pick(cluster.except(cluster.survivor)),
    );
    await served(scene, `after ${name}`);
    this.#note('calm');
    this.#eventCounts.set(name, (this.#eventCounts.get(name) ?? 0) + 1);
    const latencies = await this.#calm();
    const nodes = await Promise.all(
      cluster.nodes.map((node) => node.measure(waiter, node === cluster.survivor)),
    );
    this.#lastSample = { atMs: Math.round(this.#elapsedMs), nodes, ...latencies };
    saveSample(site.directory, this.#lastSample);
    ledger.audit();
    for (const node of cluster.nodes.filter((one) => one.hasSeenDivergence()))
      this.fail(`${node.name} has logged that the replicas diverged`);
    await this.#checkDeleted(
      ledger.forget(performance.now() - retentionMsOf(this.#options) - PURGE_MS),
    );
  }

  /** Its first third lets the backlog of the event drain. */
  async #calm(): Promise<Pick<Sample, 'latencyMs' | 'referenceMs'>> {
    const { load, worker, waiter } = this.#scene;
    const calmMs = clamp(300 * this.#options.minutes, 4500, 18_000);
    await waiter.pause(calmMs / 3);
    const [latenciesMs, referencesMs]: [number[], number[]] = [[], []];
    load.latenciesMs = latenciesMs;
    for (const endMs = performance.now() + (2 * calmMs) / 3; performance.now() < endMs; ) {
      referencesMs.push(await waiter.until('the worker responds', () => worker.timeReference()));
      await waiter.pause(REFERENCE_INTERVAL_MS);
    }
    load.latenciesMs = undefined;
    const median = (values: readonly number[]) =>
      values.length > 0 ? quantile(values, 0.5) : null;
    return { latencyMs: median(latenciesMs), referenceMs: median(referencesMs) };
  }

  async #checkDeleted(gids: readonly string[]): Promise<void> {
    const { site, load, waiter } = this.#scene;
    const client = load.newClient(site.hosts);
    for (const gid of gids.slice(-10)) {
      // A workflow's gid is remembered after the retention, as a record without branches.
      await waiter.until(
        `retention has deleted ${gid}`,
        async () => ((await client.query(gid))?.branches.length ?? 0) === 0,
      );
      this.#deletionsChecked += 1;
    }
    client.close();
  }

  async #finish(): Promise<void> {
    const { load, ledger, waiter } = this.#scene;
    this.#doing = 'the last audit';
    load.stop();
    // #watch ends this if a transfer is overdue.
    while (load.openCount > 0) await waiter.pause(200);
    ledger.audit();
    if (this.#deletionsChecked === 0) this.fail('retention has not deleted anything');
  }

  #watch(): void {
    const { cluster, worker, load } = this.#scene;
    if (this.#problems.length > 0) return;
    for (const { name, unexpectedExit } of cluster.nodes) {
      if (unexpectedExit !== undefined) this.fail(`${name} ended with ${unexpectedExit}`);
    }
    if (worker.unexpectedExit !== undefined)
      this.fail(`the worker ended with ${worker.unexpectedExit}`);
    load.checkOverdue();
  }

  #progress(): void {
    const { load, cluster } = this.#scene;
    const cores = treeCpuMicros(process.pid) / 1000 / performance.now();
    const parts = [
      `${load.endedCount} transfers ended, ${load.openCount} open`,
      `${cores.toFixed(2)} cores`,
    ];
    const node = this.#lastSample?.nodes.find(({ id }) => id === cluster.survivor.id);
    if (node !== undefined) {
      parts.push(
        `saga ${this.#lastSample?.latencyMs?.toFixed(1) ?? '-'} ms`,
        `node ${node.id} ${node.isLeader ? 'leads' : 'follows'}: heap ${node.heapMiB!.toFixed(1)} MiB, RSS ${node.residentMiB.toFixed(0)} MiB, ${node.descriptors} descriptors, ${node.files} files of ${node.filesMiB.toFixed(1)} MiB`,
      );
    }
    console.log(`${this.#clock} ${parts.join('; ')}; ${this.#doing}`);
  }

  #report(): boolean {
    const { site, cluster, load } = this.#scene;
    const { minutes, seed, rate, leak } = this.#options;
    const tally = (counts: ReadonlyMap<string, number>) =>
      [...counts]
        .map(([name, count]) => `${name} ${count}`)
        .sort()
        .join(', ');
    const lines = [
      `Ran for ${this.#clock} with seed ${seed}, at ${rate} transfers a second${leak ? `, with a planted leak of ${leak}` : ''}.`,
      `Transfers: ${tally(load.counts)}. Skipped during backlogs: ${load.skippedCount}.`,
      `Events: ${tally(this.#eventCounts)}.`,
      `Retention: ${retentionMsOf(this.#options) / 1000} s; ${this.#deletionsChecked} expired gids were checked to be gone.`,
    ];
    if (minutes < TREND_MINUTES_MIN)
      lines.push(`Trends were NOT judged: that takes ${TREND_MINUTES_MIN} minutes.`);
    else if (this.#problems.length === 0) {
      const { table, problems } = judgeTrends(readRecording(site.directory));
      lines.push('Floors of the four quarters after the warm-up:', table, ...this.#heapGrowth());
      this.#problems.push(...problems);
    }
    const hasPassed = this.#problems.length === 0;
    lines.push(...this.#problems.map((problem) => `FAILED: ${problem}`));
    if (hasPassed) lines.push('PASSED: every transfer has ended, and every balance is right.');
    writeFileSync(join(site.directory, 'report.txt'), `${lines.join('\n')}\n`);
    console.log(`\n${lines.join('\n')}`);
    console.log(
      `The report, the samples and the logs${hasPassed ? '' : ' and data'} are in ${site.directory}`,
    );
    const data = cluster.nodes.map(({ directory }) => join(directory, 'data'));
    const bulky = [...data, cluster.backupDirectory, site.path(), join(site.directory, 'programs')];
    for (const path of hasPassed ? bulky : []) rmSync(path, { recursive: true });
    return hasPassed;
  }

  get #elapsedMs(): number {
    return performance.now() - this.#startedMs;
  }

  get #clock(): string {
    return new Date(this.#elapsedMs).toISOString().slice(11, 19);
  }

  #note(text: string): void {
    appendFileSync(
      join(this.#scene.site.directory, 'events.log'),
      `${new Date().toISOString()} ${text}\n`,
    );
  }
}
