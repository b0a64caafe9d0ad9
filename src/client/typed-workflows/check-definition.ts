// Validates a workflow's definition, and `defineWorkflow`, the entry point without safe defaults.

import {
  checkFields,
  checkObject,
  checkStringMap,
  type FieldsOf,
  flagOf,
  invalidOption,
} from '../core/arguments.ts';
import { durationMs } from '../core/duration.ts';
import { UsageError } from '../core/errors.ts';
import { checkInexactNumbers } from '../core/exact-json.ts';
import type { InputOf, OutputOf, Schema, Serialized } from '../core/schema.ts';
import {
  checkName,
  checkSchema,
  type NoSignals,
  type Signals,
  type Workflow,
  type WorkflowDefinition,
} from './definition.ts';

const FIELDS: FieldsOf<WorkflowDefinition<Schema, Signals, unknown>> = {
  name: true,
  input: true,
  signals: true,
  progress: true,
  timeout: true,
  onTimeout: true,
  retryInterval: true,
  gidRetention: true,
  inexactNumbers: true,
  headers: true,
  changedSteps: true,
  strict: true,
  strictPatches: true,
  run: true,
};

/** @deprecated Use `createWorkflow`, which has safe defaults. A workflow in flight can move to it. */
export function defineWorkflow<
  Result,
  Input extends Schema = Schema<undefined>,
  Declared extends Signals = NoSignals,
  Progress extends Schema = Schema<never>,
>(
  definition: WorkflowDefinition<Input, Declared, Result, Progress>,
): Workflow<InputOf<Input>, Serialized<Result>, Declared, OutputOf<Progress>> {
  return checkedDefinition(definition, false);
}

/** @internal */
export function checkedDefinition<Declared extends Signals>(
  definition: Omit<Workflow<never, never, Declared>, 'types'>,
  isAlwaysStrict: boolean,
): Workflow<never, never, Declared, never> {
  checkFields(definition, 'a workflow', FIELDS);
  const { name, input, signals = {}, timeout, retryInterval, changedSteps = [], run } = definition;
  checkName(name, 'the name of a workflow');
  if (typeof run !== 'function') throw invalidOption('run', 'a function', run);
  for (const [option, schema] of Object.entries({ input, progress: definition.progress }))
    if (schema !== undefined) checkSchema(schema, option);
  for (const [signal, schema] of Object.entries(checkObject(signals, 'signals'))) {
    checkName(signal, 'the name of a signal');
    checkSchema(schema, `signals.${signal}`);
  }
  const { gidRetention } = definition;
  for (const [option, value] of Object.entries({ timeout, retryInterval, gidRetention })) {
    if (value !== undefined && durationMs(value, option) === 0)
      throw invalidOption(option, 'above 0', value);
  }
  const onTimeout: unknown = definition.onTimeout ?? 'cancel';
  if (onTimeout !== 'cancel' && onTimeout !== 'tryCancel')
    throw invalidOption('onTimeout', "'cancel' or 'tryCancel'", onTimeout);
  if (!Array.isArray(changedSteps))
    throw invalidOption('changedSteps', 'a list of names', changedSteps);
  if (isAlwaysStrict && definition.strict === false)
    throw new UsageError('a workflow of createWorkflow is always strict');
  if (typeof (definition.strict ?? false) !== 'boolean')
    throw invalidOption('strict', 'true or false', definition.strict);
  flagOf(definition.strictPatches, 'strictPatches');
  checkInexactNumbers(definition.inexactNumbers);
  checkStringMap(definition.headers, 'headers');
  return { ...definition };
}
