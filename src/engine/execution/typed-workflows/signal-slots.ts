// Repeatable signals, which a workflow can receive many times, and the signals of its earlier runs
// (before continue-as-new). The nth wait for a repeatable name takes slot n, such as `plan#3`. A
// signal goes to the first slot that is still free, and is then an ordinary one (signal.ts).
//
// Invariants
//   SS1. Slots are filled in the order of arrival, and none is filled whose wait has timed out.
//   SS2. A retried request fills no second slot, even after continue-as-new. That holds for the
//        last `CONSUMED_SIGNALS_MAX` signals that earlier runs have consumed.
//   SS3. Queued signals leave room in the workflow's journal for the waits that consume them. Every
//        run inherits the queue, so a journal full of signals could never record a wait again.

import { pendingSignals, REGISTERED_BYTES_MAX, timerEndMs } from '../../patterns/index.ts';
import {
  type Continuation,
  hashPayload,
  type Payload,
  SIGNAL_NUMBER_SEPARATOR,
  type Transaction,
} from '../../transaction/index.ts';
import type { WorkflowDraft } from './draft.ts';

const CONSUMED_SIGNALS_MAX = 200;
/** The share of a workflow's journal rows and bytes that queued signals may use. */
const QUEUE_SHARE = 0.25;
const HASH_CHARS = 16;

const encoder = new TextEncoder();

/** The signal name of a slot such as `plan#3`. Undefined: the text is not a slot. */
export function repeatableNameOf(slot: string): string | undefined {
  const at = slot.indexOf(SIGNAL_NUMBER_SEPARATOR);
  return at < 0 ? undefined : slot.slice(0, at);
}

/** Whether the journal shows that the worker has declared the signal as repeatable. */
export function hasSlots(draft: WorkflowDraft, name: string): boolean {
  return draft.rows.some(({ branchId }) => branchId.startsWith(name + SIGNAL_NUMBER_SEPARATOR));
}

/**
 * The next free slot for a signal of this name (SS1). With `acceptsLateSignal`, a wait that is past
 * its timeout still accepts the signal, until the timeout is recorded (signal.ts).
 */
export function freeSlot(draft: WorkflowDraft, name: string, acceptsLateSignal = false): string {
  const prefix = name + SIGNAL_NUMBER_SEPARATOR;
  let last = 0;
  for (const [row, { op, branchId }] of draft.rows.entries()) {
    const progress = draft.progressOf(row);
    if (progress === undefined || !branchId.startsWith(prefix)) continue;
    const endMs = timerEndMs(progress) ?? Number.POSITIVE_INFINITY;
    const isOpenWait =
      op === 'wait' && (acceptsLateSignal ? draft.isOpen(row) : endMs > draft.at.timeMs);
    if (!isOpenWait) last = Math.max(last, Number(branchId.slice(prefix.length)));
  }
  return `${prefix}${last + 1}`;
}

/** Why the signal that was just added does not fit into the queue (SS3), or undefined. */
export function queueOverflowOf(
  transaction: Transaction,
  added: string,
  rowsMax: number,
): string | undefined {
  if (!added.includes(SIGNAL_NUMBER_SEPARATOR)) return undefined;
  const { branches, payloads } = transaction.definition;
  const queued = pendingSignals(transaction).filter(({ name }) =>
    name.includes(SIGNAL_NUMBER_SEPARATOR),
  );
  let bytes = 0;
  for (const { row } of queued) bytes += payloads[branches[row]?.payload ?? -1]?.length ?? 0;
  const countMax = Math.ceil(QUEUE_SHARE * rowsMax);
  const bytesMax = QUEUE_SHARE * REGISTERED_BYTES_MAX;
  return queued.length <= countMax && bytes <= bytesMax
    ? undefined
    : `a workflow queues at most ${countMax} repeatable signals, of ${bytesMax} bytes together; send it again when it has taken some`;
}

/** Prepares the wait that was just added. Returns why it could never get a signal, or undefined. */
export function prepareWait(draft: WorkflowDraft, wait: string): string | undefined {
  const name = repeatableNameOf(wait);
  if (name === undefined) {
    return consumedDataHashOf(draft.transaction, wait) === undefined
      ? undefined
      : `the signal ${wait} arrives only once, and an earlier run has taken it. Declare it as repeatable, or give it a key`;
  }
  queueEarlySignal(draft, name);
  return undefined;
}

/** Marks the wait that was just added as closing, and lets earlier waits for its signal time out. */
export function closeSignal(draft: WorkflowDraft, wait: string): void {
  draft.addDetails(draft.rows.length - 1, { isClosing: true });
  for (const row of waitsOf(draft, wait)) {
    const progress = draft.progressOf(row);
    if (
      progress?.status !== 'prepared' ||
      (timerEndMs(progress) ?? Number.POSITIVE_INFINITY) <= draft.at.timeMs
    )
      continue;
    draft.change(row, { intervalMs: draft.at.timeMs - progress.createTimeMs + 1 });
  }
}

/** Whether the current run has closed the signal of this slot. */
export function isClosed(draft: WorkflowDraft, slot: string): boolean {
  return waitsOf(draft, slot).some((row) => draft.progressOf(row)?.details?.isClosing);
}

function waitsOf(draft: WorkflowDraft, slot: string): readonly number[] {
  const name = repeatableNameOf(slot) ?? slot;
  return draft.rows.flatMap(({ op, branchId }, row) =>
    op === 'wait' && repeatableNameOf(branchId) === name ? [row] : [],
  );
}

/** Moves a signal into a slot if an operator sent it before it was known to be repeatable. */
export function queueEarlySignal(draft: WorkflowDraft, name: string): void {
  const early = draft.find(name, 'signal');
  if (!draft.hasSignal(name) || draft.find(name, 'wait') >= 0) return;
  draft.close(early, 'failed');
  const data = draft.rows[early]?.payload;
  draft.add({
    op: 'signal',
    name: freeSlot(draft, name),
    data,
    status: 'succeed',
    details: draft.progressOf(early)?.details,
  });
}

/** The hash that identifies a signal: of its name, and its id if it is repeatable. */
export function identityOf(name: string, id = ''): string {
  return hashOf(encoder.encode(`${name} ${id}`));
}

export function hashOf(payload: Payload = new Uint8Array()): string {
  return (payload instanceof Uint8Array ? hashPayload(payload) : payload.hash).slice(0, HASH_CHARS);
}

/** The hash of this signal's data if an earlier run has consumed it, or undefined. */
export function consumedDataHashOf(
  { definition }: Transaction,
  name: string,
  id?: string,
): string | undefined {
  // `takenSignals` is the stored name of the signals that earlier runs consumed.
  const consumed = definition.options.extensions?.continuation?.takenSignals;
  if (consumed === undefined) return undefined;
  const identity = identityOf(name, id);
  return consumed.find(([one]) => one === identity)?.[1];
}

/** The hashes of the consumed signals, by which the next run recognizes a repeat (SS2). */
export function consumedSignalsOf(transaction: Transaction): Continuation['takenSignals'] {
  const { definition, state } = transaction;
  const pending = new Set(pendingSignals(transaction).map(({ row }) => row));
  const consumed = [...(definition.options.extensions?.continuation?.takenSignals ?? [])];
  for (const [row, { op, branchId, payload }] of definition.branches.entries()) {
    const progress = state.branches[row];
    if (op !== 'signal' || progress?.status !== 'succeed' || pending.has(row)) continue;
    const isRepeatable = repeatableNameOf(branchId) !== undefined;
    const identity = isRepeatable ? progress.details?.signalId : identityOf(branchId);
    if (identity !== undefined)
      consumed.push([identity, hashOf(definition.payloads[payload ?? -1])]);
  }
  return consumed.slice(-CONSUMED_SIGNALS_MAX);
}
