// Validates the input of a message: steps, payloads and the JSON of `custom_data`.
//
// `custom_data` is `{"delay":N}`: deliver no earlier than N whole seconds after the creation
// (docs/internals/protocol.md §5.8). As an extension, it can be `{"deliver_at":T}`: deliver no earlier than
// the Unix time T in milliseconds. It cannot be both. A message that can never finish is not
// accepted (docs/internals/protocol.md §12.13).

import type {
  OperationResult,
  StepInput,
  Transaction,
  TransactionDefinition,
  TransactionInput,
} from '../transaction/index.ts';

export type DeliveryTime =
  | { readonly kind: 'atOnce' }
  | { readonly kind: 'delay'; readonly delayMs: number }
  | { readonly kind: 'at'; readonly timeMs: number };

/**
 * The most calls (branch rows) of a message: one per subscriber, or per step without a topic. It is
 * also the default for requests that predate the setting `transactions.rowsMax`.
 */
export const MSG_ROWS_MAX = 10_000;

const AT_ONCE: DeliveryTime = { kind: 'atOnce' };
/** Ten years: a longer delay is a mistake in the unit. */
const DELAY_S_MAX = 315_360_000;
/** The years 1973 and 5138: a time in seconds or microseconds falls outside. */
const DELIVER_AT_MS_MIN = 100_000_000_000;
const DELIVER_AT_MS_MAX = 100_000_000_000_000;

export const TOPIC_SCHEME = 'topic://';

/** The topic that a step is sent to; undefined when it names a URL. */
export function topicOf(step: StepInput): string | undefined {
  return step.action.startsWith(TOPIC_SCHEME) ? step.action.slice(TOPIC_SCHEME.length) : undefined;
}

/** The first thing wrong with a message as given, or undefined. */
export function validateMsg(input: TransactionInput): OperationResult | undefined {
  const stepCount = input.steps?.length ?? 0;
  const payloadCount = input.payloads?.length ?? 0;
  if (payloadCount < stepCount) {
    return error(`payloads: ${payloadCount} given for ${stepCount} steps`);
  }
  if (stepCount > MSG_ROWS_MAX) {
    return error(`steps: ${stepCount} are more than ${MSG_ROWS_MAX}`);
  }
  const delivery = parseDelivery(input.customData ?? '');
  return typeof delivery === 'string' ? error(`custom_data: ${delivery}`) : undefined;
}

/** When `custom_data` wants the message delivered, or what is wrong with the text. */
export function parseDelivery(customData: string): DeliveryTime | string {
  if (customData.trim() === '') return AT_ONCE;
  let parsed: unknown;
  try {
    parsed = JSON.parse(customData);
  } catch {
    return 'is not JSON';
  }
  // PHP writes an empty map as an array.
  if (parsed === null || (Array.isArray(parsed) && parsed.length === 0)) return AT_ONCE;
  if (typeof parsed !== 'object' || Array.isArray(parsed)) return 'is not a JSON object';
  // dtm's decoder matches keys in any case (docs/internals/protocol.md §11.30).
  const fields = new Map(Object.entries(parsed).map(([key, value]) => [key.toLowerCase(), value]));
  const delay: unknown = fields.get('delay') ?? undefined;
  const deliverAt: unknown = fields.get('deliver_at') ?? undefined;
  if (delay !== undefined && deliverAt !== undefined) return 'has both delay and deliver_at';
  if (delay !== undefined) {
    if (!isIntegerIn(delay, 0, DELAY_S_MAX)) {
      return `delay is no whole number of seconds from 0 to ${DELAY_S_MAX}`;
    }
    return delay === 0 ? AT_ONCE : { kind: 'delay', delayMs: delay * 1000 };
  }
  if (deliverAt === undefined) return AT_ONCE;
  return isIntegerIn(deliverAt, DELIVER_AT_MS_MIN, DELIVER_AT_MS_MAX)
    ? { kind: 'at', timeMs: deliverAt }
    : 'deliver_at is no Unix time in milliseconds';
}

/**
 * Cached, because a definition is immutable and this is needed whenever the message is scheduled.
 */
const deliveries = new WeakMap<TransactionDefinition, DeliveryTime>();

function deliveryOf(definition: TransactionDefinition): DeliveryTime {
  const known = deliveries.get(definition);
  if (known !== undefined) return known;
  const delivery = parseDelivery(definition.customData);
  if (typeof delivery === 'string') throw new Error(`created without validation: ${delivery}`);
  deliveries.set(definition, delivery);
  return delivery;
}

/** Before this time a submitted message is not delivered; undefined = at once. */
export function deliverAtMs({ definition, state }: Transaction): number | undefined {
  if (definition.customData === '') return undefined;
  const delivery = deliveryOf(definition);
  switch (delivery.kind) {
    case 'atOnce':
      return undefined;
    case 'delay':
      return state.createTimeMs + delivery.delayMs;
    case 'at':
      return delivery.timeMs;
  }
}

/**
 * How much longer `deliver_at` is away by the wall clock, if it has passed only in cluster time
 * (the Raft log's clock, `nowMs`), which leads it by `aheadOfWallMs`. Otherwise 0.
 */
export function earlyByMs(
  { definition, state }: Transaction,
  nowMs: number,
  aheadOfWallMs: number,
): number {
  if (aheadOfWallMs === 0 || state.type !== 'msg' || state.status !== 'submitted') return 0;
  if (definition.customData === '') return 0;
  const delivery = deliveryOf(definition);
  if (delivery.kind !== 'at' || delivery.timeMs > nowMs) return 0;
  return Math.max(0, delivery.timeMs - (nowMs - aheadOfWallMs));
}

/** Whether delivery is still to come. `nowMs` defaults to the time of the last change. */
export function isDelayed(transaction: Transaction, nowMs?: number): boolean {
  const { type, status, updateTimeMs } = transaction.state;
  if (type !== 'msg' || status !== 'submitted') return false;
  const atMs = deliverAtMs(transaction);
  return atMs !== undefined && atMs > (nowMs ?? updateTimeMs);
}

function isIntegerIn(value: unknown, min: number, max: number): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= min && value <= max;
}

function error(message: string): OperationResult {
  return { kind: 'error', message };
}
