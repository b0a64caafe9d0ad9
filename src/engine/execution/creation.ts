// The context of an operation, and the validation and creation of a client's transaction.

import type { Actor, OperationId } from '../commands/index.ts';
import {
  createPatterns,
  type Pattern,
  type Patterns,
  type RequestOutcome,
  withStepRules,
} from '../patterns/index.ts';
import { gidProblem, type MutableState, type ReadableState, tombstoneIn } from '../state/index.ts';
import {
  calledTargetOf,
  dtmKindOf,
  error,
  headerOptionsProblem,
  isJsonPayload,
  metadataProblem,
  type OperationResult,
  type OwnCallsOf,
  stepOptionsOf,
  success,
  TRANSACTION_TYPES,
  type Transaction,
  type TransactionDefaults,
  type TransactionDefinition,
  type TransactionInput,
  type TransactionKind,
  type TransactionTrace,
  transportOf,
  withRemoteRows,
  workflowNameIn,
} from '../transaction/index.ts';
import { rejectionOfKey } from './concurrency-keys.ts';
import { rejectionIfRemembered, withReusedGid } from './gid-reuse.ts';
import { type AuthorContext, initialPrincipals, subscribedRows } from './principals.ts';
import type { Sessions } from './sessions.ts';
import { publishProblem, subscribersFor, subscribersOfRows, type TopicTable } from './topics.ts';
import type { TransactionTable } from './transaction-table.ts';

export interface OperationContext {
  readonly state: MutableState;
  readonly table: TransactionTable;
  readonly topics: TopicTable;
  readonly patterns: Patterns;
  /** Cluster time: the timestamp of the log entry. */
  readonly timeMs: number;
  /** How far `timeMs` is ahead of wall-clock time. Subtract it to compare with a client's date. */
  readonly aheadOfWallMs?: number;
  /** How far `timeMs` is behind wall-clock time. It is added to the age of idempotency keys. */
  readonly behindMs?: number;
  readonly term: number;
  /** The log index of the entry. */
  readonly index: number;
  readonly opId: OperationId;
  /** The target services that have too many unfinished transactions to accept more. */
  readonly fullTargets?: ReadonlySet<string> | undefined;
  /** What the leader's own calls use of a target's limits. */
  readonly ownCallsOf?: OwnCallsOf | undefined;
  /** Who requests the operation, for those of dtm's protocol. Absent: not known. */
  readonly actor?: Actor | undefined;
  readonly findPlanned?: (state: ReadableState, gid: string) => Transaction | undefined;
  readonly sessions?: Pick<Sessions, 'close'> | undefined;
}

/** What the creation of a transaction needs, which a leader's own command has too. */
export type BuildContext = Omit<OperationContext, 'index' | 'opId'> & AuthorContext;

export interface AdminContext extends OperationContext {
  readonly actor: Actor;
  readonly reason: string;
}

/** Returns undefined for an invalid gid, because nothing can be stored under one. */
export function load(context: OperationContext, gid: string): Transaction | undefined {
  return gidProblem(gid) === undefined ? context.table.load(gid) : undefined;
}

// ------------------------------------------------------------------------------------------------
// Admission checks (docs/internals/protocol.md §12.13). They run on arrival, for an early error, and again on
// execution: a transaction that can never finish must not enter the state.

const PATTERNS = createPatterns();

/** Returns what is wrong with a new transaction, or undefined. */
export function validateInput(
  input: TransactionInput,
  kind: TransactionKind = dtmKindOf(input.type),
  patterns: Patterns = PATTERNS,
): OperationResult | undefined {
  const problem = gidProblem(input.gid);
  if (problem !== undefined) return error(problem);
  if (!TRANSACTION_TYPES.includes(input.type)) {
    // The type's length is limited, because this result is stored to deduplicate retries.
    return error(`unknown trans type: '${input.type}'`);
  }
  const pattern = patterns[kind];
  if (pattern === undefined) {
    return error(`trans type '${input.type}' is not supported yet`);
  }
  const name = input.options.extensions?.name;
  if (
    input.type === 'workflow' &&
    name !== undefined &&
    name !== workflowNameIn(input.customData ?? '')
  ) {
    return error('name must be absent, or the one in custom_data, which names a workflow');
  }
  const hasKey = input.options.extensions?.concurrencyKey !== undefined;
  if (hasKey && (input.type === 'tcc' || input.type === 'xa')) return keyNotSupported(input.type);
  const headerProblem = headerOptionsProblem(input);
  return headerProblem === undefined
    ? pattern.validate(input)
    : error(`branch_headers: ${headerProblem}`);
}

/** The cluster cannot hold back the steps that a client calls on its own. */
export function keyNotSupported(what: string): OperationResult {
  return error(`concurrency_key is for sagas, messages and typed workflows, not for ${what}`);
}

/**
 * Rejects branch rows (docs/reference/glossary.md) whose calls could never succeed. The node that receives
 * the request cannot check that: it knows neither a topic's subscribers nor the protocol of an
 * earlier prepare.
 */
export function rejectionIfUncallable(
  transaction: Transaction,
  pattern: Pattern,
): OperationResult | undefined {
  const { protocol, branches, payloads, options } = transaction.definition;
  if (protocol === 'http') return undefined;
  const headersProblem = metadataProblem(options.branchHeaders);
  const stepsProblem = options.extensions && grpcProblemOfSteps(transaction.definition);
  if (stepsProblem !== undefined) return error(stepsProblem);
  if (protocol === 'grpc' && headersProblem === undefined) return undefined;
  // All subscribers of a topic share one payload, which is parsed once.
  const parsed = new Set<unknown>();
  for (const [row, { url, branchId, payload: at = -1 }] of branches.entries()) {
    const transport = url === '' ? undefined : transportOf(protocol, url);
    if (transport === 'grpc' && headersProblem !== undefined) return error(headersProblem);
    if (transport !== 'json-rpc') continue;
    const payload = pattern.callOf?.(transaction, row).payload ?? payloads[at];
    // A payload that is stored out of line was checked when it arrived.
    if (!(payload instanceof Uint8Array) || parsed.has(payload)) continue;
    if (!isJsonPayload(payload))
      return error(`branch ${branchId} is called by JSON-RPC, so its payload must be JSON`);
    parsed.add(payload);
  }
  return undefined;
}

function grpcProblemOfSteps(definition: TransactionDefinition): string | undefined {
  for (const [row, { url, branchId, op }] of definition.branches.entries()) {
    const step = stepOptionsOf(definition, row);
    if (step === undefined || url === '' || transportOf(definition.protocol, url) !== 'grpc')
      continue;
    const problem = metadataProblem(step.headers ?? {}, `the headers of branch ${branchId}`);
    if (problem !== undefined) return problem;
    if (op === 'action' && step.outcome !== undefined)
      return `branch ${branchId} is called by gRPC, but an outcome rule reads responses of HTTP`;
  }
  return undefined;
}

/**
 * Rejects new branch rows that call a target service with too many unfinished transactions.
 */
export function rejectionIfOverloaded(
  { fullTargets }: BuildContext,
  { protocol, branches }: TransactionDefinition,
  firstRow = 0,
): OperationResult | undefined {
  if (fullTargets === undefined) return undefined;
  const full = branches
    .slice(firstRow)
    .map(({ url }) => calledTargetOf(protocol, url))
    .find((target) => fullTargets.has(target));
  if (full === undefined) return undefined;
  const message = `too many unfinished transactions wait for ${full} (targets.unfinishedMax, targets.unfinishedBytesMax); nothing was changed`;
  return { kind: 'error', code: 'OVERLOADED', message };
}

// ------------------------------------------------------------------------------------------------
// Creates a transaction from a client's input.

export function create(
  context: OperationContext,
  input: TransactionInput,
  defaults: TransactionDefaults,
  submitted: boolean,
  replaced?: Transaction,
): OperationResult {
  const created = buildTransaction(context, dtmKindOf(input.type), input, defaults, submitted);
  if ('kind' in created) return created;
  return success(context.table.save(replaced, created, { opId: context.opId }));
}

/** The new transaction, not yet saved, or why it is rejected. */
export function buildTransaction(
  context: BuildContext,
  kind: TransactionKind,
  input: TransactionInput,
  defaults: TransactionDefaults,
  submitted: boolean,
): Transaction | OperationResult {
  const tombstone = tombstoneIn(context.state, input.gid);
  const remembered = tombstone && rejectionIfRemembered(context.state, input.gid);
  if (remembered !== undefined) return remembered;
  const { topics } = context;
  // Read the subscribers first, so that a storage error is not blamed on the pattern.
  const subscribers = subscribersFor(topics, input);
  const rejected =
    validateInput(input, kind, context.patterns) ??
    publishProblem(subscribers, input, defaults.rowsMax);
  if (rejected !== undefined) return rejected;
  const pattern = context.patterns[kind];
  if (pattern === undefined) throw new Error(`${kind} was validated without a pattern`);
  const principals = initialPrincipals(context);
  const subscribed = subscribersOfRows(subscribers, input);
  const remoteRows = subscribed.filter(([, { isRemote }]) => isRemote).map(([row]) => row);
  const created = pattern.create(withRemoteRows(withStepRules(input), remoteRows), defaults, {
    timeMs: context.timeMs,
    term: context.term,
    submitted,
    subscribersOf: (topic) => subscribers.get(topic)?.map(({ url }) => url),
    principals,
    subscribedBy: principals && subscribedRows(subscribed.map(([row, { by }]) => [row, by])),
  });
  const rejection =
    rejectionIfUncallable(created, pattern) ??
    rejectionOfKey(context, input) ??
    rejectionIfOverloaded(context, created.definition);
  if (rejection !== undefined) return rejection;
  const built = input.trace === undefined ? created : traced(created, input.trace, context.term);
  return tombstone === undefined ? built : withReusedGid(built);
}

function traced(
  { definition, state }: Transaction,
  { context, anchor }: TransactionTrace,
  term: number,
): Transaction {
  const trace = { context, anchor: anchor && { ...anchor, term } };
  return { definition: { trace, ...definition }, state };
}

/** Saves the transaction that the pattern returned, and returns the pattern's result. */
export function applyOutcome(
  context: OperationContext,
  stored: Transaction | undefined,
  { result, after, dueMs }: RequestOutcome,
): OperationResult {
  if (after !== undefined && after !== stored) {
    const { opId, table } = context;
    table.save(stored, after, dueMs === undefined ? { opId } : { opId, dueMs });
  }
  return result;
}
