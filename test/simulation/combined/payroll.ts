// A scheduled saga, whose old and new workers keep declaring different times, and its own oracle.
// It shares the cluster, the operator's jobs and the concurrency key with the other programs.

import { jsonResponse, type ReceivedResponse } from '../../../src/testing/messages.ts';
import { EPOCH_MS } from '../sim-clock.ts';
import { InvariantViolated } from '../violation.ts';
import type { Request } from './node.ts';
import type { OperatorDeps } from './operator.ts';

export const PAYROLL_URL = 'http://payroll';
const PATH = '/v1/schedules/payroll';
const PERIOD_MS = 6_000;
const OFFSETS_MS = [1_000, 3_000];
/** A recovery may keep this much of the period that counts as lost. */
const SURVIVING_MS = 1_500;

interface Schedule {
  readonly createdMs: number;
  readonly paused: { readonly by: string } | null;
  readonly gaps: readonly { readonly fromMs: number; readonly untilMs: number }[];
}

const periodOf = (atMs: number): number => Math.floor((EPOCH_MS + atMs) / PERIOD_MS);

const gidOf = (atMs: number): string =>
  `payroll@${new Date(EPOCH_MS + atMs).toISOString().replace('.000', '')}`;

export class Payroll {
  readonly #deps: OperatorDeps;
  /** The time of each run's first call, by its scheduled time. Both are the world's. */
  readonly #called = new Map<number, number>();

  constructor(deps: OperatorDeps) {
    this.#deps = deps;
  }

  start(): void {
    const { world, api, plans } = this.#deps;
    if (!world.has('schedules')) return;
    const overlap = world.random.split('overlap').pick(['skip', 'buffer_all', 'allow_all']);
    const { concurrencyKey } = plans.concurrencyOf('payroll');
    const transaction = {
      trans_type: 'saga',
      steps: [{ action: `${PAYROLL_URL}/pay`, compensate: `${PAYROLL_URL}/undo` }],
      payloads: ['{}'],
      branch_headers: { 'Assent-Options': JSON.stringify({ concurrency_key: concurrencyKey }) },
    };
    world.repeatWhileFaulty('deploys', 4_000, async (random) => {
      const times = { everyMs: PERIOD_MS, offsetMs: random.pick(OFFSETS_MS) };
      const { body } = await api.request<{ change: string; schedule: Schedule }>(PATH, {
        ...times,
        overlap,
        transaction,
      });
      if (body !== undefined) world.note(`schedule.${body.change}`, String(times.offsetMs));
      if (body?.schedule.paused?.by === 'restore') await api.request(`${PATH}/resume`, {});
    });
  }

  async serve({ url }: Request): Promise<ReceivedResponse> {
    const { world, observations } = this.#deps;
    const gid = url.searchParams.get('gid') ?? '';
    const atMs = Date.parse(gid.slice(gid.indexOf('@') + 1)) - EPOCH_MS;
    const firstMs = this.#called.get(atMs) ?? world.nowMs;
    world.note('schedule.call', `${gid} ${url.pathname}`);
    this.#called.set(atMs, firstMs);
    const wasLost = observations.losses.some(
      ({ fromMs, untilMs }) => atMs > fromMs + SURVIVING_MS && firstMs < untilMs,
    );
    if (wasLost) world.fail(new InvariantViolated('PERIOD', `${gid} runs again after a restore`));
    await world.sleep(100);
    return jsonResponse(200, {});
  }

  /** Checks that no period has two runs, and that one without a run has a gap. Ends the schedule. */
  async finish(): Promise<void> {
    const { world, observations } = this.#deps;
    if (!world.has('schedules') || (await this.#demand(`${PATH}/pause`, {})) === undefined) return;
    const { createdMs, gaps } = (await this.#demand<Schedule>(PATH))!;
    const times = await this.#runTimes();
    for (const [at, laterMs] of times.slice(1).entries()) {
      const earlierMs = times[at]!;
      // The restored cluster does not know which times the old one had.
      if (observations.isLost(this.#called.get(earlierMs) ?? earlierMs)) continue;
      if (EPOCH_MS + earlierMs < createdMs) continue;
      world.count('checked.period');
      const pair = `${gidOf(earlierMs)} and ${gidOf(laterMs)}`;
      const periods = periodOf(laterMs) - periodOf(earlierMs);
      if (periods === 0) throw new InvariantViolated('PERIOD', `${pair} are in one period`);
      const hasGap = gaps.some(
        ({ fromMs, untilMs }) => fromMs < EPOCH_MS + laterMs && untilMs > EPOCH_MS + earlierMs + 1,
      );
      if (periods > 1 && !hasGap)
        throw new InvariantViolated('PERIOD', `no gap is recorded between ${pair}`);
    }
    await this.#demand(`${PATH}/delete`, {});
  }

  /** A run that waits for its key, or was aborted early, has made no call. */
  async #runTimes(): Promise<readonly number[]> {
    const untilMs = this.#deps.world.nowMs;
    const times: number[] = [];
    for (let atMs = 0; atMs <= untilMs; atMs += 1_000) {
      if (!OFFSETS_MS.includes((EPOCH_MS + atMs) % PERIOD_MS)) continue;
      const path = `/api/dtmsvr/query?gid=${gidOf(atMs)}`;
      if (
        this.#called.has(atMs) ||
        (await this.#demand<{ transaction: unknown }>(path))?.transaction
      )
        times.push(atMs);
    }
    return times;
  }

  #demand<Body>(path: string, input?: object): Promise<Body | undefined> {
    return this.#deps.api.demand<Body>(this.#deps.world, path, input);
  }
}
