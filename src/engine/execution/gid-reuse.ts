// Keeps a reused gid from running by half. Barriers know a step by its gid, and would skip it. Its
// idempotency keys come from a new seed, so providers would execute it. And dtm's barriers report a
// step that was compensated as a success. Hence a transaction that ends may leave a tombstone
// (state/tombstones.ts), which outlives its record.
//
// Invariants
//   GR1. The gid of a transaction that has failed, whose family has used keys, or that has a gid
//        retention, is remembered by the command that ends it. Nothing starts under such a gid.
//   GR2. A typed workflow that has succeeded with only barriers may have keyed steps that it did not
//        reach. Its gid can be used again, but the new family then records no step with a key.
//   GR3. The response for a remembered gid is an error without a code, which no client takes for a
//        result or for "nothing happened". The request's content can no longer be compared.
//   GR4. Compensations under a reused gid say so, and a barrier then undoes nothing: it may have
//        skipped the step, whose effect belongs to the first workflow.

import { outcomeOf, stepsOf } from '../patterns/index.ts';
import {
  encodeTombstone,
  endedMs,
  gidProblem,
  type MutableState,
  type ReadableState,
  type RememberedGid,
  rememberedIn,
  TOMBSTONE_SWEEP,
  tombstoneIn,
  tombstoneKey,
} from '../state/index.ts';
import {
  ACCEPTED_BEFORE,
  type BranchProgress,
  error,
  GENERATION_SEPARATOR,
  type GidReuseDetails,
  type OperationResult,
  type ProviderCall,
  successorGidOf,
  type Transaction,
} from '../transaction/index.ts';

interface Table {
  loadIfIntact(gid: string): Transaction | undefined;
}

/** As long as clients have a workflow's gid remembered. */
const ROLLBACK_RETENTION_MS = 90 * 86_400_000;

const ATTEMPT_TOKEN = /\.[0-9A-Za-z]{22}$/;

/** Begins the message for a remembered gid. Subcodes are derived from it. */
export const ENDING_TEXTS: Readonly<Record<RememberedGid['ending'], string>> = {
  succeeded: 'the transaction with this gid has succeeded',
  'rolled-back': 'the transaction with this gid was rolled back',
  failed: 'the transaction with this gid has failed, and some of its effects may remain',
};

export function rememberedText({ ending, type, endedMs: atMs, isErased }: RememberedGid): string {
  const why = isErased ? 'An operator has erased it' : 'Its retention is over';
  return `${ENDING_TEXTS[ending]} (${type}, ended ${new Date(atMs).toISOString()}). ${why}, so its input and result are deleted. The gid cannot be used again`;
}

/** The response to any request about a remembered gid (GR3). */
export function rememberedResult(remembered: RememberedGid): OperationResult {
  return { kind: 'error', code: ACCEPTED_BEFORE, message: rememberedText(remembered) };
}

/** For a gid that has no transaction. */
export function rejectionIfRemembered(
  state: ReadableState,
  gid: string,
): OperationResult | undefined {
  if (gidProblem(gid) !== undefined) return undefined;
  const remembered = rememberedIn(tombstoneIn(state, gid));
  const ofSuccessor = remembered?.isRestarted && rejectionIfRemembered(state, successorGidOf(gid));
  return ofSuccessor ?? (remembered && rememberedResult(remembered));
}

const REUSED_WITH_KEY = error(
  'a step with an idempotency key cannot run, because this gid, or that of a parent or child, was used before: barriers would skip their steps, and the provider would not. Use a new gid',
);

/** A new transaction whose gid has a `reusable` tombstone, or why it is rejected (GR2). */
export function withReusedGid(created: Transaction): Transaction | OperationResult {
  const { definition, state } = created;
  if (definition.type === 'workflow') {
    const lineage = { hasReusedGid: true, sharesBarrierRows: true } as const;
    return { definition, state: { ...state, lineage } };
  }
  const steps = definition.options.extensions?.steps ?? [];
  return steps.some(({ provider }) => isNewToService(provider)) ? REUSED_WITH_KEY : created;
}

/**
 * Rejects a step with an idempotency key in a workflow or a child that has a reused gid (GR2). Of
 * the workflow, only the rows from `firstRow` on are checked.
 */
export function rejectionIfReusedWithKey(
  workflow: Transaction,
  firstRow: number,
  children: readonly Transaction[],
): OperationResult | undefined {
  const isReused = ({ state }: Transaction): boolean => state.lineage?.hasReusedGid === true;
  const addsKey = isReused(workflow) && workflow.state.branches.slice(firstRow).some(hasKey);
  return addsKey || children.some((child) => isReused(child) && usesKeys(child))
    ? REUSED_WITH_KEY
    : undefined;
}

/** What a workflow passes on to its children, its parent and its next run. Undefined: nothing. */
export function familyFlagsOf(workflow: Transaction): GidReuseDetails | undefined {
  const { hasReusedGid } = workflow.state.lineage ?? {};
  const reuse = hasReusedGid && { hasReusedGid };
  return usesKeys(workflow) ? { hasUsedKeys: true, ...reuse } : reuse;
}

/** What a workflow passes on to the child or the next run with that gid. */
export function inheritedFlagsOf(workflow: Transaction, gid: string): GidReuseDetails | undefined {
  const { gid: own, lineage } = workflow.state;
  const flags = familyFlagsOf(workflow);
  const isDerived = gid === own || gid.startsWith(own + GENERATION_SEPARATOR);
  return isDerived && lineage?.sharesBarrierRows ? { ...flags, sharesBarrierRows: true } : flags;
}

/** Writes the tombstone of a finished transaction, if it needs one (GR1, GR2). */
export function writeTombstone(state: MutableState, table: Table, ended: Transaction): void {
  const { gid, type, kind, options } = ended.definition;
  const hasFailed = ended.state.status === 'failed';
  if (options.extensions === undefined && kind !== 'typedWorkflow' && !hasFailed) return;
  const hasSeenKeys = familyUsesKeys(table, ended);
  // A successor can outlast any gid retention of its original, whose gid must go on leading to it.
  const isOfRestart = (restartFlagOf(ended) ?? options.extensions?.restartOf) !== undefined;
  const hasDefault =
    isOfRestart ||
    (options.extensions?.gidRetentionMs === undefined && needsTombstone(ended, hasSeenKeys));
  const retentionMs = ownRetentionMs(ended);
  if (retentionMs === undefined && !hasDefault) return;
  const byDefault = hasSeenKeys || hasFailed || isOfRestart ? endingOf(ended) : 'reusable';
  const key = tombstoneKey(gid);
  const atMs = endedMs(ended.state);
  const bytes = encodeTombstone({
    type,
    ending: retentionMs === undefined ? byDefault : endingOf(ended),
    endedMs: atMs,
    retentionMs,
    ...(retentionMs !== undefined && hasDefault && { laterEnding: byDefault }),
    ...restartFlagOf(ended),
  });
  state.put(key, bytes, state.get(key) === undefined);
  const sweep = TOMBSTONE_SWEEP.get(state, 'sweep');
  if (sweep === undefined || (hasSeenKeys && !sweep.hasSeenKeys))
    TOMBSTONE_SWEEP.put(state, 'sweep', { endedMs: atMs, ...sweep, hasSeenKeys });
}

/** For how long the client wants the gid remembered, if that is longer than the record stays. */
function ownRetentionMs({ definition, state }: Transaction): number | undefined {
  const {
    gidRetentionMs,
    gidRetentionMsMin = 0,
    remembersRollback,
  } = definition.options.extensions ?? {};
  const rollbackMs = remembersRollback && state.status === 'failed' ? ROLLBACK_RETENTION_MS : 0;
  const wantedMs = gidRetentionMs ?? Math.max(gidRetentionMsMin, rollbackMs);
  return wantedMs > definition.retentionMs ? wantedMs : undefined;
}

/** Replaces any tombstone that the transaction has. Only a longer retention of its own stays. */
export function writeErasedTombstone(state: MutableState, erased: Transaction): void {
  const { gid, type, options } = erased.definition;
  const retentionMs = options.extensions?.gidRetentionMs ?? options.extensions?.gidRetentionMsMin;
  const [key, atMs] = [tombstoneKey(gid), endedMs(erased.state)];
  const ending = endingOf(erased);
  const flags = { isErased: true, ...restartFlagOf(erased) } as const;
  const bytes = encodeTombstone({ type, ending, endedMs: atMs, retentionMs, ...flags });
  state.put(key, bytes, state.get(key) === undefined);
  if (TOMBSTONE_SWEEP.get(state, 'sweep') === undefined)
    TOMBSTONE_SWEEP.put(state, 'sweep', { endedMs: atMs, hasSeenKeys: false });
}

function restartFlagOf({ state }: Transaction): Pick<RememberedGid, 'isRestarted'> | undefined {
  return state.lineage?.isRestarted && { isRestarted: true };
}

function needsTombstone(ended: Transaction, hasUsedKeys: boolean): boolean {
  const { gid, status, lineage } = ended.state;
  // A derived gid recurs only with the parent's, so one tombstone serves a whole fan-out.
  if (lineage?.parent && gid.startsWith(lineage.parent.gid + GENERATION_SEPARATOR)) return false;
  if (hasUsedKeys) return true;
  if (status === 'failed') return !isCommitAttempt(ended);
  return ended.definition.kind === 'typedWorkflow' && mayHaveUsedBarriers(ended);
}

/** Its gid has a random token, so it never recurs (docs/internals/protocol.md §10.8). */
function isCommitAttempt({
  definition: { type, gid, queryPrepared, options },
}: Transaction): boolean {
  const isOfSdk = options.extensions?.defaults !== undefined || options.extensions?.start;
  return type === 'msg' && queryPrepared !== '' && Boolean(isOfSdk) && ATTEMPT_TOKEN.test(gid);
}

function endingOf(ended: Transaction): RememberedGid['ending'] {
  if (ended.state.status === 'succeed') return 'succeeded';
  return outcomeOf(ended) === 'none' ? 'rolled-back' : 'failed';
}

/** Whether the service would execute the call again under a reused gid. */
function isNewToService(call: ProviderCall | undefined): boolean {
  return call !== undefined && call.deduplication !== 'barrier';
}

function hasKey({ key }: BranchProgress): boolean {
  return isNewToService(key?.call);
}

function usesKeys({ state }: Transaction): boolean {
  return state.lineage?.hasUsedKeys === true || state.branches.some(hasKey);
}

/** The ancestors may have used keys since they started this child. */
function familyUsesKeys(table: Table, member: Transaction): boolean {
  if (usesKeys(member)) return true;
  const link = member.state.lineage?.parent;
  if (link === undefined) return false;
  const parent = table.loadIfIntact(link.gid);
  // The depth bounds the walk, even if a stopped parent's gid now belongs to another workflow.
  const depth = parent?.state.lineage?.parent?.depth ?? 0;
  return parent !== undefined && depth < link.depth && familyUsesKeys(table, parent);
}

/** The cluster cannot see into code, children and earlier runs, so they all count. */
function mayHaveUsedBarriers(ended: Transaction): boolean {
  const { lineage, branches } = ended.state;
  const hasCleanup = branches.some((row) => row.details?.isCleanup === true && row.isUndoRequired);
  // A restore may have lost the steps that did.
  if (lineage?.mayLackSteps === true) return true;
  if (hasCleanup || lineage?.generation !== undefined) return true;
  return stepsOf(ended).some(({ row, state, undo }) => {
    const call = branches[row]?.key?.call;
    if (undo.kind === 'read_only' || (isNewToService(call) && call?.isCode !== true)) return false;
    // Even an empty compensation leaves a record, which blocks its action.
    const hasUndo = 'row' in undo && branches[undo.row]?.isUndoRequired === true;
    return hasUndo || (state.kind !== 'never_sent' && state.kind !== 'refused');
  });
}
