// Declares schedules, disturbs the cluster, and compares the calls that a service got with what the
// schedules report.

import { scheduledTimeOf } from '../../../../src/client/index.ts';
import type { ResponseOf } from '../../../../src/contract/index.ts';
import { gidOfOccurrence } from '../../../../src/features/schedules/schedule.ts';
import { CLUSTER_URL, textResponse } from '../../../../src/testing/messages.ts';
import type { Story, StoryCluster } from '../../combined/story.ts';
import type { World } from '../../combined/world.ts';
import type { Prng } from '../../prng.ts';
import { EPOCH_MS } from '../../sim-clock.ts';
import { InvariantViolated } from '../../violation.ts';

type Schedule = ResponseOf<'GET /v1/schedules/{id}'>;
type Queued = Partial<
  ResponseOf<'POST /v1/schedules/{id}/trigger'> & ResponseOf<'POST /v1/schedules/{id}/backfill'>
>;

const OVERLAPS = ['skip', 'buffer_one', 'buffer_all', 'allow_all'] as const;
const TRANSACTION = { trans_type: 'msg', steps: [{ action: 'http://bank/pay' }], payloads: ['{}'] };

export class ScheduleStory {
  readonly #world: World;
  readonly #cluster: StoryCluster;
  readonly #random: Prng;
  readonly #declarations = new Map<string, object>();
  readonly #called = new Set<string>();
  /** Runs that the cluster has no transaction of any more. Another call would be a second run. */
  readonly #gone = new Set<string>();
  /** The runs of triggers and backfills that the cluster has acknowledged, and when. */
  readonly #acknowledged = new Map<string, number>();

  constructor(...[world, clusterOf]: Parameters<Story>) {
    this.#world = world;
    this.#random = world.random.split('schedules');
    this.#cluster = clusterOf(async ({ url }) => {
      this.#noteCall(url.searchParams.get('gid') ?? '');
      await world.sleep(this.#random.pick([10, 10, 500, 2_500]));
      return textResponse(world.isFaulty && this.#random.chance(0.1) ? 500 : 200, '{}');
    });
  }

  async run(): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    await this.#cluster.format(random.pick([1, 3]));
    for (const overlap of OVERLAPS) {
      const times = { everyMs: random.pick([2_000, 3_000, 7_000]), overlap };
      const transaction = { ...TRANSACTION, retry_interval: 1 };
      const catchupWindowMs = random.pick([10_000, 30_000]);
      this.#declarations.set(overlap, { ...times, catchupWindowMs, transaction });
      await this.#demand(`/v1/schedules/${overlap}`, this.#declarations.get(overlap));
    }
    world.repeatWhileFaulty('schedule operator', 1_500, (own) => this.#operate(own));
    await this.#work();
    if (world.has('restores')) await this.#restore();
    await this.#work();
    world.isFaulty = false;
    await world.sleep(10_000);
    for (const id of OVERLAPS) await this.#demand(`/v1/schedules/${id}/pause`, {});
    await world.sleep(30_000);
    const { problems } = await this.#demand<ResponseOf<'GET /v1/problems'>>('/v1/problems');
    for (const id of OVERLAPS) {
      const schedule = await this.#demand<Schedule>(`/v1/schedules/${id}`);
      await this.#check(schedule);
      const severe = problems.filter((one) => one.subject === id && one.severity === 'problem');
      await this.#checkLosses(
        schedule,
        severe.map(({ kind }) => kind),
      );
    }

    const toMs = this.#wallMs;
    await this.#cluster.outlastRetention();
    await this.#noteGone();
    for (const id of OVERLAPS)
      await this.#demand(`/v1/schedules/${id}/backfill`, { fromMs: EPOCH_MS, toMs });
    await world.sleep(30_000);
  }

  get #wallMs(): number {
    return EPOCH_MS + Math.floor(this.#world.nowMs);
  }

  #noteCall(gid: string): void {
    this.#world.note('schedule.call', gid);
    this.#called.add(gid);
    if (this.#gone.has(gid)) this.#world.fail(new InvariantViolated('ONCE', `${gid} runs again`));
    if (Number(scheduledTimeOf(gid)) > this.#wallMs)
      this.#world.fail(new InvariantViolated('EARLY', `${gid} runs before its time`));
  }

  async #work(): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    for (let count = 0; count < 3; count++) {
      // Often just after a full second, when occurrences are being started.
      await world.sleep(
        random.pick([2_000, 6_000]) - (world.nowMs % 1_000) + random.between(0, 25),
      );
      if (random.chance(0.3) && (await this.#cluster.transferLeadership())) continue;
      world.note('cluster.kill');
      await this.#cluster.killLeader(random.pick([100, 3_000, 15_000]));
    }
  }

  async #restore(): Promise<void> {
    const world = this.#world;
    const backupMs = world.nowMs;
    const backup = await this.#cluster.backUp();
    await world.sleep(this.#random.between(0, 10_000));
    this.#cluster.killAll();
    world.note('cluster.restore');
    await world.sleep(3_000);
    // No restored cluster can know the requests after its backup.
    for (const [gid, atMs] of this.#acknowledged)
      if (atMs >= backupMs) this.#acknowledged.delete(gid);
    await this.#cluster.restore(backup);
    await this.#noteGone();
    for (const id of OVERLAPS) await this.#demand(`/v1/schedules/${id}/resume`, {});
    await this.#demand('/v1/quarantine/release', {});
  }

  async #operate(random: Prng): Promise<void> {
    const id = random.pick(OVERLAPS);
    const period = { fromMs: this.#wallMs - 30_000, toMs: this.#wallMs };
    const [action, body] = random.pick([
      ['', this.#declarations.get(id)],
      ['/pause', {}],
      ['/resume', {}],
      ['/resume', {}],
      ['/trigger', { requestId: String(this.#wallMs) }],
      ['/backfill', period],
    ] as const);
    this.#world.note(`schedule${action}`, id);
    const response = (await this.#request(`/v1/schedules/${id}${action}`, body)) as
      | Queued
      | undefined;
    const queued = response?.occurrences?.filter(({ state }) => state === 'queued') ?? [response];
    for (const run of queued)
      if (run?.gid !== undefined) this.#acknowledged.set(run.gid, this.#world.nowMs);
  }

  async #exists(gid: string): Promise<boolean> {
    const found = await this.#demand<{ transaction: unknown }>(`/api/dtmsvr/query?gid=${gid}`);
    return found.transaction !== null;
  }

  async #noteGone(): Promise<void> {
    for (const gid of [...this.#called]) if (!(await this.#exists(gid))) this.#gone.add(gid);
  }

  /** Each occurrence has either a run or a gap, and only a restore brings one into doubt. */
  async #check({ id, everyMs, createdMs, nextMs, gaps, counts }: Schedule): Promise<void> {
    const isRestored = this.#world.has('restores');
    const runCount = [...this.#called].filter((gid) => gid.startsWith(`${id}@`)).length;
    if (!isRestored && (counts.started !== runCount || counts.inDoubt > 0))
      throw new InvariantViolated('ONCE', `${id} has ${runCount} runs: ${JSON.stringify(counts)}`);
    const stepMs = everyMs!;
    for (let atMs = createdMs - (createdMs % stepMs) + stepMs; atMs < nextMs; atMs += stepMs) {
      const gid = gidOfOccurrence(id, atMs);
      const gap = gaps.find(({ fromMs, untilMs }) => fromMs <= atMs && atMs < untilMs);
      const hasRun = this.#called.has(gid) || (await this.#exists(gid));
      if (gap === undefined && !hasRun) throw new InvariantViolated('LOST', `${gid} has no record`);
      if (gap?.inDoubt === false && hasRun)
        throw new InvariantViolated('ONCE', `${gid} has run, but is reported as not run`);
    }
  }

  /** The schedule is paused, and has no queue, so only its losses can be problems. */
  async #checkLosses({ id, dropped, counts }: Schedule, kinds: readonly string[]): Promise<void> {
    for (const gid of this.#acknowledged.keys()) {
      if (!gid.startsWith(`${id}@`) || this.#called.has(gid) || (await this.#exists(gid))) continue;
      this.#world.count('checked.droppedRun');
      if (!kinds.includes('schedule_dropped') || !dropped.some((run) => run.gid === gid))
        throw new InvariantViolated(
          'LISTED',
          `${gid} was acknowledged, has not run, and is not listed`,
        );
    }
    const allowed = [
      dropped.length > 0 && 'schedule_dropped',
      counts.missed + counts.inDoubt > 0 && 'schedule_missed',
    ];
    const wrong = kinds.find((kind) => !allowed.includes(kind));
    if (wrong !== undefined) throw new InvariantViolated('LISTED', `${id} is listed as ${wrong}`);
  }

  /** Undefined unless it has succeeded. */
  async #request(path: string, input?: object): Promise<unknown> {
    const method = input === undefined ? 'GET' : 'POST';
    const body = input && Buffer.from(JSON.stringify(input));
    const response = await this.#cluster
      .serve({ from: 'program', method, url: new URL(CLUSTER_URL + path), headers: [], body })
      .catch(() => undefined);
    const text = response?.body.toString() ?? '';
    if (/BAD_REQUEST|INTERNAL/.test(text)) throw new Error(`${path}: ${text}`);
    return response?.status === 200 ? JSON.parse(text) : undefined;
  }

  async #demand<Body>(path: string, input?: object): Promise<Body> {
    for (;;) {
      const body = await this.#request(path, input);
      if (body !== undefined) return body as Body;
      await this.#world.sleep(500);
    }
  }
}
