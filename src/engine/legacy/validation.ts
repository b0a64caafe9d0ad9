// The validation of new transactions as Assent 0.2 did it, for migrating its data directories.

import { parseDelivery } from '../patterns/index.ts';
import { gidProblem } from '../state/index.ts';
import {
  TRANSACTION_TYPES,
  type TransactionDefinition,
  type TransactionInput,
} from '../transaction/index.ts';

export type SagaOrder = Pick<TransactionDefinition, 'concurrent' | 'orders'>;

const MSG_STEPS_MAX = 10_000;

export function isValid(input: TransactionInput): boolean {
  const { gid, type, steps = [], payloads = [], customData = '' } = input;
  if (gidProblem(gid) !== undefined || !TRANSACTION_TYPES.includes(type)) return false;
  switch (type) {
    case 'tcc':
    case 'xa':
      return true;
    case 'workflow':
      return fieldsOf(customData)?.every(isWorkflowField) === true;
    case 'msg':
      if (payloads.length < steps.length || steps.length > MSG_STEPS_MAX) return false;
      return typeof parseDelivery(customData) !== 'string';
    case 'saga': {
      const order = sagaOrderOf(customData);
      return payloads.length >= steps.length && order !== undefined && canRun(order, steps.length);
    }
  }
}

type Field = readonly [name: string, value: unknown];

/** The JSON fields, with lower-case names and without nulls. Undefined if it is not an object. */
function fieldsOf(customData: string): readonly Field[] | undefined {
  if (customData.trim() === '') return [];
  let parsed: unknown;
  try {
    parsed = JSON.parse(customData);
  } catch {
    return undefined;
  }
  if (typeof parsed !== 'object' || Array.isArray(parsed)) return undefined;
  return Object.entries(parsed ?? {})
    .filter(([, value]) => value !== null)
    .map(([name, value]) => [name.toLowerCase(), value]);
}

function isWorkflowField([name, value]: Field): boolean {
  if (name !== 'name' && name !== 'data') return true;
  if (typeof value !== 'string') return false;
  try {
    if (name === 'data') atob(value);
    return true;
  } catch {
    return false;
  }
}

/** Returns undefined if `customData` is invalid. */
export function sagaOrderOf(customData: string): SagaOrder | undefined {
  const fields = fieldsOf(customData);
  if (fields === undefined) return undefined;
  let concurrent = false;
  let orders: SagaOrder['orders'] = new Map();
  for (const [name, value] of fields) {
    if (name === 'concurrent') {
      if (typeof value !== 'boolean') return undefined;
      concurrent = value;
    } else if (name === 'orders') {
      const parsed = ordersOf(value);
      if (parsed === undefined) return undefined;
      orders = parsed;
    }
  }
  return { concurrent, orders };
}

function ordersOf(value: unknown): SagaOrder['orders'] | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  const orders = new Map<number, readonly number[]>();
  for (const [step, list] of Object.entries(value as Record<string, unknown>)) {
    if (!/^(0|[1-9][0-9]{0,8})$/.test(step)) return undefined;
    if (list === null) continue;
    if (!Array.isArray(list) || !list.every(Number.isSafeInteger)) return undefined;
    if (list.length > 0) orders.set(Number(step), [...new Set(list as number[])]);
  }
  return orders;
}

/** Whether `orders` (each step's prerequisites) names only existing steps, and has no cycle. */
function canRun({ concurrent, orders }: SagaOrder, stepCount: number): boolean {
  if ([...orders].flat(2).some((step) => step < 0 || step >= stepCount)) return false;
  // A sequential saga runs its steps by index, so prerequisites must have lower ones.
  if (!concurrent)
    return [...orders].every(([step, before]) =>
      before.every((prerequisite) => prerequisite < step),
    );
  const waiting = new Map(orders);
  for (let size = -1; size !== waiting.size; ) {
    ({ size } = waiting);
    for (const [step, before] of waiting) {
      if (!before.some((prerequisite) => waiting.has(prerequisite))) waiting.delete(step);
    }
  }
  return waiting.size === 0;
}
