// Checks that whatever cannot finish on its own is on the cluster's list of problems.
//
// Once the faults are over, the operator touches only what the list names. Whatever waits on purpose
// ends by itself then, so a transaction that stays unfinished beside an empty list was overlooked.

import type { ResponseOf } from '../../../src/contract/index.ts';
import { InvariantViolated } from '../violation.ts';
import type { Operator, OperatorDeps } from './operator.ts';
import { isWithin } from './plans.ts';

type Deps = Pick<OperatorDeps, 'world' | 'api'>;
type Problems = ResponseOf<'GET /v1/problems'>['problems'];

/** Longer than a plan sleeps or waits for a signal. */
const UNLISTED_MS_MAX = 400_000;

/** Undefined without a quorum. */
async function readProblems({ api }: Deps): Promise<Problems | undefined> {
  const { body } = await api.request<ResponseOf<'GET /v1/problems'>>('/v1/problems');
  const failed = body?.problems.find(({ kind }) => kind === 'check_failed');
  if (failed !== undefined) throw new InvariantViolated('LISTED', failed.message);
  return body?.areas.some(({ area }) => area === 'transactions') ? body.problems : undefined;
}

/** Returns when every transaction has ended. */
export async function repairListed(deps: Deps, operator: Operator, pollMs: number): Promise<void> {
  const { world } = deps;
  let unchanged = { gids: '', sinceMs: world.nowMs };
  for (
    let open = await operator.unfinished();
    open.length > 0;
    open = await operator.unfinished()
  ) {
    const gids = open.map(({ gid }) => gid).join(', ');
    if (gids === unchanged.gids && world.nowMs - unchanged.sinceMs > UNLISTED_MS_MAX)
      throw new InvariantViolated('LISTED', `${gids} cannot finish, and no problem is listed`);
    await world.sleep(pollMs);
    const problems = (await readProblems(deps)) ?? [];
    const stuck = problems.flatMap((one) => (one.area === 'transactions' ? one.gids : []));
    const isKeyKept = problems.some(({ kind }) => kind === 'key_kept');
    if (isKeyKept || stuck.length > 0 || gids !== unchanged.gids)
      unchanged = { gids, sinceMs: world.nowMs };
    world.count('checked.listed');
    if (isKeyKept) await operator.releaseKeptKey();
    for (const plan of await operator.unfinished())
      if (stuck.includes(plan.gid)) await operator.unblock(plan);
  }
}

/** A root that has failed after a pivot is listed, unless it was cancelled or may have committed. */
export async function checkInterruptionsListed(deps: OperatorDeps): Promise<void> {
  const { world, plans, ledger, observations } = deps;
  const isRemoved = (['retention', 'erasure', 'restores'] as const).some((one) => world.has(one));
  const problems = isRemoved ? undefined : await readProblems(deps);
  for (const { gid, isSaga } of problems === undefined ? [] : plans.roots) {
    const { status, reason = '' } = observations.endOf(gid) ?? {};
    const isListed = problems?.some((one) => one.area === 'workflows' && one.subject === gid);
    if (isListed === true && status !== 'failed')
      throw new InvariantViolated('LISTED', `${gid} is listed, and has the status ${status}`);
    const hasPaid = plans.stepsWithin(gid).some((step) => step.isPivot && ledger.stands(step));
    const isForced = observations.repairs.some(
      (one) => one.action === 'force-stop' && isWithin(one.gid, gid),
    );
    const { runs } = plans.all.get(gid)!;
    const neverCommits = runs.length === 1 && runs.flat().every(({ kind }) => kind !== 'commit');
    const isInterrupted = !isForced && /^(Timeout after|aborted by)/.test(reason);
    const mustBeListed = isInterrupted || (neverCommits && !reason.startsWith('cancelled'));
    if (isSaga || !hasPaid || status !== 'failed' || !mustBeListed) continue;
    world.count('checked.listedInterruption');
    if (isListed !== true)
      throw new InvariantViolated(
        'LISTED',
        `${gid} has paid, was ended by "${reason}", and is not listed`,
      );
  }
}

/** A schedule that starts no runs is listed, unless a person has paused it. */
export async function checkSchedulesListed(deps: Deps): Promise<void> {
  if (!deps.world.has('schedules')) return;
  const [before, problems, after] = [
    await stoppedSchedules(deps),
    await readProblems(deps),
    await stoppedSchedules(deps),
  ];
  if (problems === undefined) return;
  for (const id of before.filter((one) => after.includes(one))) {
    deps.world.count('checked.listedSchedule');
    if (!problems.some(({ subject, severity }) => subject === id && severity === 'problem'))
      throw new InvariantViolated('LISTED', `the schedule ${id} has stopped, and is not listed`);
  }
}

async function stoppedSchedules({ api }: Deps): Promise<readonly string[]> {
  const { body } = await api.request<ResponseOf<'GET /v1/schedules'>>('/v1/schedules');
  return (body?.schedules ?? [])
    .filter(({ state, paused }) =>
      paused === null ? state !== 'active' && state !== 'waiting' : paused.by === 'restore',
    )
    .map(({ id }) => id);
}
