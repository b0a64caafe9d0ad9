// Validates a workflow's definition.

import {
  checkFields,
  checkObject,
  checkStringMap,
  type FieldsOf,
  invalidOption,
} from '../core/arguments.ts';
import { durationMs } from '../core/duration.ts';
import { checkInexactNumbers } from '../core/exact-json.ts';
import { checkName, checkSchema, type Signals, type Workflow } from './definition.ts';

const FIELDS: FieldsOf<Omit<Workflow, 'types'>> = {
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
  restartable: true,
  run: true,
};

export function checkedDefinition<Declared extends Signals>(
  definition: Omit<Workflow<never, never, Declared>, 'types'>,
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
  const onTimeout: unknown = definition.onTimeout ?? 'tryCancel';
  if (onTimeout !== 'cancel' && onTimeout !== 'tryCancel')
    throw invalidOption('onTimeout', "'cancel' or 'tryCancel'", onTimeout);
  if (!Array.isArray(changedSteps))
    throw invalidOption('changedSteps', 'a list of names', changedSteps);
  if (typeof (definition.restartable ?? false) !== 'boolean')
    throw invalidOption('restartable', 'true or false', definition.restartable);
  checkInexactNumbers(definition.inexactNumbers);
  checkStringMap(definition.headers, 'headers');
  return { ...definition };
}
