// Two days of a random schedule, with a model of what it owes. Every few minutes it checks:
//
//   RUNS     An acknowledged trigger, backfill or repeat starts after a bounded number of other runs (OQ17).
//   SHOWN    If it is dropped instead, the list of problems says so until somebody acts.
//   REPEAT   An occurrence can be repeated exactly if all its runs were rolled back, also after their retention.
//   TIME     A schedule that no current program has declared gives each trigger a gid with its time.
//   LISTED   A schedule that is far behind, has lost periods or keeps failing fails `assent check`.
//   QUIET    No other schedule fails it.

import { changeToken } from '../../../../src/engine/authorization/index.ts';
import { isFinal } from '../../../../src/engine/transaction/index.ts';
import {
  acknowledgeSchedule,
  backfillSchedule,
  type Declaration,
  declareSchedule,
  deleteSchedule,
  pauseSchedule,
  resumeSchedule,
  triggerSchedule,
} from '../../../../src/features/schedules/commands.ts';
import { repeatsOf } from '../../../../src/features/schedules/repeats.ts';
import { gidOfOccurrence, gidOfQueued } from '../../../../src/features/schedules/schedule.ts';
import { Prng } from '../../../simulation/prng.ts';
import { DAY_MS, DEFAULTS, START_MS, sagaInput } from '../../engine/machine/fixtures.ts';
import { declarationOf, HOUR_MS, ID, OPERATOR, ScheduledReplica } from './fixture.ts';

const MINUTE_MS = 60_000;
const TICK_MS = 5 * MINUTE_MS;
const KEY = 'shop-key';
const OVERLAPS = ['skip', 'buffer_one', 'buffer_all', 'cancel_other', 'allow_all'] as const;

/** A run that the cluster has acknowledged. */
interface Owed {
  /** The trigger's id, or the occurrence's time. */
  readonly request: string | number;
  readonly atMs: number;
  /** How many more runs may start before it. */
  patience: number;
}

interface Running {
  readonly startedMs: number;
  readonly endMs: number;
}

class Story {
  readonly violations = new Map<string, string>();
  readonly #node = new ScheduledReplica();
  readonly #random: Prng;
  readonly #declaration: Partial<Declaration>;
  readonly #everyMs: number;
  readonly #runMs: number;
  readonly #failureRate: number;
  readonly #actions: readonly (() => unknown)[];
  readonly #owed = new Map<string, Owed>();
  readonly #dropped = new Set<Owed['request']>();
  readonly #missed = new Set<number>();
  readonly #running = new Map<string, Running>();
  readonly #endings = new Map<string, 'succeed' | 'failed'>();
  #lastGid = '';
  /** When each run since the last success has failed. */
  #failures: number[] = [];
  #isRestored = false;
  #isRevoked = false;

  constructor(seed: number) {
    const random = new Prng(`schedule promises/${seed}`);
    this.#random = random;
    this.#everyMs = random.pick([10, 30, 60]) * MINUTE_MS;
    this.#runMs = this.#everyMs * random.pick([0.3, 0.3, 1.2, 1.7, 12]);
    this.#failureRate = random.pick([0, 0.3, 0.3, 1]);
    const { template } = declarationOf();
    const key = random.chance(0.2) ? ({ concurrencyKey: KEY, isRefusedIfHeld: true } as const) : {};
    const extensions = { ...key, gidRetentionMsMin: 90 * DAY_MS };
    this.#declaration = {
      spec: { everyMs: this.#everyMs, offsetMs: 0 },
      overlap: OVERLAPS[seed % OVERLAPS.length]!,
      catchupWindowMs: random.pick([20 * MINUTE_MS, 5 * HOUR_MS, DAY_MS]),
      template: { ...template, options: { extensions } },
      hasStableGids: random.chance(0.7) || undefined,
    };
    const rare = [
      () => this.#restore(),
      () => this.#revoke(),
      () => this.#delete(),
      () => this.#outage(),
    ];
    const usual = [
      () => this.#trigger(),
      () => this.#backfill(),
      () => this.#togglePause(),
      () => this.#acknowledge(),
      () => this.#holdKey(),
      () => this.#purge(),
    ];
    // Leaving some out lets the others meet more often.
    this.#actions = [
      ...rare.filter(() => random.chance(0.3)),
      ...usual.filter(() => random.chance(0.7)).flatMap((action) => [action, action, action]),
      () => this.#trigger(),
    ];
  }

  async run(): Promise<void> {
    const node = this.#node;
    node.declare(this.#declaration);
    while (node.nowMs < START_MS + 2 * DAY_MS) {
      node.nowMs += TICK_MS - (node.nowMs % TICK_MS);
      this.#endRuns();
      this.#settle();
      if (this.#random.chance(0.15)) await this.#random.pick(this.#actions)();
      this.#settle();
      await this.#checkHealth();
    }
  }

  #violate(promise: string, text: string): void {
    const minutes = Math.round((this.#node.nowMs - START_MS) / MINUTE_MS);
    if (!this.violations.has(promise))
      this.violations.set(promise, `after ${minutes} min: ${text}`);
  }

  #endRuns(): void {
    for (const [gid, { endMs }] of this.#running) {
      if (endMs > this.#node.nowMs) continue;
      const status = this.#random.chance(this.#failureRate) ? 'failed' : 'succeed';
      this.#node.end(gid, status);
      this.#running.delete(gid);
      if (gid.startsWith('holder')) continue;
      this.#endings.set(gid, status);
      this.#failures = status === 'failed' ? [...this.#failures, this.#node.nowMs] : [];
    }
  }

  /** Acts as the leader's task, and notes what each step does. */
  #settle(): void {
    const node = this.#node;
    for (let before = node.schedule; before.dueMs < node.nowMs + 1_000; ) {
      node.nowMs = Math.max(node.nowMs, before.dueMs);
      node.take(node.plan());
      const after = node.schedule;
      if (after.counts.started > before.counts.started) this.#noteStart(after.run!.gid);
      if (
        after.counts.missed + after.counts.in_doubt >
        before.counts.missed + before.counts.in_doubt
      )
        for (let atMs = before.nextMs!; atMs <= after.cursorMs; atMs += this.#everyMs)
          this.#missed.add(atMs);
      before = after;
    }
    this.#noteDrops();
  }

  #noteStart(gid: string): void {
    const { nowMs } = this.#node;
    if (this.#endings.has(gid)) this.#violate('REPEAT', `${gid} runs twice`);
    this.#lastGid = gid;
    this.#running.set(gid, { startedMs: nowMs, endMs: nowMs + this.#runMs });
    this.#owed.delete(gid);
    for (const [waiting, owed] of this.#owed) {
      owed.patience -= 1;
      if (owed.patience < 0 && this.#queuedGids.includes(waiting))
        this.#violate('RUNS', `${waiting} is passed over`);
    }
  }

  get #queuedGids(): readonly string[] {
    return this.#node.schedule.queue.map((queued) => gidOfQueued(ID, queued));
  }

  #noteDrops(): void {
    const queued = this.#queuedGids;
    for (const [gid, { request }] of this.#owed) {
      if (queued.includes(gid)) continue;
      this.#owed.delete(gid);
      this.#dropped.add(request);
    }
  }

  #owe(gid: string, request: Owed['request']): void {
    const place = this.#queuedGids.indexOf(gid);
    if (place < 0 || this.#owed.has(gid)) return;
    this.#owed.set(gid, { request, atMs: this.#node.nowMs, patience: 2 * place + 1 });
    this.#dropped.delete(request);
    if (typeof request === 'number') this.#missed.delete(request);
  }

  #trigger(): void {
    if (this.#isRevoked) return;
    const dropped = [...this.#dropped].find((request) => typeof request === 'string');
    const requestId =
      dropped !== undefined && this.#random.chance(0.5)
        ? dropped
        : this.#random.int(1e9).toString(16);
    const gid = this.#node.propose(
      triggerSchedule,
      { id: ID, requestId, hash: requestId },
      OPERATOR,
    );
    if (!this.#declaration.hasStableGids && !/Z-t\d+$/.test(gid)) this.#violate('TIME', gid);
    this.#owe(gid, requestId);
  }

  async #backfill(): Promise<void> {
    if (this.#isRevoked) return;
    const node = this.#node;
    const fromMs =
      node.nowMs - (node.nowMs % this.#everyMs) - (2 + this.#random.int(8)) * this.#everyMs;
    const times = [0, 1, 2, 3].map((count) => fromMs + count * this.#everyMs);
    const repeats = await repeatsOf(node.replica.store, ID, times.slice(0, -1));
    const request = { id: ID, spec: node.schedule.spec, times, repeats, includesInDoubt: true };
    for (const [at, state] of node.propose(backfillSchedule, request, OPERATOR).entries()) {
      const timeMs = times[at]!;
      const first = gidOfOccurrence(ID, timeMs);
      const runs = [...this.#endings.keys(), ...this.#running.keys()].filter(
        (gid) => gid === first || gid.startsWith(`${first}-t0`),
      );
      const isRolledBack =
        runs.length > 0 && runs.every((gid) => this.#endings.get(gid) === 'failed');
      if (isRolledBack !== timeMs in repeats)
        this.#violate(
          'REPEAT',
          `${first} is ${state}, and ${isRolledBack ? 'was' : 'was not'} rolled back`,
        );
      if (state === 'queued') this.#owe(repeats[timeMs] ?? first, timeMs);
    }
  }

  #togglePause(): void {
    const resumes = this.#isRestored || this.#node.schedule.paused !== null;
    this.#node.propose(resumes ? resumeSchedule : pauseSchedule, { id: ID }, OPERATOR);
    this.#isRestored = false;
  }

  #acknowledge(): void {
    this.#node.propose(acknowledgeSchedule, { id: ID }, OPERATOR);
    this.#forgetLosses();
  }

  #forgetLosses(): void {
    this.#dropped.clear();
    this.#missed.clear();
    this.#failures = [];
  }

  #holdKey(): void {
    const { nowMs } = this.#node;
    const gid = `holder-${nowMs}`;
    const options = { extensions: { concurrencyKey: KEY, isRefusedIfHeld: true } } as const;
    if (this.#node.submit(sagaInput(gid, 1, { options })).kind === 'success')
      this.#running.set(gid, { startedMs: nowMs, endMs: nowMs + HOUR_MS });
  }

  /** Deletes the records of the ended runs, as the end of their retention does. */
  #purge(): void {
    const node = this.#node;
    const { nowMs } = node;
    const gids = [...this.#endings.keys()].filter((gid) =>
      isFinal(node.find(gid)?.state.status ?? 'prepared'),
    );
    node.nowMs += DEFAULTS.retentionMs + 1;
    node.apply({ kind: 'purge', gids });
    node.nowMs = nowMs;
  }

  #outage(): void {
    this.#node.nowMs += 3 * HOUR_MS;
  }

  #restore(): void {
    this.#node.restore();
    this.#node.operate({ kind: 'releaseQuarantine' });
    this.#node.take();
    this.#isRestored = true;
  }

  /** Revokes the owner's token, or declares the schedule with a new one. */
  #revoke(): void {
    const node = this.#node;
    this.#isRevoked = !this.#isRevoked;
    if (this.#isRevoked)
      node.propose(changeToken, { name: 'shop', basedOn: null, token: null }, OPERATOR);
    else {
      node.setToken('next', null, node.nowMs);
      this.#declare();
    }
  }

  #declare(): void {
    this.#node.propose(declareSchedule, { ...declarationOf(), ...this.#declaration });
  }

  async #delete(): Promise<void> {
    if (this.#isRevoked) return;
    const node = this.#node;
    const [gid] = this.#queuedGids;
    node.propose(deleteSchedule, { id: ID }, OPERATOR);
    const listed = await node.problems();
    if (gid !== undefined && !listed.some(({ message }) => message.includes(gid)))
      this.#violate('SHOWN', `a delete has dropped ${gid}`);
    this.#owed.clear();
    this.#forgetLosses();
    this.#isRestored = false;
    this.#lastGid = '';
    this.#declare();
  }

  /** Why `assent check` must fail, and why it may. */
  #causes(): Record<'must' | 'may', readonly string[]> {
    const { nowMs, schedule } = this.#node;
    const isPaused = schedule.paused !== null;
    const lateMs = isPaused ? 0 : nowMs - (schedule.nextMs ?? nowMs);
    const owed = [...this.#owed.values()];
    const triggerMs =
      nowMs - (owed.find(({ request }) => typeof request === 'string')?.atMs ?? nowMs);
    const ageMs = nowMs - (this.#running.get(this.#lastGid)?.startedMs ?? nowMs);
    const failingMs = isPaused || this.#failures.length < 3 ? 0 : nowMs - this.#failures[0]!;
    const holdsUp = schedule.overlap !== 'allow_all' && (owed.length > 0 || lateMs > 0);
    const causesAt = (slackMs: number, isHeldUp: boolean): readonly string[] =>
      Object.entries({
        missed: this.#missed.size > 0,
        dropped: this.#dropped.size > 0,
        behind: Math.max(lateMs, triggerMs) > HOUR_MS + slackMs,
        stalled: isHeldUp && ageMs > HOUR_MS + slackMs,
        failing: failingMs > 10 * MINUTE_MS + slackMs,
        stopped: !isPaused && (this.#isRestored || this.#isRevoked),
      }).flatMap(([cause, holds]) => (holds ? [cause] : []));
    return { must: causesAt(TICK_MS, holdsUp), may: causesAt(-TICK_MS, !isPaused || holdsUp) };
  }

  async #checkHealth(): Promise<void> {
    const problems = await this.#node.problems();
    const kinds = problems.flatMap(({ kind, severity }) => (severity === 'problem' ? [kind] : []));
    const { must, may } = this.#causes();
    for (const cause of must) {
      // A stopped or stalled schedule is also behind, and one entry says so.
      const isListed = ['missed', 'dropped', 'failing'].includes(cause)
        ? kinds.includes(`schedule_${cause}`)
        : kinds.some((kind) => !/missed|dropped|failing/.test(kind));
      if (!isListed) this.#violate(cause === 'dropped' ? 'SHOWN' : `LISTED ${cause}`, kinds.join());
    }
    for (const kind of kinds) {
      const cause = kind.replace('schedule_', '').replace(/restored|revoked/, 'stopped');
      if (!may.includes(cause)) this.#violate('QUIET', kind);
    }
  }
}

/** The first violation of each promise. */
export async function violationsOf(seed: number): Promise<Record<string, string>> {
  const story = new Story(seed);
  await story.run();
  return Object.fromEntries(story.violations);
}
