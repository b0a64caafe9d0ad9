// The form of a preset: what a provider's API needs and what its responses prove. It is plain JSON,
// because the Go SDK reads the same data.

import type { ProviderRefusal } from '../transactions/idempotency.ts';
import type { JsonPointer } from '../transactions/outcome-rule.ts';

export type Fields = Readonly<Record<string, unknown>>;

export interface ProviderRules {
  readonly url: string;
  /** The header that carries the key. */
  readonly keyHeader: string;
  readonly keyLifetimeMs: number;
  readonly encoding: 'json' | 'form';
  readonly headers?: Readonly<Record<string, string>>;
  readonly operations: Readonly<Record<string, OperationRules>>;
}

export interface OperationRules {
  /** `{id}` stands for the option `id`. */
  readonly path: string;
  /** The fields that the payload must have. Without one, the provider's error would look like a decline. */
  readonly required?: readonly string[];
  /** Fields that are added unless the payload has them. */
  readonly defaults?: Fields;
  /** Fields on which the rules rely. Another value in the payload is an error. */
  readonly fixed?: Fields;
  readonly refusedBy: readonly ProviderRefusal[];
  /** A value in none of the lists waits for an operator. */
  readonly outcome: {
    readonly path: JsonPointer;
    readonly success: readonly string[];
    readonly failure?: readonly string[];
    /** The money is on its way, and the payment can still fail. */
    readonly pending?: readonly string[];
  };
  /** Without one, the operation is a pivot. */
  readonly compensation?: CompensationRules;
}

export interface CompensationRules {
  /** `{name}` stands for that entry of `inputs`. */
  readonly path: string;
  readonly fixed?: Fields;
  /** Fields that are copied from the action's payload. */
  readonly copied?: readonly string[];
  /** Fields that are added if the action's payload has a field, by the name of that. */
  readonly implied?: Readonly<Record<string, Fields>>;
  readonly inputs: Readonly<Record<string, JsonPointer>>;
  readonly outcome: { readonly path: JsonPointer; readonly success: readonly string[] };
  readonly alreadyUndone?: readonly ProviderRefusal[];
}
