// Handles client requests for typed workflows. Each responds with
// the workflow's resulting state (docs/workflow-protocol.md). A checkpoint is a worker's request
// that records its last results and next steps.

import type { OperationRequest } from '../../../engine/commands/index.ts';
import {
  NOT_TYPED_WORKFLOW,
  rememberedResult,
  validateInput,
} from '../../../engine/execution/index.ts';
import type { Coordinator } from '../../../engine/operations/index.ts';
import {
  type Checkpoint,
  isFinal,
  publishedProgressOf,
  restartedAs,
  type Signal,
  successorGidOf,
  type Transaction,
  type TransactionDefaults,
  type TransactionInput,
  unknownGid,
} from '../../../engine/transaction/index.ts';
import type { Egress } from '../../egress/index.ts';
import {
  type ErrorReply,
  failureReply,
  invalidReply,
  operationReply,
  type Reply,
  readReply,
  successReply,
  unknownReply,
} from '../../listener/reply.ts';
import { forbiddenUrlOf, rejectionIfNew } from '../allowed-urls.ts';
import { newKeySeed } from '../provider-input.ts';
import { despitePendingStart } from './pending-starts.ts';

interface Options {
  readonly defaults: TransactionDefaults;
  readonly operationTimeoutMs: number;
  /**
   * Generates the seed of a workflow's idempotency keys. The simulator injects a deterministic one.
   */
  readonly newKeySeed?: () => string;
}

/** Checks the fields that a typed workflow needs beyond those of dtm's workflows. */
export function workflowProblemOf(workflow: TransactionInput): ErrorReply | undefined {
  const { type, protocol = 'http', queryPrepared } = workflow;
  if (type === 'workflow' && protocol === 'http' && queryPrepared !== undefined) return undefined;
  return invalidReply(
    'a typed workflow needs the trans_type workflow, the protocol http, and its callback URL as query_prepared',
  );
}

export class WorkflowRequests {
  readonly #options: Options;
  readonly #egress: Egress;

  constructor(options: Options, egress: Egress) {
    this.#options = options;
    this.#egress = egress;
  }

  async start(
    coordinator: Coordinator,
    transaction: TransactionInput,
    first: Checkpoint,
    signal?: Signal,
  ): Promise<Reply<Transaction>> {
    const invalid = workflowProblemOf(transaction);
    if (invalid !== undefined) return invalid;
    const forbidden =
      forbiddenUrlOf(this.#egress.forClient(coordinator), transaction) ??
      this.#forbiddenUrlOf(coordinator, first);
    const rejection = forbidden && (await rejectionIfNew(coordinator, transaction, forbidden));
    if (rejection) return rejection;
    const problem = validateInput(transaction, 'typedWorkflow');
    if (problem?.kind === 'error') return invalidReply(problem.message);
    const { run, events } = first;
    const { defaults } = this.#options;
    return this.#execute(coordinator, transaction.gid, {
      kind: 'startWorkflow',
      transaction: this.withKeySeed(transaction),
      defaults,
      run,
      events,
      ...(signal && { signal }),
    });
  }

  /**
   * The seed is stored at the start: any later step may need an idempotency key, which must be the
   * same after a restore from a backup.
   */
  withKeySeed(workflow: TransactionInput): TransactionInput {
    const { options } = workflow;
    const keySeed = (this.#options.newKeySeed ?? newKeySeed)();
    return { ...workflow, options: { ...options, extensions: { ...options.extensions, keySeed } } };
  }

  async checkpoint(
    coordinator: Coordinator,
    gid: string,
    checkpoint: Checkpoint,
  ): Promise<Reply<Transaction>> {
    const forbidden = this.#forbiddenUrlOf(coordinator, checkpoint);
    if (forbidden !== undefined) return invalidReply(forbidden);
    const { rowsMax } = this.#options.defaults;
    const request = { kind: 'changeWorkflow', gid, change: { checkpoint }, rowsMax } as const;
    return await this.#execute(coordinator, gid, request);
  }

  signal(coordinator: Coordinator, gid: string, signal: Signal): Promise<Reply<Transaction>> {
    const { rowsMax } = this.#options.defaults;
    const request = { kind: 'changeWorkflow', gid, change: { signal }, rowsMax } as const;
    return this.onceStarted(coordinator, gid, () => this.#execute(coordinator, gid, request));
  }

  tryCancel(
    coordinator: Coordinator,
    gid: string,
    rollbackReason: string,
  ): Promise<Reply<Transaction>> {
    const request = { kind: 'abort', gid, type: 'workflow', rollbackReason } as const;
    return this.onceStarted(coordinator, gid, () =>
      this.#execute(coordinator, gid, { ...request, isAllOrNothing: true }),
    );
  }

  onceStarted<T>(
    coordinator: Coordinator,
    gid: string,
    request: () => Promise<Reply<T>>,
  ): Promise<Reply<T>> {
    const timeoutMs = this.#options.operationTimeoutMs;
    return despitePendingStart(coordinator, { gid, timeoutMs }, request);
  }

  async read(coordinator: Coordinator, gid: string): Promise<Reply<Transaction>> {
    return await this.onceStarted(coordinator, gid, () => readTypedWorkflow(coordinator, gid));
  }

  /**
   * A long poll, which responds at the workflow's end, when its progress has a version above
   * `progressAfter`, or after some seconds. `reserveMemory` is called with the workflow, to account
   * for the memory that it occupies during the wait.
   */
  async poll(
    coordinator: Coordinator,
    gid: string,
    reserveMemory: (workflow: Transaction) => void,
    progressAfter?: number,
  ): Promise<Reply<Transaction>> {
    const found = await this.read(coordinator, gid);
    if (found.kind !== 'success' || isFinal(found.value.state.status)) return found;
    if ((publishedProgressOf(found.value)?.version ?? 0) > (progressAfter ?? Infinity))
      return found;
    reserveMemory(found.value);
    const outcome = await coordinator.waitResult(found.value.state.gid, progressAfter);
    return outcome.kind === 'unknown' ? found : successReply(outcome.transaction);
  }

  /**
   * Checks URLs against the egress policy. The worker calls the steps itself, so only the URLs that
   * the cluster calls are checked: children's callbacks, compensations, and pivots and steps with
   * both an idempotency key and a compensation, which a rollback may repeat.
   */
  #forbiddenUrlOf(coordinator: Coordinator, { events }: Checkpoint): string | undefined {
    const egress = this.#egress.forClient(coordinator);
    for (const event of events) {
      if (event.type === 'child') {
        const rejection = forbiddenUrlOf(egress, { ...event.start, type: 'workflow' });
        if (rejection !== undefined) return `the child of step ${event.name}: ${rejection}`;
      }
      if (!('compensation' in event)) continue;
      const rejection = event.compensation && egress.rejectionOfUrl(event.compensation.url);
      if (rejection !== undefined) return `the compensation of step ${event.name} ${rejection}`;
      const isRepeated =
        event.type === 'step' &&
        event.provider !== undefined &&
        (event.compensation ?? event.provider.isPivot) !== undefined;
      const actionRejection = isRepeated ? egress.rejectionOfUrl(event.url) : undefined;
      if (actionRejection !== undefined) return `step ${event.name} ${actionRejection}`;
    }
    return undefined;
  }

  async #execute(
    coordinator: Coordinator,
    gid: string,
    request: OperationRequest,
  ): Promise<Reply<Transaction>> {
    const outcome = await coordinator.execute(request, this.#options.operationTimeoutMs);
    const reply = operationReply(outcome, gid);
    return reply.kind === 'success' ? readBack(coordinator, gid) : reply;
  }
}

type Read = Awaited<ReturnType<Coordinator['query']>>;

/** Follows an operator's restarts to the newest successor that is still stored or remembered. */
async function readLatest(gid: string, read: (gid: string) => Promise<Read>): Promise<Read> {
  const found = await read(gid);
  if (found.kind !== 'value') return found;
  const isRestarted = found.value ? restartedAs(found.value) : found.remembered?.isRestarted;
  if (isRestarted === undefined) return found;
  const latest = await readLatest(successorGidOf(gid), read);
  const isForgotten = latest.kind === 'value' && (latest.value ?? latest.remembered) === undefined;
  return isForgotten ? found : latest;
}

async function readTypedWorkflow(
  coordinator: Coordinator,
  gid: string,
): Promise<Reply<Transaction>> {
  const outcome = await readLatest(gid, (one) => coordinator.query(one));
  const found = readReply(outcome);
  if (found.kind !== 'success') return found;
  const { value } = found;
  if (value === undefined) {
    // Return no view, because an older SDK would read a success without a result as `undefined`.
    const result = outcome.remembered ? rememberedResult(outcome.remembered) : unknownGid(gid);
    return operationReply({ kind: 'applied', result }, gid) as Reply<never>;
  }
  return value.definition.kind === 'typedWorkflow'
    ? successReply(value)
    : failureReply(NOT_TYPED_WORKFLOW);
}

/** The workflow after an operation on it has succeeded. */
export async function readBack(coordinator: Coordinator, gid: string): Promise<Reply<Transaction>> {
  const read = async (one: string): Promise<Read> => {
    const local = await coordinator.readBack(one);
    // Only a query reads the tombstone of a workflow that was restarted.
    return local.kind === 'value' && local.value === undefined ? coordinator.query(one) : local;
  };
  const found = readReply(await readLatest(gid, read));
  // The operation is recorded by now, so a failed read must not say that nothing was done.
  if (found.kind !== 'success') return unknownReply(gid, found.message);
  // A finished workflow may have been deleted between the operation and this read.
  if (found.value === undefined) return unknownReply(gid, 'the workflow was forgotten meanwhile');
  return successReply(found.value);
}
