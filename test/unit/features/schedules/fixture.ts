// Schedules on a bare state machine, with the test in the role of the leader's task.

import { type AdminCommand, decodeAdminResult } from '../../../../src/engine/admin/index.ts';
import { changeToken } from '../../../../src/engine/authorization/index.ts';
import { type Actor, CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import type { LocalReplica } from '../../../../src/engine/replica/index.ts';
import {
  encodeRestorePoint,
  RESTORE_POINT_KEY,
  type StateReader,
} from '../../../../src/engine/state/index.ts';
import { advanceSchedules, type Step } from '../../../../src/features/schedules/advance.ts';
import { occurrencesFrom } from '../../../../src/features/schedules/calendar.ts';
import {
  backfillSchedule,
  type Declaration,
  declareSchedule,
} from '../../../../src/features/schedules/commands.ts';
import { SCHEDULES_MACHINE } from '../../../../src/features/schedules/engine.ts';
import { scheduleProblems } from '../../../../src/features/schedules/problems.ts';
import {
  gidOfOccurrence,
  type Schedule,
  scheduleOf,
} from '../../../../src/features/schedules/schedule.ts';
import { presentOf, stepOf } from '../../../../src/features/schedules/task.ts';
import type { Problem } from '../../../../src/server/admin/problems/source.ts';
import {
  DAY_MS,
  DEFAULTS,
  Replica,
  result,
  START_MS,
  sagaInput,
} from '../../engine/machine/fixtures.ts';

export const HOUR_MS = 3_600_000;
export const ID = 'shop-pay';
export const OPERATOR: Actor = { method: 'local', name: 'ann', roles: ['admin'], address: '' };
export const SHOP: Actor = {
  method: 'token',
  name: 'shop',
  roles: ['service'],
  address: '',
  gidPrefix: 'shop-',
};

export function gidAt(hour: number): string {
  return gidOfOccurrence(ID, START_MS + hour * HOUR_MS);
}

export function declarationOf(): Declaration {
  const options = { extensions: { labels: { schedule: ID } } };
  const template = { ...sagaInput('', 1), payloads: ['{}'], options };
  const spec = { everyMs: HOUR_MS, offsetMs: 0 };
  const usual = { id: ID, spec, catchupWindowMs: DAY_MS, name: null, keySeed: 'k', template };
  return { ...usual, version: 0, overlap: 'allow_all', type: 'saga', isPaused: false };
}

export function keyed(concurrencyKey: string, isRefusedIfHeld?: true): Partial<Declaration> {
  const options = { extensions: { concurrencyKey, isRefusedIfHeld } };
  return { template: { ...declarationOf().template, options } };
}

/** Its schedule runs every hour, and `START_MS` is hour 0. */
export class ScheduledReplica extends Replica {
  constructor() {
    super({ features: [SCHEDULES_MACHINE] });
    this.setToken('first');
  }

  get schedule(): Schedule {
    return scheduleOf(this.state, ID)!;
  }

  /** The hours whose transactions exist. */
  get hours(): readonly number[] {
    return Array.from({ length: 100 }, (_, hour) => hour).filter((hour) => this.find(gidAt(hour)));
  }

  /** @throws with the code and the message of a refusal. */
  propose<Input, Result>(command: AdminCommand<Input, Result>, input: Input, actor = SHOP): Result {
    const request = { name: command.name, input: JSON.stringify(input), actor, reason: '' };
    const outcome = this.operate({ kind: 'directive', ...request });
    if (outcome.kind !== 'success') throw new Error(JSON.stringify(outcome));
    return decodeAdminResult(outcome)[1] as Result;
  }

  /** Creates or rotates the token of `SHOP`. */
  setToken(hash: string, basedOn: string | null = null, createdAtMs = START_MS): void {
    const fields = { name: 'shop', gidPrefix: 'shop-', createdAtMs, createdBy: 'ann' };
    const secrets = [{ hash, expiresAtMs: null }] as const;
    const token = { ...fields, role: 'service', rotatedAtMs: null, secrets } as const;
    this.propose(changeToken, { name: 'shop', basedOn, token }, OPERATOR);
  }

  declare(more: Partial<Declaration> = {}, actor = SHOP): string {
    const change = this.propose(declareSchedule, { ...declarationOf(), ...more }, actor);
    this.settle();
    return change;
  }

  plan(): Step {
    return stepOf(this.schedule, presentOf(this.state, this.nowMs));
  }

  take(...steps: Step[]): void {
    this.propose(advanceSchedules, { steps, defaults: DEFAULTS }, CLUSTER_ACTOR);
  }

  /** Takes steps until nothing is due within a second. */
  settle(): void {
    for (let count = 0; this.schedule.dueMs < this.nowMs + 1_000; count += 1) {
      if (count > 1_000) throw new Error('the schedule stays due');
      this.nowMs = Math.max(this.nowMs, this.schedule.dueMs);
      this.take(this.plan());
    }
  }

  goTo(hour: number): void {
    this.nowMs = START_MS + hour * HOUR_MS;
    this.settle();
  }

  backfill(fromHour: number, toHour: number, includesInDoubt = false): string {
    const { spec } = this.schedule;
    const [fromMs, toMs] = [START_MS + fromHour * HOUR_MS, START_MS + toHour * HOUR_MS];
    const times = occurrencesFrom(spec, fromMs, toMs, 400);
    return this.propose(backfillSchedule, { id: ID, spec, times, includesInDoubt }).join(' ');
  }

  /** Ends a saga of `declarationOf`. A failed one is rolled back whole. */
  end(gid: string, status: 'succeed' | 'failed'): void {
    if (status === 'succeed') {
      this.advance(gid, 'submitted', [result(1, 'success')], { to: 'succeed' });
      return;
    }
    const decision = { to: 'aborting', reason: 'declined', compensate: [0] } as const;
    this.advance(gid, 'submitted', [result(1, 'failure')], decision);
    this.advance(gid, 'aborting', [result(0, 'success')], { to: 'failed', reason: 'declined' });
  }

  /** As much of a node as the routes and the list of problems read. */
  get replica(): LocalReplica {
    const { state, nowMs } = this;
    const reader: StateReader = {
      get: (key) => Promise.resolve(state.get(key)),
      range: (range) => Promise.resolve(state.keys(range).map((key) => [key, state.get(key)!])),
    };
    const raft = { logTimeNowMs: () => nowMs, aheadOfWallMs: () => 0 };
    return { store: { reader }, admin: { state }, raft } as unknown as LocalReplica;
  }

  async problems(): Promise<readonly Problem[]> {
    return (await scheduleProblems().check(this.replica))?.problems ?? [];
  }

  /** Makes the present state that of a restored backup. */
  restore(): void {
    const origin = { clusterId: 'old', index: this.index, timeMs: this.nowMs };
    this.state.put(RESTORE_POINT_KEY, encodeRestorePoint({ ...origin, isQuarantined: true }));
  }
}
