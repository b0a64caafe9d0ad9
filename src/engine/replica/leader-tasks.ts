// Starts and stops the background work that only the leader does.
//
// Invariants
//   LT1. A task runs from the moment the no-op entry of this node's term is applied until the node
//        stops leading. So it sees everything that earlier leaders committed.
//   LT2. During a post-restore quarantine (docs/reference/glossary.md), only tasks with `runsInQuarantine`
//        run. The others start when it is released.
//   LT3. Tasks start in the order of their list, and stop in the order in which they started.
//   LT4. No task runs while the cluster is below the previous release's version, so the release that
//        wrote its data can still open that data.

import type { Cancel, Clock, Fatal, Logger } from '../../base/ports.ts';
import type { Term } from '../../raft/index.ts';
import type { Admin } from '../operations/index.ts';
import type { StateReader } from '../state/index.ts';

export type LoggingPart = 'raft' | 'txn' | 'jobs' | 'alerts' | 'webhooks';

/** What a task is given for one term. */
export interface Leader {
  readonly term: Term;
  readonly clock: Clock;
  /** Cluster time: the clock that timestamps Raft log entries. */
  readonly nowMs: () => number;
  /** How far cluster time is ahead of the wall clocks. */
  readonly aheadOfWallMs?: () => number;
  readonly admin: Pick<Admin, 'state' | 'propose'>;
  /** As `Admin.watch`, until the term ends. */
  readonly watch: (collection: { readonly name: string }, listener: () => void) => void;
  /** For range reads. Installing a Raft snapshot replaces the reader, so do not keep it. */
  readonly reader: () => StateReader;
  readonly loggerOf: (part: LoggingPart) => Logger;
  /** Ends the process. For an unreadable state, never for an error that every leader would hit. */
  readonly fatal: Fatal;
}

export interface LeaderTask {
  readonly runsInQuarantine?: boolean;
  start(leader: Leader): RunningTask;
}

export interface RunningTask {
  /** The cluster time of its next work, which a test that skips time must not jump over. */
  readonly nextWakeMs?: number;
  /** Called after each applied entry, on the hot path. */
  applied?(): void;
  /** Must cancel its timers, and propose nothing more. */
  stop(): void;
  /** Called after `stop`. The store stays open until this resolves. */
  stopped?(): Promise<void>;
}

interface LeaderTasksDeps extends Omit<Leader, 'term' | 'watch' | 'admin'> {
  readonly admin: Leader['admin'] & Pick<Admin, 'watch' | 'isOutdated'>;
  readonly isQuarantined: () => boolean;
}

export class LeaderTasks {
  readonly #tasks: readonly LeaderTask[];
  readonly #deps: LeaderTasksDeps;
  #leader: Leader | undefined;
  #waiting: readonly LeaderTask[] = [];
  readonly #running: RunningTask[] = [];
  readonly #watches: Cancel[] = [];
  #stopped: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(tasks: readonly LeaderTask[], deps: LeaderTasksDeps) {
    this.#tasks = tasks;
    this.#deps = deps;
  }

  lead(term: Term): void {
    this.stopLeading();
    if (this.#isClosed) return;
    const watch: Leader['watch'] = (collection, listener) =>
      void this.#watches.push(this.#deps.admin.watch(collection, listener));
    this.#leader = { ...this.#deps, term, watch };
    this.#waiting = this.#tasks;
    this.startWaiting();
  }

  /** To be called when an operator releases the cluster from quarantine, or finalizes an upgrade. */
  startWaiting(): void {
    const leader = this.#leader;
    if (leader === undefined || this.#deps.admin.isOutdated) return;
    const isQuarantined = this.#deps.isQuarantined();
    const due = this.#waiting.filter((task) => !isQuarantined || task.runsInQuarantine === true);
    this.#waiting = this.#waiting.filter((task) => !due.includes(task));
    for (const task of due) this.#running.push(task.start(leader));
  }

  /** The earliest `nextWakeMs` of the running tasks. */
  get nextWakeMs(): number {
    const times = this.#running.map(({ nextWakeMs }) => nextWakeMs ?? Number.POSITIVE_INFINITY);
    return Math.min(...times);
  }

  applied(): void {
    for (const task of this.#running) task.applied?.();
  }

  stopLeading(): void {
    this.#leader = undefined;
    for (const cancel of this.#watches.splice(0)) cancel();
    for (const task of this.#running.splice(0)) {
      task.stop();
      const stopped = task.stopped?.();
      if (stopped !== undefined) this.#stopped = this.#stopped.then(() => stopped);
    }
  }

  /** Resolves when the tasks of all terms have stopped. None starts afterwards. */
  close(): Promise<unknown> {
    this.#isClosed = true;
    this.stopLeading();
    return this.#stopped;
  }
}
