// What a family of workflows (family-workflow.ts) must have left at the bank when it has ended.
// Written from docs/reference/workflows.md. It knows the plan, the ledger and what clients are told, but
// no journal.

import type { LedgerEntry } from '../simulation/bank.ts';
import type { Plan, Report, Stage, Transfer } from './family-workflow.ts';

export interface Member {
  readonly gid: string;
  readonly workflow: string;
  readonly plan: Plan;
  /** Its name in its parent. */
  readonly step?: string;
}

export interface End {
  readonly status: string;
  readonly isForced: boolean;
  readonly generation: number;
  readonly committed: readonly string[];
  readonly report: Report | undefined;
}

/** `undone`: it may have begun. */
type Fate = 'final' | 'undone' | 'untouched';

interface Place {
  readonly gid: string;
  readonly run: number;
  readonly stage: Stage;
}

export const FAN_OUT = 'assent.fanOut';

export function memberOf(gid: string, plan: Plan): Member {
  return { gid, plan, workflow: plan.hasTimeout ? 'family-with-timeout' : 'family' };
}

/** The member, and every child and grandchild that its plan may start. */
export function membersOf(member: Member): readonly Member[] {
  return [member, ...placesOf(member).flatMap(childrenAt).flatMap(membersOf)];
}

function placesOf({ gid, plan }: Member): readonly Place[] {
  return plan.runs.flatMap((stages, at) => stages.map((stage) => ({ gid, run: at + 1, stage })));
}

function childrenAt({ gid, run, stage }: Place): readonly Member[] {
  if (!('plans' in stage)) return [];
  const child = (step: string, plan: Plan): Member => ({
    ...memberOf(`${gid}~${run === 1 ? '' : `${run}.`}${step}`, plan),
    step,
  });
  if (stage.kind === 'children')
    return stage.plans.map((plan, at) => child(`${stage.name}-${at}`, plan));
  const slice: Plan = { runs: [[{ ...stage, kind: 'children', name: 'item' }]] };
  return [{ ...child(`${stage.name}:0`, slice), workflow: FAN_OUT }];
}

function branchIdOf(step: string, run: number): string {
  return run === 1 ? step : `${step}~${run}`;
}

export class FamilyJudge {
  readonly #ledger: readonly LedgerEntry[];
  readonly #endOf: (gid: string) => End | undefined;

  /** `ledger`: the effects of the whole family, in their order. `endOf`: undefined if it never began. */
  constructor(ledger: readonly LedgerEntry[], endOf: (gid: string) => End | undefined) {
    this.#ledger = ledger;
    this.#endOf = endOf;
  }

  /** `accepted`: the signals that the cluster has accepted, one after the other. */
  problemsOf(root: Member, accepted: readonly number[]): readonly string[] {
    const members = membersOf(root);
    const planned = new Set(
      members.flatMap((member) => [
        ...this.#cleanupOf(member),
        ...placesOf(member).flatMap((place) => this.#ownEffectsAt(place)),
      ]),
    );
    const strays = this.#ledger.filter((entry) => !planned.has(entry));
    const got = this.#endOf(root.gid)?.report?.signals ?? [];
    return [
      ...strays.map(({ gid, branchId, op }) => `${op} of ${gid}/${branchId} is in no plan`),
      ...members.flatMap((member) => this.#ofMember(member)),
      ...unless(
        got.every((tick, at) => tick === accepted[at]),
        `${root.gid} got the signals ${got.join()} of ${accepted.join()}`,
      ),
    ];
  }

  #ofMember(member: Member): readonly string[] {
    const { gid, plan } = member;
    const end = this.#endOf(gid);
    const places = placesOf(member);
    if (end === undefined) return places.flatMap((place) => this.#ofPlace(place, 'untouched'));
    if (end.status === 'succeed') {
      return [
        ...unless(end.generation === plan.runs.length, `${gid} ends in run ${end.generation}`),
        ...unless(this.#cleanupOf(member).length === 0, `${gid} succeeded, and was cleaned up`),
        ...places.flatMap((place) => this.#ofPlace(place, 'final', end.report)),
      ];
    }
    if (end.status !== 'failed') return [`${gid} is ${end.status}`];
    // A force stop leaves what it finds.
    if (end.isForced) return [];
    const other = places.filter(({ run }) => run !== end.generation);
    const last = places.filter(({ run }) => run === end.generation);
    return [
      ...other.flatMap((one) =>
        this.#ofPlace(one, one.run < end.generation ? 'final' : 'untouched'),
      ),
      ...this.#ofRollback(last, end),
      ...this.#ofCleanup(member, end),
    ];
  }

  /** It must fit one of its commit points, or the start of the run. */
  #ofRollback(places: readonly Place[], end: End): readonly string[] {
    const commits = places.flatMap(({ stage }, at) => (stage.kind === 'commit' ? [at] : []));
    const tried = [-1, ...commits].map((from, at) => {
      const [undone, untouched] = [from + 1, commits[at] ?? places.length];
      const fateAt = (position: number): Fate =>
        position < undone ? 'final' : position < untouched ? 'undone' : 'untouched';
      return [
        ...places.flatMap((place, position) => [
          ...this.#ofPlace(place, fateAt(position)),
          ...this.#ofCommitted(place, fateAt(position), end),
        ]),
        ...this.#ofOrder(places.slice(undone, untouched)),
      ];
    });
    return tried.toSorted((a, b) => a.length - b.length)[0] ?? [];
  }

  #ofPlace(place: Place, fate: Fate, report?: Report): readonly string[] {
    const { gid, run, stage } = place;
    const isCaught = (step: string): boolean | undefined =>
      report?.caught.includes(`${run}/${step}`);
    if ('amount' in stage)
      return this.#ofTransfer(place, stage, fate, isCaught(`${stage.name}-out`));
    if (!('plans' in stage))
      return unless(stage.kind !== 'fail' || fate !== 'final', `${gid} got past its failure`);
    return childrenAt(place).flatMap((child) => {
      const { status = 'absent', isForced = false } = this.#endOf(child.gid) ?? {};
      const caught = stage.catches && isCaught(child.step ?? '');
      const allowed = {
        final: caught === undefined ? ['succeed', 'failed'] : [caught ? 'failed' : 'succeed'],
        undone: ['absent', 'failed'],
        untouched: ['absent'],
      }[fate];
      return unless(
        allowed.includes(status) || (isForced && fate === 'final'),
        `${child.gid} is ${status}, and its step ${fate}`,
      );
    });
  }

  #ofTransfer(
    place: Place,
    { kind, amount, from, to }: Transfer,
    fate: Fate,
    isCaught: boolean | undefined,
  ): readonly string[] {
    const [out = '', into = ''] = ['out', 'in'].map((leg) =>
      this.#legAt(place, leg)
        .map(
          (entry) =>
            `${entry.op === 'action' ? 'action' : 'undo'} ${entry.amount} at ${entry.account}`,
        )
        .join(),
    );
    const isReversed = (text: string, moved: number, account: number): boolean =>
      text === '' || text === `action ${moved} at ${account},undo ${-moved} at ${account}`;
    const stands = out === `action ${-amount} at ${from}` && into === `action ${amount} at ${to}`;
    const isSkipped = kind !== 'transfer' && isReversed(out, -amount, from) && into === '';
    const isRight = {
      final: (stands && isCaught !== true) || (isSkipped && isCaught !== false),
      undone: isReversed(out, -amount, from) && isReversed(into, amount, to),
      untouched: out === '' && into === '',
    }[fate];
    const name = `${place.gid}/${branchIdOf(place.stage.name, place.run)}`;
    return unless(isRight, `the ${kind} ${name} is ${fate}, and has had [${out}] and [${into}]`);
  }

  /** The error of a failed workflow names every step and child of the run that has left money behind. */
  #ofCommitted(place: Place, fate: Fate, { committed }: End): readonly string[] {
    const { gid, stage } = place;
    const own = ['out', 'in'].map((leg) => ({
      step: `${stage.name}-${leg}`,
      effects: this.#legAt(place, leg),
    }));
    const below = childrenAt(place).map((child) => ({
      step: child.step ?? '',
      effects: this.#effectsBelow(child).filter(({ amount }) => amount !== 0),
    }));
    return [...own, ...below].flatMap(({ step, effects }) => {
      const stands = effects.filter(({ op }) => op === 'action').length * 2 > effects.length;
      const isNamed = committed.includes(step);
      const isRight = stands ? isNamed : !isNamed || 'plans' in stage;
      return unless(isRight, `${gid}/${step} is ${fate}, and named as committed: ${isNamed}`);
    });
  }

  /** The last first, also across children that had returned. */
  #ofOrder(places: readonly Place[]): readonly string[] {
    const below = places.flatMap(childrenAt).flatMap(membersOf);
    // Nothing waits for the calls of one that was stopped by force.
    if (below.some(({ gid }) => this.#endOf(gid)?.isForced)) return [];
    return places.flatMap((place, at) => {
      const later = places
        .slice(at + 1)
        .flatMap((one) => [
          ...this.#ownEffectsAt(one),
          ...childrenAt(one).flatMap((child) => this.#effectsBelow(child)),
        ]);
      const lastAt = Math.max(...later.map((entry) => this.#ledger.indexOf(entry)));
      const early = this.#undoneInTurn(place).find((entry) => this.#ledger.indexOf(entry) < lastAt);
      return unless(
        early === undefined,
        `${early?.gid}/${early?.branchId} is undone before a later step of ${place.gid}`,
      );
    });
  }

  /** Without what may have failed or been given up while the workflow went on. */
  #undoneInTurn(place: Place): readonly LedgerEntry[] {
    const { stage } = place;
    if (stage.kind === 'transfer')
      return this.#ownEffectsAt(place).filter(({ op }) => op !== 'action');
    if (!('plans' in stage) || stage.catches) return [];
    return childrenAt(place)
      .flatMap(placesOf)
      .flatMap((one) => this.#undoneInTurn(one));
  }

  /** Once and last. A run that is cancelled early may not have registered it. */
  #ofCleanup(member: Member, { generation }: End): readonly string[] {
    const cleanups = this.#cleanupOf(member);
    const own = this.#ledger.filter(({ gid }) => gid === member.gid);
    const { cleanupRun = Number.POSITIVE_INFINITY } = member.plan;
    const isRegistered =
      generation > cleanupRun ||
      placesOf(member).some((one) => one.run === cleanupRun && this.#ownEffectsAt(one).length > 0);
    const isRight =
      cleanups.length === 0
        ? !isRegistered
        : generation >= cleanupRun && own.at(-1) === cleanups[0];
    const order = own.map(({ op, branchId }) => `${op} ${branchId}`).join();
    return unless(isRight, `the cleanup of ${member.gid} is wrong: ${order}`);
  }

  #cleanupOf({ gid }: Member): readonly LedgerEntry[] {
    return this.#ledger.filter((one) => one.gid === gid && one.branchId.startsWith('close'));
  }

  #legAt({ gid, run, stage }: Place, leg: string): readonly LedgerEntry[] {
    const id = 'amount' in stage ? branchIdOf(`${stage.name}-${leg}`, run) : undefined;
    return this.#ledger.filter((entry) => entry.gid === gid && entry.branchId === id);
  }

  #ownEffectsAt(place: Place): readonly LedgerEntry[] {
    return [...this.#legAt(place, 'out'), ...this.#legAt(place, 'in')];
  }

  #effectsBelow(member: Member): readonly LedgerEntry[] {
    const gids = new Set(membersOf(member).map(({ gid }) => gid));
    return this.#ledger.filter(({ gid }) => gids.has(gid));
  }
}

function unless(isRight: boolean, problem: string): readonly string[] {
  return isRight ? [] : [problem];
}
