// Repairs of one transaction. A dry run plans on the newest state of this node what the leader plans again when it is meant.

import type { AnswerOf } from '../../../contract/index.ts';
import {
  type Occasion,
  planRepair,
  possibleRepairs,
  type RepairRequest,
  readTransaction,
  repairReport,
  shownUrl,
  type Transaction,
} from '../../../engine/index.ts';
import { inputLimits } from '../../config/input-defaults.ts';
import { checkCorrection, InvalidRequestError, shownValue } from '../../requests/index.ts';
import { ApiError, type Call, type Handlers } from './call.ts';

export const repairHandlers = {
  'GET /v1/transactions/{gid}/repairs': async ({ gid }, call) => {
    const stored = await find(gid, call);
    return {
      gid,
      actions: possibleRepairs(stored, occasionOf(call)),
      repairs: shownRepairs(stored),
    };
  },
  'POST /v1/transactions/{gid}/retry': (input, call) => repair({ ...input, action: 'retry' }, call),
  'POST /v1/transactions/{gid}/abort': (input, call) => repair({ ...input, action: 'abort' }, call),
  'POST /v1/transactions/{gid}/force-stop': (input, call) =>
    repair({ ...input, action: 'force-stop' }, call),
  'POST /v1/transactions/{gid}/resolve-branch': (input, call) =>
    repair({ ...input, action: 'resolve-branch' }, call),
  'POST /v1/transactions/{gid}/edit-branch': async (input, call) => {
    const stored = await find(input.gid, call);
    try {
      checkCorrection(input, stored, inputLimits(call.parts.settings.current));
    } catch (error) {
      throw error instanceof InvalidRequestError
        ? new ApiError('BAD_REQUEST', error.message)
        : error;
    }
    const refusal =
      input.url === undefined ? undefined : call.parts.egress.refusalOfText(input.url);
    if (refusal !== undefined) throw new ApiError('BAD_REQUEST', `url ${refusal}`);
    const answer = await repair({ ...input, action: 'edit-branch' }, call);
    const old =
      stored.definition.branches.find(
        ({ branchId, op }) => branchId === input.branchId && op === input.op,
      )?.url ?? '';
    // The report of the directive has no URL. Whoever may correct one may also read it.
    const [from, to] = [shownUrl(old), shownUrl(input.url ?? old)];
    if (!answer.changed || from === to) return answer;
    return { ...answer, summary: `${answer.summary} It calls ${to} in the place of ${from}.` };
  },
} satisfies Partial<Handlers>;

async function repair(
  {
    reason,
    dryRun,
    ...request
  }: RepairRequest & { gid: string; reason?: string | undefined; dryRun: boolean },
  call: Call,
): Promise<AnswerOf<'POST /v1/transactions/{gid}/retry'>> {
  const { gid, action } = request;
  if (!dryRun) {
    const { answer, index } = await call.direct('repairTransaction', request, reason);
    return { gid, action, ...answer, index };
  }
  const stored = await find(gid, call);
  const occasion = occasionOf(call);
  const plan = planRepair(stored, request, occasion);
  if (plan.kind === 'refused') throw new ApiError(plan.code, plan.message);
  return { gid, action, ...repairReport(stored, plan, occasion), index: null };
}

async function find(gid: string, call: Call): Promise<Transaction> {
  const stored = await call.read(() =>
    readTransaction(call.replica.store.reader, gid, 'withoutPayloads'),
  );
  if (stored === undefined)
    throw new ApiError('NO_SUCH_THING', `there is no transaction ${shownValue(gid)}`);
  return stored;
}

/** For a dry run. */
export function occasionOf({ replica, actor }: Call): Occasion {
  return {
    state: { get: (key) => replica.directives.state.get(key) },
    timeMs: replica.raft.logTimeNowMs(),
    by: actor.name,
    reason: '',
  };
}

function shownRepairs({ definition, state }: Transaction) {
  return (state.repairs ?? []).map(({ seq, action, atMs, by, reason, jobId = null, row = -1 }) => {
    const { branchId = null, op = null } = definition.branches[row] ?? {};
    return { seq, action, atMs, by, reason, jobId, branchId, op };
  });
}
