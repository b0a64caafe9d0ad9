// Compares the services' ledger with what the public API has said. It imports nothing from src/.
//
// A restore loses what the cluster did after the backup, which excuses only this:
// - What the cluster said in that period no longer binds it (observations.ts). A transaction that
//   began in it is never reported.
// - A step may take effect twice if the repair that gave it a new key was lost.
// - A step may be undone although its pivot stands, or its transaction succeeds, if that
//   compensation was lost, or if a workflow has lost every record of the pivot.

import { InvariantViolated } from '../violation.ts';
import type { Ledger } from './ledger.ts';
import {
  type Effect,
  type Observations,
  type Repair,
  type Report,
  type Timed,
  TRY_CANCEL_REASON,
} from './observations.ts';
import { isWithin, type Plans, rootOf, type Step } from './plans.ts';

export interface Facts {
  readonly plans: Plans;
  readonly ledger: Ledger;
  readonly observations: Observations;
  /** Counts a check whose premise held, or an exemption. */
  readonly count: (what: string) => void;
}

type Violations = Generator<string, void>;

const INVARIANTS: Readonly<Record<string, (facts: Facts) => Violations>> = {
  ONCE: effectsHappenOnce,
  OUTCOME: outcomesAreTrue,
  PIVOT: pivotsCommit,
  WHOLE: endingsAreAllOrNothing,
  PREVIEW: repairsKeepToPreviews,
  UNSENT: queuedCallsStayUnsent,
  SIGNAL: signalsAreAccountedFor,
  SERIAL: keysSerialize,
  PROGRESS: progressIsTrue,
};

/** A worker learns of a repair only with its next checkpoint, at the latest when its lease ends. */
const LEASE_MS = 5_000;

/** Holds whenever no call is on its way. @throws InvariantViolated */
export function checkInvariants(facts: Facts): void {
  for (const [name, violationsOf] of Object.entries(INVARIANTS)) {
    const violations = [...violationsOf(facts)];
    if (violations.length > 0) throw new InvariantViolated(name, violations.join('\n'));
  }
}

/**
 * For gids that were used again at `sinceMs`, after their retention. One that is not remembered may
 * run again, but not by half. @throws InvariantViolated
 */
export function checkReuse({ plans, ledger }: Facts, sinceMs: number): void {
  const isCalled = (step: Step): boolean =>
    ledger.of(step).calls.some(({ atMs }) => atMs > sinceMs);
  const isNew = (step: Step): boolean => ledger.of(step).done.some((atMs) => atMs > sinceMs);
  for (const { gid } of plans.roots) {
    const called = plans.stepsWithin(gid).filter(isCalled);
    if (plans.haveGidRetention && called.length > 0)
      throw new InvariantViolated('REUSE', `${gid} has run again within its gid retention`);
    const executed = called.find((step) => step.service !== 'wallet' && isNew(step));
    const skipped = called.find((step) => ledger.of(step).done.length > 0 && !isNew(step));
    if (executed !== undefined && skipped !== undefined)
      throw new InvariantViolated(
        'REUSE',
        `${executed.id} ran anew, but a barrier skipped ${skipped.id}`,
      );
  }
}

function hasLostKey({ observations }: Facts, step: Step): boolean {
  return observations.lostRepairs.some(
    (one) => one.step === step && one.input.outcome === 'not-done',
  );
}

function hasLostUndo({ ledger, observations }: Facts, step: Step): boolean {
  return ledger.of(step).calls.some(({ atMs, isUndo }) => isUndo && observations.isLost(atMs));
}

function* effectsHappenOnce(facts: Facts): Violations {
  for (const step of facts.plans.steps.values()) {
    const { done, undone } = facts.ledger.of(step);
    if (done.length <= 1 && undone.length <= done.length) continue;
    if (hasLostKey(facts, step)) facts.count('exempt.lostKey');
    else yield `${step.id} took effect ${done.length} times, and was undone ${undone.length} times`;
  }
}

function* outcomesAreTrue(facts: Facts): Violations {
  for (const report of facts.observations.reports) {
    if (report.status === 'failed') yield* failureIsTrue(facts, report);
    if (report.status !== 'succeed') continue;
    const statements = facts.plans.all.get(report.gid)!.runs.flat();
    for (const step of statements.flatMap((one) => (one.kind === 'steps' ? one.steps : []))) {
      if (step.isOptional || facts.ledger.stands(step)) continue;
      if (hasLostUndo(facts, step)) facts.count('exempt.lostUndo');
      else yield `${report.gid} has succeeded, but ${step.id} does not stand`;
    }
  }
}

function* failureIsTrue(facts: Facts, { gid, to, outcome, effects = [] }: Report): Violations {
  const { plans, ledger, count } = facts;
  for (const step of plans.stepsWithin(gid)) {
    if (!ledger.stands(step) || hasLostKey(facts, step)) continue;
    count('checked.standingEffect');
    if (outcome === 'none') yield `the ${to} of ${gid} was told "none", but ${step.id} stands`;
    else if (!effects.some((effect) => covers(effect, step)) && to !== 'latecomer')
      yield `${step.id} stands, and is not among the effects that the ${to} of ${gid} was told`;
  }
  for (const effect of effects) {
    const step = plans.stepAt(effect.gid, effect.step);
    // A barrier answers an action that follows its compensation with a success.
    if (step === undefined || hasLostUndo(facts, step)) continue;
    if (effect.state === 'done' && ledger.of(step).done.length === 0)
      yield `the ${to} of ${gid} was told that ${step.id} is done, but it never took effect`;
  }
}

function covers({ gid, step: name }: Effect, step: Step): boolean {
  if (name !== '*') return step.id === `${gid}/${name}`;
  const [, workflow, lastRun] = /^(.*)~(\d+)$/.exec(gid) ?? [];
  if (workflow === undefined) return isWithin(step.plan.gid, gid);
  // A child's gid has the number of the run that started it, unless that was the first.
  const rest = step.plan.gid.slice(workflow.length);
  const run = rest === '' ? step.run : Number(/^~(\d+)\./.exec(rest)?.[1] ?? 1);
  return isWithin(step.plan.gid, workflow) && run <= Number(lastRun);
}

function* pivotsCommit(facts: Facts): Violations {
  const { plans, ledger, observations, count } = facts;
  for (const pivot of plans.steps.values()) {
    if (!pivot.isPivot || !ledger.stands(pivot)) continue;
    if (observations.endOf(rootOf(pivot.plan.gid))?.status === 'failed')
      count('checked.pivotOfFailed');
    const cancellation = observations.cancellations.find(({ gid }) =>
      isWithin(pivot.plan.gid, gid),
    );
    if (cancellation !== undefined && ledger.of(pivot).done[0]! > cancellation.atMs)
      yield `the pivot ${pivot.id} took effect after a cancellation was accepted`;
    const isUnrecorded =
      !pivot.plan.isSaga && ledger.of(pivot).calls.every(({ atMs }) => observations.isLost(atMs));
    for (const step of pivot.follows) {
      if (ledger.stands(step)) continue;
      if (isUnrecorded || hasLostKey(facts, pivot)) count('exempt.lostPivot');
      else if (hasLostUndo(facts, step)) count('exempt.lostUndo');
      else yield `the pivot ${pivot.id} stands, but ${step.id} before it does not`;
    }
  }
}

/** After a pivot, only a commit or a continuation of the family lets a timeout take effect. */
function mayHaveStoppingPoint(plans: Facts['plans'], root: string): boolean {
  return [...plans.all.values()].some(
    ({ gid, runs }) =>
      isWithin(gid, root) && (runs.length > 1 || runs.flat().some(({ kind }) => kind === 'commit')),
  );
}

/** No automatic ending, and no all-or-nothing cancellation or abort, ends a root whose family has paid. */
function* endingsAreAllOrNothing(facts: Facts): Violations {
  const { plans, ledger, observations, count } = facts;
  for (const { gid, isSaga } of plans.isAllOrNothing ? plans.roots : []) {
    const { status, reason = '' } = observations.endOf(gid) ?? {};
    const isAbort = observations.repairs.some(
      (one) => one.gid === gid && one.action === 'abort' && reason.includes(one.reason),
    );
    const exhausted = plans.stepAt(gid, /^exhausted: step (\w+)/.exec(reason)?.[1] ?? '');
    const { runs } = plans.all.get(gid)!;
    const neverCommits = runs.length === 1 && runs.flat().every(({ kind }) => kind !== 'commit');
    const isEnded =
      isAbort ||
      reason === TRY_CANCEL_REASON ||
      (reason.startsWith('Timeout after') && !mayHaveStoppingPoint(plans, gid)) ||
      (exhausted !== undefined && neverCommits);
    if (isSaga || status !== 'failed' || !isEnded) continue;
    count('checked.allOrNothing');
    for (const pivot of plans.stepsWithin(gid).filter((one) => one.isPivot && ledger.stands(one)))
      if (hasLostKey(facts, pivot)) count('exempt.lostKey');
      else yield `${gid} was ended by "${reason}", although the pivot ${pivot.id} stands`;
  }
}

function* repairsKeepToPreviews(facts: Facts): Violations {
  for (const repair of facts.observations.repairs) {
    const { gid, action, reason, preview, result } = repair;
    if (result === undefined) continue;
    const violations = [
      ...familyKeepsToPreview(facts, repair),
      ...callsKeepToPreview(facts, repair),
    ];
    if (result.statusAfter !== preview.statusAfter)
      violations.push(`it became ${result.statusAfter}`);
    if (action === 'abort') violations.push(...abortKeepsToPreview(facts, repair));
    const said = [preview.summary, ...preview.warnings].join(' ');
    for (const violation of violations)
      yield `${action} of ${gid} ${reason} said "${said}", but ${violation}`;
  }
}

/** Whether a later repair in the family has decided otherwise. */
function isOverruled({ observations }: Facts, repair: Timed<Repair>): boolean {
  const decides = ({ action, gid }: Repair): boolean =>
    (action === 'force-stop' || action === 'reverse') && rootOf(gid) === rootOf(repair.gid);
  return (
    observations.repairs.some((one) => one.atMs > repair.atMs && decides(one)) ||
    observations.lostRepairs.some(decides)
  );
}

function* familyKeepsToPreview(facts: Facts, repair: Timed<Repair>): Violations {
  const { observations, count } = facts;
  const members = repair.preview.family?.members ?? [];
  for (const { gid, status, reason = '' } of observations.reports) {
    if (status !== 'failed' || isWithin(gid, repair.gid) || !reason.includes(repair.reason))
      continue;
    count('checked.ancestorRolledBack');
    const effect = members.find((member) => member.gid === gid)?.effect;
    if (effect !== 'rolled-back' && effect !== 'may-roll-back') yield `it has rolled back ${gid}`;
    else if (repair.input.rollBackParent !== true)
      yield `it has rolled back ${gid} without the option`;
  }
  if (!isOverruled(facts, repair)) yield* membersEndAsShown(facts, repair);
}

function* membersEndAsShown(facts: Facts, repair: Timed<Repair>): Violations {
  const { observations, count } = facts;
  for (const { gid, effect } of repair.preview.family?.members ?? []) {
    const promised = { 'rolled-back': 'failed', stopped: 'failed', succeeds: 'succeed' }[effect];
    const status = observations.endOf(gid)?.status;
    if (promised === undefined || status === undefined) continue;
    count('checked.relative');
    if (effect === 'stopped' && status === 'succeed' && wasAboutToReturn(facts, gid, repair))
      count('exempt.returnedBeforeStop');
    else if (status !== promised) yield `${gid}, shown as "${effect}", has the status ${status}`;
  }
}

/** The preview says that a child continues until the stop reaches it, and succeeds if it has returned. */
function wasAboutToReturn({ plans, ledger }: Facts, gid: string, { atMs }: Timed<Repair>): boolean {
  return plans.stepsOf(gid).every((step) => ledger.of(step).calls.every((one) => one.atMs <= atMs));
}

function* callsKeepToPreview({ plans, ledger }: Facts, repair: Timed<Repair>): Violations {
  const { gid, action, input, atMs } = repair;
  for (const step of plans.stepsOf(gid)) {
    for (const call of ledger.of(step).calls.filter((one) => one.atMs > atMs + LEASE_MS)) {
      const isRepaired = step === repair.step && call.isUndo === (input.op !== 'action');
      const isSettled = action === 'resolve-branch' && input.outcome !== 'not-done';
      const hasOldUrl = action === 'edit-branch' && !call.path.startsWith('/v2/');
      if (action === 'force-stop' || (isRepaired && (isSettled || hasOldUrl)))
        yield `${call.path} of ${step.id} was called later`;
    }
  }
}

function* abortKeepsToPreview(facts: Facts, repair: Timed<Repair>): Violations {
  const { plans, ledger, observations, count } = facts;
  const { gid, preview } = repair;
  const status = observations.endOf(gid)?.status;
  if (status === undefined || isOverruled(facts, repair)) return;
  const stepsOf = ({ branchIds }: typeof preview.notUndone) =>
    branchIds.flatMap((branchId) => plans.stepAt(gid, branchId) ?? []);
  // A preview may make the rollback depend on a pivot, but must say so.
  const namesPivot = [preview.summary, ...preview.warnings].some((text) => text.includes('pivot'));
  // An ancestor's pivot also makes an abort wait.
  const scope = preview.summary.includes('abort is pending') ? rootOf(gid) : gid;
  if (namesPivot && plans.stepsWithin(scope).some((step) => step.isPivot && ledger.stands(step)))
    return;
  count('checked.abort');
  if (status !== 'failed') yield 'it has succeeded';
  for (const step of stepsOf(preview.compensated))
    if (ledger.stands(step) && !hasLostKey(facts, step)) yield `${step.id} stands`;
  for (const step of stepsOf(preview.notUndone))
    if (ledger.of(step).undone.some((atMs) => atMs > repair.atMs + LEASE_MS))
      yield `${step.id} was undone`;
}

/** A transaction that begins and is rolled back while the bank is paused never charges. */
function* queuedCallsStayUnsent({ plans, ledger, observations, count }: Facts): Violations {
  const { pauses, reports, startedMs, repairs } = observations;
  for (const { service, fromMs, untilMs } of pauses) {
    for (const { gid, status, atMs } of service === 'bank' ? reports : []) {
      const isInPause = (startedMs.get(rootOf(gid)) ?? 0) > fromMs && atMs < untilMs;
      if (!isInPause || (status !== 'aborting' && status !== 'failed')) continue;
      if (repairs.some((one) => one.gid === gid && one.action === 'reverse')) continue;
      for (const step of plans.stepsOf(gid).filter((one) => one.service === service)) {
        count('checked.unsent');
        if (ledger.of(step).done.length > 0)
          yield `${gid} began and was rolled back while the bank was paused, but ${step.id} was then charged`;
      }
    }
  }
}

function* signalsAreAccountedFor({ plans, observations, count }: Facts): Violations {
  const { acceptedSignals, takenSignals } = observations;
  for (const { gid } of plans.roots) {
    const end = observations.endOf(gid);
    const untaken = acceptedSignals.filter((one) => one.gid === gid && !takenSignals.has(one.item));
    if (end === undefined || untaken.length === 0) continue;
    count('checked.untakenSignal');
    if (untaken.length > (end.untakenSignalCount ?? 0))
      yield `${gid} accepted ${untaken.map(({ item }) => item).join()}, never took that, and ended as ${end.status} with ${end.untakenSignalCount} untaken signals`;
  }
}

/** The calls of families with one key do not interleave. A force stop ends a family only in time. */
function* keysSerialize({ plans, ledger, observations, count }: Facts): Violations {
  const repairs = [...observations.repairs, ...observations.lostRepairs];
  const periods = plans.roots.flatMap(({ gid }) => {
    if (plans.concurrencyOf(gid).concurrencyKey === undefined) return [];
    const stopped = repairs.filter((one) => one.action === 'force-stop' && isWithin(one.gid, gid));
    const times = plans
      .stepsWithin(gid)
      .filter(({ plan }) => !stopped.some((one) => isWithin(plan.gid, one.gid)))
      .flatMap((step) => ledger.of(step).calls.map(({ atMs }) => atMs))
      .filter((atMs) => !observations.isLost(atMs));
    return times.length === 0 ? [] : { gid, fromMs: Math.min(...times), toMs: Math.max(...times) };
  });
  periods.sort((a, b) => a.fromMs - b.fromMs);
  for (const [at, later] of periods.slice(1).entries()) {
    count('checked.serial');
    if (later.fromMs < periods[at]!.toMs)
      yield `${later.gid} made a call before ${periods[at]!.gid}, which has the same key, had made its last`;
  }
}

/** Progress only moves on, has one version for each value, and is never ahead of the steps. */
function* progressIsTrue(facts: Facts): Violations {
  const { plans, ledger, observations, count } = facts;
  for (const read of plans.haveProgress ? observations.progress : []) {
    const { gid, status, value, version, askedMs, atMs } = read;
    const statements = plans.all.get(gid)!.runs.flat();
    count('checked.progress');
    // A long poll that has met a change of leader responds with what it has read at first.
    const contradicted = observations.progress.find((other) => {
      if (other.gid !== gid) return false;
      const isOrdered = Math.sign(version - other.version) === Math.sign(value - other.value);
      return !isOrdered || (other.atMs < askedMs && other.version > version);
    });
    if (contradicted !== undefined)
      yield `${gid} had ${value} as version ${version}, and ${contradicted.value} as version ${contradicted.version}`;
    if (status === 'succeed' && value !== statements.length)
      yield `${gid} has succeeded with the progress ${value} of ${statements.length}`;
    const ended = statements.slice(0, Math.max(0, value));
    for (const step of ended.flatMap((one) => (one.kind === 'steps' ? one.steps : []))) {
      const isDone = ledger.of(step).done.some((doneMs) => doneMs <= atMs);
      if (!isDone && !step.isOptional && !hasLostUndo(facts, step))
        yield `${gid} had the progress ${value} before ${step.id} took effect`;
    }
  }
}
