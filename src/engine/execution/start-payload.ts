// A prepared start loses its request when its message ends. The request has the payloads and the
// headers of another transaction, whose erasure and whose redaction in the archive would miss this copy.

import { isFinal, preparedStartOf, type Transaction } from '../transaction/index.ts';

/** Undefined: the transaction has nothing to lose. */
export function withoutEndedStart({ definition, state }: Transaction): Transaction | undefined {
  if (preparedStartOf(definition) === undefined || !isFinal(state.status)) return undefined;
  if (definition.payloads[0]?.length === 0) return undefined;
  return { definition: { ...definition, payloads: [new Uint8Array()] }, state };
}
