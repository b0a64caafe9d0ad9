// What remains of a failed transaction, with the names that its client gave to the steps. Pure.

import { effectsOf } from '../patterns/index.ts';
import { type Effect, stepOptionsOf, type Transaction } from '../transaction/index.ts';

export interface NamedEffect extends Effect {
  readonly stepName?: string | undefined;
}

export function namedEffectsOf(transaction: Transaction): readonly NamedEffect[] {
  const { definition } = transaction;
  const effects = effectsOf(transaction);
  if (definition.options.extensions?.steps === undefined) return effects;
  const rows = new Map(definition.branches.map(({ branchId }, row) => [branchId, row]));
  return effects.map((effect) => ({
    ...effect,
    stepName: stepOptionsOf(definition, rows.get(effect.step) ?? -1)?.name,
  }));
}
