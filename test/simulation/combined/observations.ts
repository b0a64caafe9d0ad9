// What the public API has told clients and operators, and what those have done.

import type { Step } from './plans.ts';
import type { World } from './world.ts';

export const TRY_CANCEL_REASON = 'all or nothing';

export interface Effect {
  readonly gid: string;
  readonly step: string;
  readonly state: string;
}

/** The status of a transaction. */
export interface Report {
  /** A latecomer asks after the retention, and is told only the outcome. */
  readonly to: 'client' | 'parent' | 'latecomer';
  readonly gid: string;
  readonly status: string;
  readonly reason?: string | undefined;
  readonly outcome?: string | undefined;
  readonly effects?: readonly Effect[] | undefined;
  readonly untakenSignalCount?: number;
}

/** What a query has said about the progress of a workflow (plans.ts). Version 0: it has none. */
export interface ProgressReading {
  readonly gid: string;
  readonly status: string;
  readonly value: number;
  readonly version: number;
  readonly askedMs: number;
}

export interface Preview {
  readonly changed: boolean;
  readonly statusAfter: string;
  readonly summary: string;
  readonly warnings: readonly string[];
  readonly compensated: { readonly branchIds: readonly string[] };
  readonly notUndone: { readonly branchIds: readonly string[] };
  readonly family?: {
    readonly members: readonly {
      readonly gid: string;
      readonly relation: string;
      readonly effect: string;
    }[];
  };
  readonly planHash: string;
}

export interface Repair {
  readonly gid: string;
  readonly action: string;
  /** Unique, so that the failures that it causes can be traced to it. */
  readonly reason: string;
  readonly step: Step | undefined;
  readonly input: {
    readonly op?: string;
    readonly outcome?: string;
    readonly rollBackParent?: boolean;
  };
  readonly preview: Preview;
  /** Undefined: the response was lost, so it may or may not have been made. */
  readonly result: Preview | undefined;
}

export type Timed<T> = T & { readonly atMs: number };

export interface Period {
  readonly fromMs: number;
  untilMs: number;
}

export function isFinal(status: string | undefined): boolean {
  return status === 'succeed' || status === 'failed';
}

export class Observations {
  /** When each root was first sent to the cluster. */
  readonly startedMs = new Map<string, number>();
  /** The first report of each status. */
  reports: Timed<Report>[] = [];
  repairs: Timed<Repair>[] = [];
  progress: Timed<ProgressReading>[] = [];
  /** Those that were neither pending nor too late. */
  cancellations: Timed<{ readonly gid: string }>[] = [];
  acceptedSignals: Timed<{ readonly gid: string; readonly item: string }>[] = [];
  /** When signals were sent or acknowledged, whatever became of them. */
  readonly signalTimes: number[] = [];
  readonly takenSignals = new Set<string>();
  /** When a service was certainly paused. */
  readonly pauses: (Period & { readonly service: string })[] = [];
  /** The periods of which a restore has lost every record, and the repairs that were made in them. */
  readonly losses: Period[] = [];
  readonly lostRepairs: Repair[] = [];
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  report(report: Report): void {
    const { to, gid, status, outcome, effects = [], reason = '' } = report;
    if (this.reports.some((one) => one.to === to && one.gid === gid && one.status === status))
      return;
    this.reports.push({ ...report, atMs: this.#world.nowMs });
    const listed = effects.map((effect) => `${effect.gid}/${effect.step} ${effect.state}`);
    const kind = status === 'failed' && outcome !== undefined ? `failed.${outcome}` : status;
    // A reason can quote an idempotency key, which is random.
    const text = reason.replace(/[\da-f-]{36}/g, 'KEY');
    this.#world.note(`${to}.${kind}`, `${gid} [${listed.join(', ')}] ${text}`);
  }

  /** Call it when the query is sent, and its result with the response. */
  readsProgress(): (reading: Omit<ProgressReading, 'askedMs'>) => void {
    const askedMs = this.#world.nowMs;
    return (reading) => this.progress.push({ ...reading, askedMs, atMs: this.#world.nowMs });
  }

  endOf(gid: string): Timed<Report> | undefined {
    return this.reports.find(
      (one) => one.to === 'client' && one.gid === gid && isFinal(one.status),
    );
  }

  isLost(atMs: number): boolean {
    return this.losses.some(({ fromMs, untilMs }) => fromMs <= atMs && atMs <= untilMs);
  }

  /** The cluster goes back to that time, and so is not bound by what it has said since. */
  loseSince(fromMs: number): void {
    const isKept = ({ atMs }: Timed<object>): boolean => atMs < fromMs;
    this.losses.push({ fromMs, untilMs: this.#world.nowMs });
    this.lostRepairs.push(...this.repairs.filter((repair) => !isKept(repair)));
    this.reports = this.reports.filter(isKept);
    this.repairs = this.repairs.filter(isKept);
    this.progress = this.progress.filter(isKept);
    this.cancellations = this.cancellations.filter(isKept);
    this.acceptedSignals = this.acceptedSignals.filter(isKept);
    for (const pause of this.pauses) pause.untilMs = Math.min(pause.untilMs, fromMs);
  }
}
