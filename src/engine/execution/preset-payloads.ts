// The SDKs' Stripe preset has other fixed parameters from 1.0.0-rc.3 on. A saga that is submitted again
// across that upgrade is still the same payment, and must not be told that its gid is another's. Pure.

import type { TransactionDefinition } from '../transaction/index.ts';

/** They only say how Stripe declines a payment that needs the customer. */
const CORRECTED: ReadonlySet<string> = new Set([
  'automatic_payment_methods',
  'error_on_requires_action',
  'off_session',
]);

export function isSamePresetPayload(
  { steps, payloads, options }: TransactionDefinition,
  step: number,
  given: Uint8Array | undefined,
): boolean {
  const stored = payloads[step];
  const isPreset =
    options.extensions?.steps?.[step]?.provider !== undefined &&
    steps[step]?.action.endsWith('/v1/payment_intents') === true;
  if (!isPreset || !(stored instanceof Uint8Array) || given === undefined) return false;
  try {
    return ownFieldsOf(stored) === ownFieldsOf(given);
  } catch {
    return false;
  }
}

function ownFieldsOf(payload: Uint8Array): string {
  const fields = Object.entries(JSON.parse(new TextDecoder().decode(payload)) as object);
  return JSON.stringify(fields.filter(([name]) => !CORRECTED.has(name)));
}
