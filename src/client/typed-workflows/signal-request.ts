// Checks a signal for a typed workflow, and gives it its id.

import { checkString } from '../core/arguments.ts';
import { doubtIfRepeated } from '../core/attempt.ts';
import { UsageError } from '../core/errors.ts';
import { requestId } from '../core/request-id.ts';
import { type SignalOptions, signalOf, type Workflow } from './definition.ts';
import { validateTwice } from './validation.ts';
import { fromJson, sentJson } from './wire.ts';
import type { SignalOnWire } from './wire-types.ts';

interface Signal {
  readonly workflow: Workflow;
  readonly name: string;
  readonly data: unknown;
}

/** @throws UsageError */
export async function sendSignal(
  { workflow, name: signal, data }: Signal,
  { key, id }: SignalOptions,
  newId: () => string,
  send: (signal: SignalOnWire) => Promise<void>,
): Promise<void> {
  const { name, schema, isRepeatable } = signalOf(workflow, signal, key);
  if (id !== undefined) checkString(id, 'id');
  if (id !== undefined && !isRepeatable)
    throw new UsageError(`the signal ${name} arrives only once, so it takes no id`);
  const json = sentJson(data ?? null, `the signal ${name}`);
  const checkAndSend = async (named: Omit<SignalOnWire, 'data'>): Promise<void> => {
    const checked = await validateTwice(schema, () => fromJson(json));
    if ('problem' in checked)
      throw new UsageError(`the signal ${name} is invalid: ${checked.problem}`);
    await send({ ...named, data: json });
  };
  if (!isRepeatable) {
    await checkAndSend({ name }).catch(doubtIfRepeated);
    return;
  }
  // A repeatable signal always gets an id, so that the cluster deduplicates our own retries.
  const chosen = requestId(id, newId);
  await chosen.send(() => checkAndSend({ name: `${name}#`, id: chosen.value }));
}
