// Injects the planned failures into one run of a test scenario. It intercepts every point at which
// a failure can happen: a call of a service, a code step, or a request to the cluster (point.ts).
//
// Invariants
//   IN1. One point proceeds at a time, when everything else is idle, and parallel ones in a fixed
//        order. So the same plan gives the same run, however long the services' I/O takes.
//   IN2. It only drops, delays and refuses what was really sent, crashes or pauses processes and
//        cancels workflows. Every retry and every compensation is the engine's or the client's own.
//        So every run can also happen in a real cluster.

import { inspect } from 'node:util';
import type { PendingCommit } from '../../client/barrier/commit-channel.ts';
import type { MemoryCluster } from '../cluster.ts';
import type { Failure, FailureKind } from '../types.ts';
import type { Application } from './application.ts';
import { onFirstCommit } from './commits.ts';
import {
  cancelWorkflow,
  type InterceptedOperation,
  interceptCode,
  interceptRequest,
  interceptWork,
  type ServedResponse,
} from './intercepted.ts';
import {
  failuresAt,
  hasEvent,
  isBookkeeping,
  isExternal,
  type Operation,
  operationOf,
} from './point.ts';
import type { Plan, PlannedFailure } from './seed.ts';
import type { Line } from './timeline.ts';
import { failureText, nameOf, operationText, sentence } from './words.ts';

const OUTAGE_MS = 3_600_000;
const OUTAGE_ATTEMPTS = 20;
export const POINTS_MAX = 10_000;

export interface InjectorOptions {
  readonly plan: Plan;
  readonly allow: (failure: Failure) => unknown;
  /** Whether to collect the failures that could extend the plan, in `nextFailures`. */
  readonly collectsNextFailures: boolean;
  readonly attemptsMax: number;
  /** The virtual time by which the run must end. */
  readonly untilMs: number;
}

interface PendingPoint extends InterceptedOperation {
  /** Identifies the operation. It is the same for all attempts, and in all runs. */
  readonly key: string;
  /** It was moved behind the other waiting operations, for the failure `overtaken`. */
  isReordered: boolean;
}

export class Injector {
  readonly lines: Line[] = [];
  readonly failures: Failure[] = [];
  /** The failures that could follow those of the plan. */
  readonly nextFailures: PlannedFailure[] = [];
  /** Why the run was aborted: too many attempts, a faulty `allow`, or too many points. */
  stopped: { readonly stuck: Operation } | { readonly misuse: unknown } | 'long' | undefined;
  readonly #cluster: MemoryCluster;
  readonly #application: Application;
  readonly #options: InjectorOptions;
  readonly #gids: string[] = [];
  /** The gids of typed workflows. */
  readonly #typed = new Set<string>();
  readonly #waiting: PendingPoint[] = [];
  readonly #late: PendingPoint[] = [];
  #concurrent: PendingPoint[] = [];
  readonly #outages = new Map<string, { readonly untilMs: number; attemptsLeft: number }>();
  readonly #seen = new Set<string>();
  readonly #served = new Set<string>();
  /** The attempts of each operation. All counts are reset when a new operation appears. */
  readonly #attempts = new Map<string, number>();
  #pointCount = 0;
  /**
   * The number of slow calls that fake providers (services with idempotency keys) are working on.
   */
  #slowCallCount = 0;

  constructor(cluster: MemoryCluster, application: Application, options: InjectorOptions) {
    this.#cluster = cluster;
    this.#application = application;
    this.#options = options;
    application.report = (text) => this.#report(text);
    cluster.time.onIdle = () => this.#next();
    cluster.network.intercept = (sent) => {
      const operation = operationOf(sent, cluster.network.providerAt(sent.url));
      if (operation === undefined) return cluster.network.deliver(sent);
      return new Promise((resolve, reject) =>
        this.#add(interceptRequest(cluster, sent, operation, { resolve, reject })),
      );
    };
    cluster.polls.intercept = (poll, item) =>
      new Promise((decide) => this.#add(interceptWork(poll, item, decide)));
    cluster.interceptStep = ({ gid, branchId, op }, sender, work) =>
      new Promise((resolve, reject) =>
        this.#add(interceptCode(cluster, { gid, branchId, op, sender, work }, { resolve, reject })),
      );
  }

  /** False if the run has diverged from the one that the plan was made from. */
  get hasFollowedPlan(): boolean {
    return this.failures.length === this.#options.plan.length;
  }

  /** Delivers one call that is still in the network. Returns false if there is none. */
  deliverLate(): boolean {
    const late = this.#late.shift() ?? this.#concurrent.shift();
    if (late !== undefined) void this.#serve(late, `At last, ${nameOf(late.operation)} arrives`);
    return late !== undefined;
  }

  stop(): void {
    this.#cluster.time.onIdle = undefined;
    this.#cluster.network.intercept = undefined;
    this.#cluster.polls.intercept = undefined;
    this.#cluster.interceptStep = undefined;
  }

  #add(intercepted: InterceptedOperation): void {
    const { kind, gid, branchId, op, url } = intercepted.operation;
    if (!this.#gids.includes(gid)) this.#gids.push(gid);
    if (kind === 'request' && (op === 'startWorkflow' || op === 'signalWithStartWorkflow'))
      this.#typed.add(gid);
    const key = [kind, this.#gids.indexOf(gid), branchId, op, url].join(' ');
    this.#waiting.push({ ...intercepted, key, isReordered: false });
  }

  #next(): boolean {
    if (this.stopped !== undefined) return false;
    this.#waiting.sort(comparePoints);
    const point = this.#waiting.shift();
    if (point === undefined) return false;
    if (point.sender?.hasCrashed() === true) return true;
    if (this.#isInOutage(point)) point.disconnect();
    else if (this.#isWithinBounds(point)) this.#deliverOrInject(point);
    return true;
  }

  #isInOutage({ key }: PendingPoint): boolean {
    const outage = this.#outages.get(key);
    if (outage === undefined) return false;
    outage.attemptsLeft -= 1;
    return outage.attemptsLeft > 0 && this.#cluster.time.nowMs < outage.untilMs;
  }

  #isWithinBounds({ key, operation }: PendingPoint): boolean {
    if (!this.#seen.has(key)) this.#attempts.clear();
    if (hasEvent(operation, 'suspend', 'continue')) this.#forgetCallbacks(operation.gid);
    const attempts = (this.#attempts.get(key) ?? 0) + 1;
    this.#attempts.set(key, attempts);
    this.#pointCount += 1;
    if (this.#pointCount > POINTS_MAX) this.stopped = 'long';
    else if (attempts > this.#options.attemptsMax && operation.kind !== 'request') {
      this.stopped = { stuck: operation };
    }
    return this.stopped === undefined;
  }

  /** The workflow has suspended normally, so its next callback is a wake-up and not a retry. */
  #forgetCallbacks(gid: string): void {
    const prefix = `callback ${this.#gids.indexOf(gid)} `;
    for (const key of this.#attempts.keys()) if (key.startsWith(prefix)) this.#attempts.delete(key);
  }

  #deliverOrInject(point: PendingPoint): void {
    const { plan, collectsNextFailures } = this.#options;
    const at = this.#pointCount;
    const planned = plan[this.failures.length];
    const next = planned === undefined && collectsNextFailures ? this.#possibleAt(point) : [];
    const collect = (isCommit: boolean): void => {
      for (const { kind } of next)
        if ((kind === 'failed-commit') === isCommit) this.nextFailures.push({ at, kind });
    };
    collect(false);
    const failure =
      planned?.at === at
        ? this.#possibleAt(point).find(({ kind }) => kind === planned.kind)
        : undefined;
    if (failure === undefined) {
      this.#deliverAndRespond(point, () => collect(true));
      return;
    }
    this.failures.push(failure);
    this.#fail(failure, point);
  }

  #deliverAndRespond(point: PendingPoint, onCommit: (commit: PendingCommit) => void): void {
    void onFirstCommit(onCommit, () => this.#deliver(point)).then(({ respond }) => respond());
  }

  #possibleAt({ operation, sender, key, isReordered }: PendingPoint): readonly Failure[] {
    const { url, branchId, op } = operation;
    const kinds = failuresAt(operation, {
      wasServed: this.#served.has(key),
      hasLateCall: this.#late.length > 0,
      hasConcurrentCall: !isReordered && this.#waiting.length > 0,
      canCrash: sender !== undefined && this.#application.canCrash(sender),
      canPause: this.#canPause(operation),
      canCancel: this.#canCancel(operation.gid),
    });
    const textOf = (kind: FailureKind): string =>
      failureText(kind, operation, this.#late[0]?.operation);
    return kinds
      .map((kind) => ({ kind, url, branchId, op, text: textOf(kind) }))
      .filter((failure) => this.#allows(failure));
  }

  /**
   * Whether everything may be paused until the provider's idempotency keys expire. That requires
   * that no call is in flight, and that half of the run's time is left afterwards.
   */
  #canPause({ provider }: Operation): boolean {
    const remainingMs = this.#options.untilMs - this.#cluster.time.nowMs;
    const isQuiet = this.#late.length === 0 && this.#slowCallCount === 0;
    return isQuiet && provider !== undefined && provider.keyLifetimeMs < remainingMs / 2;
  }

  #canCancel(gid: string): boolean {
    const { node, records } = this.#cluster;
    const isOpen = node.prepared.has(gid) || records.newest(gid) === undefined;
    return this.#typed.has(gid) && node.isReady && isOpen;
  }

  #allows(failure: Failure): boolean {
    try {
      const response = this.#options.allow(failure);
      if (typeof response === 'boolean') return response;
      throw new TypeError(`allow must return true or false, got ${inspect(response)}`);
    } catch (misuse) {
      this.stopped ??= { misuse };
      return false;
    }
  }

  #fail({ kind, text }: Failure, point: PendingPoint): void {
    const { node, time, records } = this.#cluster;
    const { provider } = point.operation;
    const crashProgram = (): void => point.sender && this.#application.crash(point.sender);
    const afterServing = (act: (served: ServedResponse) => void) => (): void =>
      void this.#deliver(point).then((served) => {
        this.#report(`✗ ${text}`);
        act(served);
      });
    const instead = (act: () => void) => (): void => {
      this.#report(`✗ ${text}`);
      act();
    };
    const unserved = (act: () => void) =>
      instead(() => {
        this.#seen.add(point.key);
        act();
        point.disconnect();
      });
    const outage = { untilMs: time.nowMs + OUTAGE_MS, attemptsLeft: OUTAGE_ATTEMPTS };
    const acts: Record<FailureKind, () => void> = {
      'lost-response': afterServing(point.disconnect),
      'lost-request': unserved(() => undefined),
      'failed-commit': instead(() =>
        this.#deliverAndRespond(point, (commit) => {
          commit.fails = true;
        }),
      ),
      refusal: instead(provider === undefined ? point.refuse : () => this.#decline(point)),
      late: unserved(() => this.#delay(point)),
      slow: unserved(() => this.#serveSlowly(point)),
      'server-error': afterServing(point.failAtGateway),
      'key-expiry': afterServing(() => {
        void records.copyEnded().then(() => {
          time.pause(provider?.keyLifetimeMs ?? 0);
          point.disconnect();
        });
      }),
      concurrent: unserved(() => this.#concurrent.push(point)),
      outage: unserved(() => this.#outages.set(point.key, outage)),
      arrival: instead(() => {
        this.#waiting.unshift(point);
        for (const late of this.#late.splice(0, 1))
          void this.#serve(late, `The service gets ${nameOf(late.operation)}`);
      }),
      overtaken: instead(() => this.#waiting.push({ ...point, isReordered: true })),
      'leader-crash': afterServing(() => {
        node.crash();
        point.disconnect();
      }),
      'program-crash': afterServing(crashProgram),
      'early-program-crash': instead(crashProgram),
      cancel: afterServing(({ respond }) => {
        void cancelWorkflow(this.#cluster, point.operation.gid).then(respond, respond);
      }),
    };
    acts[kind]();
  }

  /** The provider stores the decline under the call's idempotency key. */
  #decline(point: PendingPoint): void {
    this.#seen.add(point.key);
    this.#served.add(point.key);
    void point.serve('decline').then(({ respond }) => respond());
  }

  #delay(point: PendingPoint): void {
    const { provider } = point.operation;
    this.#late.push(point);
    if (provider === undefined) return;
    const arrive = (): void => {
      const at = this.#late.indexOf(point);
      if (at === -1) return;
      this.#late.splice(at, 1);
      void this.#serve(point, `At last, ${nameOf(point.operation)} arrives`);
    };
    this.#cluster.time.after(provider.delayMsMax, arrive, true);
  }

  #serveSlowly(point: PendingPoint): void {
    this.#served.add(point.key);
    this.#slowCallCount += 1;
    void point.serve('slow').then(({ text }) => {
      this.#slowCallCount -= 1;
      this.#report(`Only now, the provider finishes ${nameOf(point.operation)} → ${text}`);
    });
  }

  #deliver(point: PendingPoint): Promise<ServedResponse> {
    const { key, operation } = point;
    const served = this.#serve(point, operationText(operation, this.#seen.has(key)));
    this.#seen.add(key);
    const isConcurrent = ({ operation: { gid, branchId } }: PendingPoint): boolean =>
      gid === operation.gid && branchId === operation.branchId;
    for (const slow of this.#concurrent.filter(isConcurrent))
      void this.#serve(slow, `At the same moment, ${nameOf(slow.operation)} arrives`);
    this.#concurrent = this.#concurrent.filter((slow) => !isConcurrent(slow));
    return served;
  }

  async #serve(point: PendingPoint, what: string): Promise<ServedResponse> {
    const line = isBookkeeping(point.operation) ? undefined : this.#report(sentence(what));
    this.#served.add(point.key);
    const served = await point.serve();
    if (line !== undefined && served.text !== '') line.text = `${what} → ${served.text}`;
    return served;
  }

  #report(text: string): Line {
    const line = { atMs: this.#cluster.time.nowMs, text };
    this.lines.push(line);
    return line;
  }
}

/**
 * Orders the waiting points. Signals and cancellations go last, as they usually come when their
 * workflow waits. An early signal is explored as one that overtakes a step.
 */
function comparePoints(one: PendingPoint, other: PendingPoint): number {
  return (
    Number(one.isReordered) - Number(other.isReordered) ||
    Number(isExternal(one.operation)) - Number(isExternal(other.operation)) ||
    Number(one.key > other.key) - Number(one.key < other.key)
  );
}
