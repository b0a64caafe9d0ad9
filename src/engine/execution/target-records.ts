// The replicated record of a target service: an operator's pause, its rate and concurrency limits,
// and its availability.
//
// Invariants
//   TR2. A pause ends at its time without a command. Every reader passes a record through
//        `targetAsOf`.

import { Catalog } from '../state/index.ts';
import { hasPrefix } from '../transaction/index.ts';

export interface TargetPause {
  readonly by: string;
  readonly reason: string;
  readonly sinceMs: number;
  readonly untilMs: number | null;
}

/** Null: there is no such limit, or the configured default applies. */
export interface TargetLimits {
  readonly callsPerSecond: number | null;
  readonly concurrency: number | null;
  /** The calls per second at which the backlog drains after a pause or an outage. */
  readonly releasePerSecond: number | null;
}

export interface CallRules {
  readonly pause: TargetPause | null;
  readonly limits: TargetLimits;
  /**
   * When calls last resumed after a pause or an outage. Calls waiting since before are the backlog.
   */
  readonly backMs: number;
}

/** For the calls whose path has this prefix, in addition to the rules of their target. */
export interface PathRules extends CallRules {
  readonly path: string;
}

export interface TargetRecord extends CallRules {
  readonly target: string;
  /** When the target's circuit breaker opened. Null while it is closed. */
  readonly downSinceMs: number | null;
  /** An operator has changed the record, so it is kept longer than automatic records. */
  readonly wasDirected: boolean;
  readonly paths?: readonly PathRules[];
}

/** The replicated pauses, limits and availability of target services, by target. */
export const TARGETS = new Catalog<TargetRecord>('targets', 500);

export function defaultTargetRecord(target: string): TargetRecord {
  const limits = { callsPerSecond: null, concurrency: null, releasePerSecond: null };
  return { target, pause: null, limits, downSinceMs: null, backMs: 0, wasDirected: false };
}

export function targetAsOf(record: TargetRecord, nowMs: number): TargetRecord {
  const current = rulesAsOf(record, nowMs);
  if (current.paths === undefined) return current;
  return { ...current, paths: current.paths.map((rules) => rulesAsOf(rules, nowMs)) };
}

function rulesAsOf<Rules extends CallRules>(rules: Rules, nowMs: number): Rules {
  const untilMs = rules.pause?.untilMs ?? Number.POSITIVE_INFINITY;
  return untilMs > nowMs ? rules : { ...rules, pause: null, backMs: untilMs };
}

/** The target's own rules, then those of its paths. With `path`, only those that apply to it. */
export function allRulesOf(
  record: TargetRecord,
  path?: string,
): readonly (CallRules & { readonly path?: string })[] {
  const paths = record.paths ?? [];
  return [record, ...paths.filter((one) => path === undefined || hasPrefix(path, one.path))];
}

/** The pause that ends last among those that hold a call to this path. */
export function pauseOf(
  record: TargetRecord,
  path: string,
): (TargetPause & { readonly path: string | undefined }) | undefined {
  const endOf = ({ untilMs }: TargetPause): number => untilMs ?? Number.MAX_VALUE;
  return allRulesOf(record, path)
    .flatMap((rules) => (rules.pause === null ? [] : [{ ...rules.pause, path: rules.path }]))
    .sort((one, other) => endOf(other) - endOf(one))[0];
}

/** Whether the rules have a pause or a limit. */
export function isInForce({ pause, limits }: CallRules): boolean {
  return pause !== null || Object.values(limits).some((limit) => limit !== null);
}
