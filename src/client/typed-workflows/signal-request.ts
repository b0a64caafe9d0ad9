// Checks a signal for a typed workflow, and gives it its id.

import type { Context } from '../context.ts';
import { checkString } from '../core/arguments.ts';
import { doubtIfRepeated } from '../core/attempt.ts';
import { requestId } from '../core/default-ids.ts';
import { UsageError } from '../core/errors.ts';
import { type SignalOptions, signalOf, type Workflow } from './definition.ts';
import { validateTwice } from './validation.ts';
import { canonical, fromJson, toJson } from './wire.ts';
import type { SignalOnWire } from './wire-types.ts';

interface Addressed {
  readonly workflow: Workflow;
  readonly gid: string;
  readonly name: string;
  readonly data: unknown;
}

/** @throws UsageError */
export async function sendSignal(
  { workflow, gid, name: signal, data }: Addressed,
  { key, id }: SignalOptions,
  { newRunId, missingIds }: Pick<Context, 'newRunId' | 'missingIds'>,
  send: (signal: SignalOnWire) => Promise<void>,
): Promise<void> {
  const { name, schema, isRepeatable } = signalOf(workflow, signal, key);
  if (id !== undefined) checkString(id, 'id');
  if (id !== undefined && !isRepeatable)
    throw new UsageError(`the signal ${name} arrives only once, so it takes no id`);
  const json = canonical(toJson(data ?? null));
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
  // A repeatable signal always gets an id, so that the cluster deduplicates our own retries. An id
  // conflicts only among the signals of one name and workflow, so these are counted on their own.
  const chosen = requestId(id, {
    target: `signal ${name} ${gid}`,
    random: newRunId,
    missingIds,
  });
  await chosen.send(() => checkAndSend({ name: `${name}#`, id: chosen.value }));
}
