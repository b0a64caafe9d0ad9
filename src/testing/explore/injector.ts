// Takes every point of one run in turn, and makes the planned failures happen.
//
// Invariants
//   IN1. One point goes on at a time, when everything else is at rest, and parallel ones in a fixed
//        order. So the same plan gives the same run, however long the services' I/O takes.
//   IN2. It only drops, delays and refuses what was really sent, crashes or pauses processes and
//        cancels workflows. Every repeat and every compensation is the engine's or the client's own.
//        So a real cluster can do the same.

import { inspect } from 'node:util';
import type { MemoryCluster } from '../cluster.ts';
import type { Failure, FailureKind } from '../types.ts';
import {
  cancelWorkflow,
  type Passage,
  passageOfSent,
  passageOfStep,
  type Served,
} from './passage.ts';
import {
  failuresAt,
  hasEvent,
  isBookkeeping,
  isFromOutside,
  type Place,
  placeOf,
} from './point.ts';
import type { Program } from './program.ts';
import type { Plan, Planned } from './seed.ts';
import type { Line } from './story.ts';
import { failureText, happening, nameOf, sentence } from './words.ts';

const OUTAGE_MS = 3_600_000;
const OUTAGE_ATTEMPTS = 20;
export const POINTS_MAX = 10_000;

export interface InjectorOptions {
  readonly plan: Plan;
  readonly allow: (failure: Failure) => unknown;
  /** Whether to collect `further`. */
  readonly looksFurther: boolean;
  readonly attemptsMax: number;
  /** The virtual time by which the run must end. */
  readonly untilMs: number;
}

interface Waiting extends Passage {
  /** Identifies the operation. It is the same for all attempts, and in all runs. */
  readonly key: string;
  isOvertaken: boolean;
}

export class Injector {
  readonly lines: Line[] = [];
  readonly failures: Failure[] = [];
  /** The failures that could follow those of the plan. */
  readonly further: Planned[] = [];
  /** Why the run was given up. */
  stopped: { readonly stuck: Place } | { readonly misuse: unknown } | 'long' | undefined;
  readonly #cluster: MemoryCluster;
  readonly #program: Program;
  readonly #options: InjectorOptions;
  readonly #gids: string[] = [];
  /** The gids of typed workflows. */
  readonly #typed = new Set<string>();
  readonly #waiting: Waiting[] = [];
  readonly #late: Waiting[] = [];
  #slow: Waiting[] = [];
  readonly #outages = new Map<string, { readonly untilMs: number; attemptsLeft: number }>();
  readonly #seen = new Set<string>();
  readonly #served = new Set<string>();
  /** The attempts of each operation since the last new one. */
  readonly #attempts = new Map<string, number>();
  #pointCount = 0;
  /** The number of slow calls that providers are working on. */
  #workingCount = 0;

  constructor(cluster: MemoryCluster, program: Program, options: InjectorOptions) {
    this.#cluster = cluster;
    this.#program = program;
    this.#options = options;
    program.tell = (text) => this.#tell(text);
    cluster.time.onRest = () => this.#next();
    cluster.network.intercept = (sent) => {
      const place = placeOf(sent, cluster.network.providerAt(sent.url));
      if (place === undefined) return cluster.network.deliver(sent);
      return new Promise((resolve, reject) =>
        this.#add(passageOfSent(cluster, sent, place, { resolve, reject })),
      );
    };
    cluster.interceptStep = ({ gid, branchId, op }, sender, work) =>
      new Promise((resolve, reject) =>
        this.#add(passageOfStep(cluster, { gid, branchId, op, sender, work }, { resolve, reject })),
      );
  }

  /** False if the run has diverged from the one that the plan was made from. */
  get hasFollowedPlan(): boolean {
    return this.failures.length === this.#options.plan.length;
  }

  /** Delivers one call that is still in the network. Returns false if there is none. */
  deliverLate(): boolean {
    const late = this.#late.shift() ?? this.#slow.shift();
    if (late !== undefined) void this.#serve(late, `At last, ${nameOf(late.place)} arrives`);
    return late !== undefined;
  }

  stop(): void {
    this.#cluster.time.onRest = undefined;
    this.#cluster.network.intercept = undefined;
    this.#cluster.interceptStep = undefined;
  }

  #add(passage: Passage): void {
    const { kind, gid, branchId, op, url } = passage.place;
    if (!this.#gids.includes(gid)) this.#gids.push(gid);
    if (kind === 'request' && op === 'startWorkflow') this.#typed.add(gid);
    const key = [kind, this.#gids.indexOf(gid), branchId, op, url].join(' ');
    this.#waiting.push({ ...passage, key, isOvertaken: false });
  }

  #next(): boolean {
    if (this.stopped !== undefined) return false;
    this.#waiting.sort(inTurn);
    const point = this.#waiting.shift();
    if (point === undefined) return false;
    if (point.sender?.isGone() === true) return true;
    if (this.#isInOutage(point)) point.breakOff();
    else if (this.#isWithinBounds(point)) this.#pass(point);
    return true;
  }

  #isInOutage({ key }: Waiting): boolean {
    const outage = this.#outages.get(key);
    if (outage === undefined) return false;
    outage.attemptsLeft -= 1;
    return outage.attemptsLeft > 0 && this.#cluster.time.nowMs < outage.untilMs;
  }

  #isWithinBounds({ key, place }: Waiting): boolean {
    if (!this.#seen.has(key)) this.#attempts.clear();
    if (hasEvent(place, 'suspend', 'continue')) this.#forgetCallbacks(place.gid);
    const attempts = (this.#attempts.get(key) ?? 0) + 1;
    this.#attempts.set(key, attempts);
    this.#pointCount += 1;
    if (this.#pointCount > POINTS_MAX) this.stopped = 'long';
    else if (attempts > this.#options.attemptsMax && place.kind !== 'request') {
      this.stopped = { stuck: place };
    }
    return this.stopped === undefined;
  }

  /** The workflow has suspended normally, so its next callback is a wake-up and not a retry. */
  #forgetCallbacks(gid: string): void {
    const prefix = `callback ${this.#gids.indexOf(gid)} `;
    for (const key of this.#attempts.keys()) if (key.startsWith(prefix)) this.#attempts.delete(key);
  }

  #pass(point: Waiting): void {
    const { plan, looksFurther } = this.#options;
    const at = this.#pointCount;
    const planned = plan[this.failures.length];
    if (planned === undefined && looksFurther) {
      for (const { kind } of this.#possibleAt(point)) this.further.push({ at, kind });
    }
    const failure =
      planned?.at === at
        ? this.#possibleAt(point).find(({ kind }) => kind === planned.kind)
        : undefined;
    if (failure === undefined) {
      void this.#deliver(point).then(({ respond }) => respond());
      return;
    }
    this.failures.push(failure);
    this.#fail(failure, point);
  }

  #possibleAt({ place, sender, key, isOvertaken }: Waiting): readonly Failure[] {
    const { url, branchId, op } = place;
    const kinds = failuresAt(place, {
      wasServed: this.#served.has(key),
      hasLateCall: this.#late.length > 0,
      hasRival: !isOvertaken && this.#waiting.length > 0,
      canCrash: sender !== undefined && this.#program.canCrash(sender),
      canPause: this.#canPause(place),
      canCancel: this.#canCancel(place.gid),
    });
    const textOf = (kind: FailureKind): string => failureText(kind, place, this.#late[0]?.place);
    return kinds
      .map((kind) => ({ kind, url, branchId, op, text: textOf(kind) }))
      .filter((failure) => this.#allows(failure));
  }

  /**
   * A pause needs that no call is in flight for that long, and that the run keeps half of its time.
   */
  #canPause({ provider }: Place): boolean {
    const leftMs = this.#options.untilMs - this.#cluster.time.nowMs;
    const isQuiet = this.#late.length === 0 && this.#workingCount === 0;
    return isQuiet && provider !== undefined && provider.keyLifetimeMs < leftMs / 2;
  }

  #canCancel(gid: string): boolean {
    const { node, records } = this.#cluster;
    const isOpen = node.prepared.has(gid) || records.newest(gid) === undefined;
    return this.#typed.has(gid) && node.isReady && isOpen;
  }

  #allows(failure: Failure): boolean {
    try {
      const answer = this.#options.allow(failure);
      if (typeof answer === 'boolean') return answer;
      throw new TypeError(`allow must return true or false, got ${inspect(answer)}`);
    } catch (misuse) {
      this.stopped ??= { misuse };
      return false;
    }
  }

  #fail({ kind, text }: Failure, point: Waiting): void {
    const { node, time, records } = this.#cluster;
    const { provider } = point.place;
    const crashProgram = (): void => point.sender && this.#program.crash(point.sender);
    const afterServing = (act: (served: Served) => void) => (): void =>
      void this.#deliver(point).then((served) => {
        this.#tell(`✗ ${text}`);
        act(served);
      });
    const instead = (act: () => void) => (): void => {
      this.#tell(`✗ ${text}`);
      act();
    };
    const unserved = (act: () => void) =>
      instead(() => {
        this.#seen.add(point.key);
        act();
        point.breakOff();
      });
    const outage = { untilMs: time.nowMs + OUTAGE_MS, attemptsLeft: OUTAGE_ATTEMPTS };
    const acts: Record<FailureKind, () => void> = {
      'lost-response': afterServing(point.breakOff),
      'lost-request': unserved(() => undefined),
      refusal: instead(provider === undefined ? point.refuse : () => this.#decline(point)),
      late: unserved(() => this.#delay(point)),
      slow: unserved(() => this.#serveSlowly(point)),
      'server-error': afterServing(point.failAtGateway),
      'key-expiry': afterServing(() => {
        void records.copyEnded().then(() => {
          time.pause(provider?.keyLifetimeMs ?? 0);
          point.breakOff();
        });
      }),
      concurrent: unserved(() => this.#slow.push(point)),
      outage: unserved(() => this.#outages.set(point.key, outage)),
      arrival: instead(() => {
        this.#waiting.unshift(point);
        for (const late of this.#late.splice(0, 1))
          void this.#serve(late, `The service gets ${nameOf(late.place)}`);
      }),
      overtaken: instead(() => this.#waiting.push({ ...point, isOvertaken: true })),
      'leader-crash': afterServing(() => {
        node.crash();
        point.breakOff();
      }),
      'program-crash': afterServing(crashProgram),
      'early-program-crash': instead(crashProgram),
      cancel: afterServing(({ respond }) => {
        void cancelWorkflow(this.#cluster, point.place.gid).then(respond, respond);
      }),
    };
    acts[kind]();
  }

  /** The provider stores the decline under the call's key. */
  #decline(point: Waiting): void {
    this.#seen.add(point.key);
    this.#served.add(point.key);
    void point.serve('decline').then(({ respond }) => respond());
  }

  #delay(point: Waiting): void {
    const { provider } = point.place;
    this.#late.push(point);
    if (provider === undefined) return;
    const arrive = (): void => {
      const at = this.#late.indexOf(point);
      if (at === -1) return;
      this.#late.splice(at, 1);
      void this.#serve(point, `At last, ${nameOf(point.place)} arrives`);
    };
    this.#cluster.time.after(provider.delayMsMax, arrive, true);
  }

  #serveSlowly(point: Waiting): void {
    this.#served.add(point.key);
    this.#workingCount += 1;
    void point.serve('slow').then(({ text }) => {
      this.#workingCount -= 1;
      this.#tell(`Only now, the provider finishes ${nameOf(point.place)} → ${text}`);
    });
  }

  #deliver(point: Waiting): Promise<Served> {
    const { key, place } = point;
    const served = this.#serve(point, happening(place, this.#seen.has(key)));
    this.#seen.add(key);
    const isRival = ({ place: { gid, branchId } }: Waiting): boolean =>
      gid === place.gid && branchId === place.branchId;
    for (const slow of this.#slow.filter(isRival))
      void this.#serve(slow, `At the same moment, ${nameOf(slow.place)} arrives`);
    this.#slow = this.#slow.filter((slow) => !isRival(slow));
    return served;
  }

  async #serve(point: Waiting, what: string): Promise<Served> {
    const line = isBookkeeping(point.place) ? undefined : this.#tell(sentence(what));
    this.#served.add(point.key);
    const served = await point.serve();
    if (line !== undefined && served.text !== '') line.text = `${what} → ${served.text}`;
    return served;
  }

  #tell(text: string): Line {
    const line = { atMs: this.#cluster.time.nowMs, text };
    this.lines.push(line);
    return line;
  }
}

/** A signal usually comes when its workflow waits. It is early if it overtakes a step. */
function inTurn(one: Waiting, other: Waiting): number {
  return (
    Number(one.isOvertaken) - Number(other.isOvertaken) ||
    Number(isFromOutside(one.place)) - Number(isFromOutside(other.place)) ||
    Number(one.key > other.key) - Number(one.key < other.key)
  );
}
