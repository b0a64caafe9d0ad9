// Shows the test kit how values are used. A channel also reaches it from another copy of the client.

import { channel } from 'node:diagnostics_channel';
import type { Schema } from './schema.ts';

/** A value that has become JSON. `what` names it, as in "payload". */
export interface SerializedValue {
  readonly kind: 'serialized';
  readonly what: string;
  readonly value: unknown;
}

/** A value that a schema has accepted, and that each replay validates again. */
export interface ValidatedValue {
  readonly kind: 'validated';
  readonly schema: Schema;
  readonly read: () => unknown;
}

export type ValueUse = SerializedValue | ValidatedValue;

export const valueUses = channel('assent:value');

export function announceValue(use: ValueUse): void {
  if (valueUses.hasSubscribers) valueUses.publish(use);
}
