// The inputs of a call to a provider: the values that it takes from earlier responses. A compensation
// whose input has a `*` is sent once for each value, and each such request is a *part* with a key of
// its own.

import { redactionProblem } from '../../shared/responses/redaction-mark.ts';
import {
  actionRowOf,
  hasWildcard,
  isReadableJson,
  jsonValueAt,
  lastAttempt,
  type ProviderCall,
  payloadBytes,
  type StepValues,
  splitStepPayload,
  type Transaction,
  topLevelItems,
} from '../transaction/index.ts';
import { inputAt, inputPointersOf, inputValuesOf, valuesAt, valuesIn } from './saga-results.ts';

type Values = ReadonlyMap<string, string | undefined>;

/** Values that call for none of the fields in `implied`. */
const EMPTY_VALUE = /^(?:null|false|0|"0?"|\{\s*\})$/;
const decoder = new TextDecoder();

/**
 * The values that later calls need from the row's response, or a string that says what is wrong
 * with it. Extends `valuesIn` by what the row's own compensation lists.
 */
export function valuesNeededOf(
  { definition, state }: Transaction,
  row: number,
  response: string,
): StepValues | string | undefined {
  const { op, branchId } = definition.branches[row] ?? {};
  const ofSaga =
    definition.kind === 'typedWorkflow' ? undefined : valuesIn(definition, row, response);
  if (op !== 'action' || state.branches[row]?.key === undefined || typeof ofSaga === 'string')
    return ofSaga;
  const undo = definition.branches.findIndex(
    (one) => one.op === 'compensate' && one.branchId === branchId,
  );
  const { inputs, implied, fallback } = state.branches[undo]?.key?.call ?? {};
  const own = valuesAt(
    [inputs, fallback?.inputs].flatMap((one) => Object.values(one ?? {})),
    response,
  );
  if (typeof own === 'string') return own;
  const causes = Object.keys({ ...implied, ...fallback?.implied }).filter((pointer) =>
    hasValueAt(response, pointer),
  );
  const all = { ...Object.fromEntries(causes.map((one) => [one, 'true'])), ...ofSaga, ...own };
  return Object.keys(all).length === 0 ? undefined : all;
}

function hasValueAt(json: string, pointer: string): boolean {
  return isReadableJson(json) && !EMPTY_VALUE.test(jsonValueAt(json, pointer) ?? 'null');
}

/** Each input's value as JSON text, by name. A value that is not recorded is undefined. */
export function valuesOf(transaction: Transaction, row: number, call: ProviderCall): Values {
  const pointers = pointersOf(transaction, row, call);
  const part = transaction.state.branches[row]?.key?.part ?? 0;
  return new Map(
    Array.from(wholeValuesOf(transaction, row, call), ([name, value]) => [
      name,
      value && hasWildcard(pointers[name] ?? '') ? topLevelItems(value)[part] : value,
    ]),
  );
}

/** Whether the compensation has a further request after its current one. */
export function hasNextPart(transaction: Transaction, row: number): boolean {
  const { call, part = 0 } = transaction.state.branches[row]?.key ?? {};
  if (call === undefined || transaction.definition.branches[row]?.op !== 'compensate') return false;
  const lists = Object.entries(pointersOf(transaction, row, call)).filter(([, pointer]) =>
    hasWildcard(pointer),
  );
  return lists.some(
    ([name]) =>
      topLevelItems(wholeValuesOf(transaction, row, call).get(name) ?? '[]').length > part + 1,
  );
}

function pointersOf({ definition }: Transaction, row: number, call: ProviderCall): StepValues {
  return (
    call.inputs ?? (definition.kind === 'typedWorkflow' ? {} : inputPointersOf(definition, row))
  );
}

function wholeValuesOf(transaction: Transaction, row: number, { inputs }: ProviderCall): Values {
  if (inputs === undefined)
    return transaction.definition.kind === 'typedWorkflow'
      ? new Map()
      : inputValuesOf(transaction, row);
  const recorded = recordedValuesOf(transaction, row);
  const response = stepResultOf(transaction, row);
  const valueAt = (pointer: string): string | undefined => {
    const value = isReadableJson(response) ? inputAt(response, pointer) : undefined;
    const isUsable = value !== 'null' && redactionProblem(value ?? '') === undefined;
    return recorded?.[pointer] ?? (isUsable ? value : undefined);
  };
  return new Map(Object.entries(inputs).map(([field, pointer]) => [field, valueAt(pointer)]));
}

/**
 * The fields that the action's response calls for. Its payload counts too, because an operator may
 * have recorded a shorter response.
 */
export function impliedFieldsOf(transaction: Transaction, row: number, call: ProviderCall): Values {
  const applies = (pointer: string): boolean =>
    recordedValuesOf(transaction, row)?.[pointer] !== undefined ||
    hasValueAt(stepResultOf(transaction, row), pointer) ||
    hasValueAt(actionBodyOf(transaction, actionRowOf(transaction, row)), pointer);
  return new Map(
    Object.entries(call.implied ?? {}).flatMap(([pointer, fields]) =>
      applies(pointer) ? Object.entries(fields) : [],
    ),
  );
}

function recordedValuesOf(transaction: Transaction, row: number): StepValues | undefined {
  const action = transaction.state.branches[actionRowOf(transaction, row)];
  return action && lastAttempt(action)?.values;
}

function payloadTextOf({ definition }: Transaction, row: number): string {
  const payload = definition.payloads[definition.branches[row]?.payload ?? -1];
  return payload === undefined ? '' : decoder.decode(payloadBytes(payload));
}

function actionBodyOf(transaction: Transaction, row: number): string {
  const text = payloadTextOf(transaction, row);
  return transaction.definition.kind === 'typedWorkflow' ? splitStepPayload(text).body : text;
}

/** What has been recorded as the response of the row's step in a workflow. */
function stepResultOf(transaction: Transaction, row: number): string {
  const { branches } = transaction.definition;
  const name = branches[row]?.branchId;
  const result = branches.findIndex(({ op, branchId }) => op === 'result' && branchId === name);
  return payloadTextOf(transaction, result);
}

/**
 * Explains a missing input. A worker records a success without checking the response for inputs, so
 * a wrong JSON Pointer is first noticed here.
 */
export function missingInputText(
  transaction: Transaction,
  row: number,
  name: string,
  part: 'payload' | 'URL',
): string {
  const { definition, state } = transaction;
  const call = state.branches[row]?.key?.call ?? {};
  const pointer = call.inputs?.[name];
  if (pointer === undefined)
    return `the input ${name} is not on record${part === 'URL' ? ' as an id' : ''}; correct the ${part} of its step`;
  const isRecorded = valuesOf(transaction, row, call).get(name) !== undefined;
  const found = isRecorded ? undefined : valuesAt([pointer], stepResultOf(transaction, row));
  const reason = typeof found === 'string' ? found : `${pointer} is no id`;
  return `the compensation of step ${definition.branches[row]?.branchId} lacks its input ${name} from the step's response: ${reason}. Put it into the ${part} with "assent txn edit"`;
}
