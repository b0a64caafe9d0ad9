// The endpoints for an operator's repairs of one transaction, such as retry or abort. A dry run
// plans the repair on this node's newest state, and the leader plans it again for the real request.
// If the plan's hash then differs from the dry run's, the repair is rejected.

import type { CheckedInputOf, ResponseOf } from '../../contract/index.ts';
import {
  acknowledgeWorkflow,
  acknowledgeWorkflows,
  denialOfPlan,
  discardTransaction,
  isAcknowledgeable,
  rejectionOfDiscard,
  repairTransaction,
} from '../../engine/admin/index.ts';
import type { RepairContext, RepairRequest } from '../../engine/commands/index.ts';
import { findLeftoverKeys } from '../../engine/queries/index.ts';
import { planRepair, possibleRepairs, repairReport } from '../../engine/repairs/index.ts';
import { readTransaction } from '../../engine/store/index.ts';
import { queueAddressOf, redactedUrl, type Transaction } from '../../engine/transaction/index.ts';
import { checkCorrection, checkHeaderChanges, lostRegistration, shownValue } from '../dtm/index.ts';
import { inputLimits } from '../dtm/input-defaults.ts';
import { InvalidRequestError } from '../listener/errors.ts';
import { ApiError, type Call, type Handlers } from './call.ts';
import { Previews, previewKey } from './previews.ts';

const PREVIEWS_MAX = 1_000;

const listRepairs: Handlers['GET /v1/transactions/{gid}/repairs'] = async ({ gid }, call) => {
  const stored = await find(gid, call);
  return {
    gid,
    actions: possibleRepairs(stored, repairContextOf(call)),
    canAcknowledge: isAcknowledgeable(call.replica.admin.state, stored),
    repairs: repairViews(stored),
  };
};

export const repairHandlers = (repair = repairHandler(new Previews<string>(PREVIEWS_MAX))) =>
  ({
    'GET /v1/transactions/{gid}/repairs': listRepairs,
    'POST /v1/transactions/{gid}/discard': discard,
    'POST /v1/transactions/{gid}/retry': (input, call) =>
      repair({ ...input, action: 'retry' }, call),
    'POST /v1/transactions/{gid}/abort': async (input, call) => {
      return repair({ ...input, action: 'abort' }, call);
    },
    'POST /v1/transactions/{gid}/acknowledge': async ({ gid, reason }, call) => {
      const { index } = await call.propose(acknowledgeWorkflow, { gid }, reason);
      return { gid, index };
    },
    'POST /v1/problems/acknowledge': async ({ gids, reason }, call) =>
      (await call.propose(acknowledgeWorkflows, { gids }, reason)).result,
    'POST /v1/transactions/{gid}/force-stop': (input, call) =>
      repair({ ...input, action: 'force-stop' }, call),
    'POST /v1/transactions/{gid}/resolve-branch': (input, call) => {
      const { credentialsFile, signingKeysFile } = call.deps.settings.current.participants;
      const secrets =
        credentialsFile === '' && signingKeysFile === '' ? {} : { hasCallSecrets: true };
      return repair({ ...input, ...secrets, action: 'resolve-branch' }, call);
    },
    'POST /v1/transactions/{gid}/restart': (input, call) =>
      repair({ ...input, action: 'restart' }, call),
    'POST /v1/transactions/{gid}/release': (input, call) =>
      repair({ ...input, action: 'release' }, call),
    'POST /v1/transactions/{gid}/reverse': (input, call) =>
      repair({ ...input, action: 'reverse' }, call),
    'POST /v1/transactions/{gid}/add-branch': ({ confirm, cancel, url, ...input }, call) => {
      const registration = orBadRequest(() =>
        lostRegistration(
          { ...input, confirm, cancel, url },
          call.deps.egress,
          inputLimits(call.deps.settings.current),
        ),
      );
      return repair({ ...input, registration, action: 'add-branch' }, call);
    },
    'POST /v1/transactions/{gid}/edit-headers': async (input, call) => {
      const { definition } = await find(input.gid, call);
      orBadRequest(() => checkHeaderChanges(input.headers, definition.protocol));
      return repair({ ...input, action: 'edit-headers' }, call);
    },
    'POST /v1/transactions/{gid}/edit-branch': async (input, call) => {
      const stored = await find(input.gid, call);
      orBadRequest(() => checkCorrection(input, stored, inputLimits(call.deps.settings.current)));
      if (input.url !== undefined) requireCallable(input.url, call);
      const result = await repair({ ...input, action: 'edit-branch' }, call);
      const old =
        stored.definition.branches.find(
          ({ branchId, op }) => branchId === input.branchId && op === input.op,
        )?.url ?? '';
      // Adds the URLs, which the leader's report omits. Whoever may edit a URL may also read it.
      const [from, to] = [redactedUrl(old), redactedUrl(input.url ?? old)];
      if (!result.changed || from === to) return result;
      return { ...result, summary: `${result.summary} It calls ${to} in the place of ${from}.` };
    },
  }) satisfies Partial<Handlers>;

function requireCallable(url: string, call: Call): void {
  if (queueAddressOf(url) !== undefined) return;
  const rejection = call.deps.egress.forClient(call.actor).rejectionOfUrl(url);
  if (rejection !== undefined) throw new ApiError('BAD_REQUEST', `url ${rejection}`);
}

/** Runs a validator of dtm's API, and turns its error into a `BAD_REQUEST` of the admin API. */
export function orBadRequest<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    throw error instanceof InvalidRequestError ? new ApiError('BAD_REQUEST', error.message) : error;
  }
}

type RepairInput = RepairRequest & {
  readonly gid: string;
  readonly reason?: string | undefined;
  readonly planHash?: string | undefined;
  readonly dryRun: boolean;
};

function repairHandler(previews: Previews<string>) {
  return async (
    { reason, dryRun, planHash: requestedHash, ...request }: RepairInput,
    call: Call,
  ): Promise<ResponseOf<'POST /v1/transactions/{gid}/retry'>> => {
    const { gid, action } = request;
    // The preview shows what the flags for a separate confirmation would allow.
    const allowed = {
      ...request,
      rollBackParent: true,
      ...(action === 'restart' && { despiteCleanup: true }),
    };
    const key = previewKey(call.actor, allowed);
    if (dryRun) {
      const report = await reportOf(allowed, call);
      if (action !== 'retry') previews.set(key, report.planHash);
      return { gid, action, ...report, index: null };
    }
    const planHash = requestedHash ?? previews.get(key);
    const { result, index } = await call.propose(
      repairTransaction,
      { ...request, planHash },
      reason,
    );
    previews.delete(key);
    return { gid, action, ...result, index };
  };
}

async function reportOf(request: RepairRequest & { readonly gid: string }, call: Call) {
  const stored = await find(request.gid, call);
  const context = repairContextOf(call);
  const plan = planRepair(stored, request, context);
  if (plan.kind === 'rejected') throw new ApiError(plan.code, plan.message);
  const denial = denialOfPlan(call.actor, plan);
  if (denial !== undefined) throw new ApiError('FORBIDDEN', denial);
  return repairReport(stored, request, plan, context);
}

async function discard(
  { gid, reason, dryRun }: CheckedInputOf<'POST /v1/transactions/{gid}/discard'>,
  call: Call,
): Promise<ResponseOf<'POST /v1/transactions/{gid}/discard'>> {
  const { store, admin } = call.replica;
  const leftovers = { gid, keys: await call.read(() => findLeftoverKeys(store.reader, gid)) };
  const rejection = rejectionOfDiscard(admin.state, leftovers);
  if (rejection?.kind === 'rejected') throw new ApiError(rejection.code, rejection.message);
  const index = dryRun ? null : (await call.propose(discardTransaction, leftovers, reason)).index;
  return { gid, keyCount: leftovers.keys.length, index };
}

async function find(gid: string, call: Call): Promise<Transaction> {
  const stored = await call.read(() =>
    call.replica.coordinator.storedOrPlanned(gid, () =>
      readTransaction(call.replica.store.reader, gid, 'withoutPayloads'),
    ),
  );
  if (stored === undefined)
    throw new ApiError('NO_SUCH_THING', `there is no transaction ${shownValue(gid)}`);
  return stored;
}

/** The context in which a dry run is planned. */
export function repairContextOf({ replica, actor }: Call): RepairContext {
  return {
    state: { get: (key) => replica.admin.state.get(key) },
    timeMs: replica.raft.logTimeNowMs(),
    behindMs: replica.raft.clockSkew()?.behindMs,
    by: actor.name,
    reason: '',
  };
}

function repairViews({ definition, state }: Transaction) {
  return (state.repairs ?? []).map(
    ({ seq, action, atMs, by, reason, jobId = null, row = -1, outcome }) => {
      const { branchId = null, op = null } = definition.branches[row] ?? {};
      return { seq, action, atMs, by, reason, jobId, branchId, op, outcome };
    },
  );
}
