// The workflows that a queue has assigned to one worker, from their reservation until their run
// ends. They decide which further workflows the worker gets. Runs that the worker begins by itself
// are not counted.

import { type Isolation, isolationOfLiveRun, leaseHolder, leaseMsOf } from '../patterns/index.ts';
import { lacksPermit, type Transaction } from '../transaction/index.ts';
import { Intake, STARTING_LINE } from './intake.ts';
import type { Place } from './step-line.ts';
import type { Audience } from './wait-list.ts';

/**
 * How many workflows that are suspected of crashing workers may share a worker as a group. The
 * square root of the number of runs on a full worker finds the culprit in the fewest crashes.
 */
const GROUP_SIZE = 32;
const STARTING = { key: STARTING_LINE, row: -1 };
/** The steps of a loop, such as `pay:7` or `item-7`, share a line. */
const STEP_SUFFIX = /[:~\d].*/s;

type Suspicion = Isolation | undefined;

export interface Claim {
  readonly audience: Audience;
  readonly intake: Intake;
  suspicion: Suspicion;
  /** The id of the run, which is set once the run has the lease. */
  run: string | undefined;
  /** When that lease expires, on the dispatcher's clock. */
  endsAtMs: number;
  /**
   * The run's current step. `isPartial` means that the step began before it entered the line, in
   * parallel with another step, so its time in the line is not its duration.
   */
  step: { readonly row: number; readonly place: Place; readonly isPartial?: boolean } | undefined;
}

export class WorkerLoad {
  readonly claims = new Map<string, Claim>();
  readonly #intakes = new Map<string, Intake>();
  readonly #suspects = { recovering: 0, group: 0, alone: 0, culprit: 0 };
  readonly #limitsIntake: boolean;
  readonly #peers: () => readonly WorkerLoad[];

  /** `peers` returns the loads of all workers of the queue. */
  constructor(limitsIntake: boolean, peers: () => readonly WorkerLoad[]) {
    this.#limitsIntake = limitsIntake;
    this.#peers = peers;
  }

  hasRoomFor(audience: Audience): boolean {
    if (audience.kind !== 'workflow') return true;
    const isFull = this.#limitsIntake && this.#intakes.get(audience.workflow)?.hasRoom === false;
    return !isFull && this.mayHost(audience);
  }

  /** Whether the workflow would be isolated enough from this worker's other crash suspects. */
  mayHost({ isolation }: Audience): boolean {
    if (isolation === undefined || isolation === 'recovering') return true;
    const { recovering, group, alone, culprit } = this.#suspects;
    if (alone + culprit > 0) return false;
    if (isolation === 'group') return group < GROUP_SIZE;
    return group === 0 && (isolation === 'alone' || recovering === 0);
  }

  add(gid: string, audience: Audience, nowMs: number): void {
    const intake = this.#intakes.get(audience.workflow) ?? this.#newIntake(audience.workflow);
    intake.count += 1;
    const claim: Claim = {
      audience,
      intake,
      suspicion: undefined,
      run: undefined,
      endsAtMs: Number.POSITIVE_INFINITY,
      step: { row: STARTING.row, place: intake.enter(STARTING.key, nowMs) },
    };
    this.#suspect(claim, audience.isolation);
    this.claims.set(gid, claim);
  }

  delete(gid: string): void {
    const claim = this.claims.get(gid);
    if (claim === undefined) return;
    this.claims.delete(gid);
    claim.intake.count -= 1;
    claim.step?.place.line.leave(claim.step.place, undefined);
    this.#suspect(claim, undefined);
  }

  /**
   * Updates the claim from the state of its delivered workflow. Returns false if the run has ended.
   */
  follow(claim: Claim, workflow: Transaction, nowMs: number): boolean {
    const holder = leaseHolder(workflow);
    claim.run ??= holder;
    const isLive = holder !== undefined && holder === claim.run;
    moveOn(claim, workflow, isLive, nowMs);
    claim.endsAtMs = nowMs + leaseMsOf(workflow.definition);
    this.#suspect(claim, isolationOfLiveRun(workflow));
    return isLive;
  }

  /** Adjusts the limit of each intake, and forgets idle intakes. Call this at intervals. */
  adjust(nowMs: number): void {
    for (const [name, intake] of this.#intakes) {
      if (intake.isForgotten(nowMs)) this.#intakes.delete(name);
      else intake.adjust(nowMs);
    }
  }

  #newIntake(name: string): Intake {
    const intake = new Intake(() => this.#peers().flatMap((peer) => peer.#intakes.get(name) ?? []));
    this.#intakes.set(name, intake);
    return intake;
  }

  #suspect(claim: Claim, suspicion: Suspicion): void {
    if (claim.suspicion !== undefined) this.#suspects[claim.suspicion] -= 1;
    if (suspicion !== undefined) this.#suspects[suspicion] += 1;
    claim.suspicion = suspicion;
  }
}

/** Puts the run into the line of its latest open step. */
function moveOn(claim: Claim, workflow: Transaction, isLive: boolean, nowMs: number): void {
  const { definition, state } = workflow;
  const { step } = claim;
  const row = isLive ? latestOpenStep(workflow) : undefined;
  const isStarting = row === undefined && isLive && state.lease?.seq === 0;
  if (isStarting || row === step?.row) return;
  const hasEnded = state.branches[step?.row ?? STARTING.row]?.status !== 'prepared';
  step?.place.line.leave(step.place, hasEnded && step.isPartial !== true ? nowMs : undefined);
  claim.step = undefined;
  if (row === undefined) return;
  const key = definition.branches[row]?.branchId.replace(STEP_SUFFIX, '') ?? '';
  const isPartial = step !== undefined && row < step.row;
  claim.step = { row, place: claim.intake.enter(key, nowMs), isPartial };
}

/**
 * Returns the row of the latest running step. A step that waits for its retry, or for a limit of
 * its service, is not running.
 */
function latestOpenStep({ definition, state }: Transaction): number | undefined {
  const row = state.branches.findLastIndex(
    (progress, at) =>
      progress.status === 'prepared' &&
      definition.branches[at]?.op === 'action' &&
      (progress.retryAtMs ?? 0) <= state.updateTimeMs &&
      !lacksPermit(progress),
  );
  return row < 0 ? undefined : row;
}
