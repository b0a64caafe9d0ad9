// Validation by any library that implements Standard Schema (https://standardschema.dev), such as
// Zod, Valibot and ArkType.

import { isPromise } from './realms.ts';

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

type ValidationResult<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly Issue[] };

export interface Schema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly version: 1;
    readonly vendor: string;
    readonly validate: (
      value: unknown,
    ) => ValidationResult<Output> | Promise<ValidationResult<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

export type InputOf<S extends Schema> = NonNullable<S['~standard']['types']>['input'];
export type OutputOf<S extends Schema> = NonNullable<S['~standard']['types']>['output'];

/** A value after a round trip through JSON: a Date, for one, has become a string. */
export type Serialized<T> = T extends { toJSON(): infer Json }
  ? Json
  : T extends object
    ? { [Key in keyof T]: Serialized<T[Key]> }
    : T;

/** Whether the type has a `bigint` that is always present, in its first levels. JSON rejects that. */
export type HasBigint<T, Levels extends readonly unknown[] = []> = 0 extends 1 & T
  ? false
  : T extends { toJSON(): unknown }
    ? false
    : T extends bigint
      ? true
      : Levels['length'] extends 4
        ? false
        : T extends readonly (infer Item)[]
          ? HasBigint<Item, [...Levels, T]>
          : T extends object
            ? {
                [Key in keyof T]-?: undefined extends T[Key]
                  ? false
                  : HasBigint<T[Key], [...Levels, T]>;
              }[keyof T]
            : false;

/** A type without validation. */
export function typed<T>(): Schema<T, Serialized<T>> {
  const validate = (value: unknown): ValidationResult<Serialized<T>> => ({
    value: value as Serialized<T>,
  });
  return { '~standard': { version: 1, vendor: 'assent', validate } };
}

/**
 * For a signal, whose missing data is sent as `null`. If the schema rejects that, it gets
 * `undefined`. The output is then never `undefined`, which means a timeout.
 */
export function withNullAsMissing({ '~standard': standard }: Schema): Schema {
  type Result = ValidationResult<unknown>;
  const after = (
    result: Result | Promise<Result>,
    next: (settled: Result) => Result | Promise<Result>,
  ): Result | Promise<Result> => (isPromise(result) ? result.then(next) : next(result));
  const validate = (value: unknown): Result | Promise<Result> =>
    after(standard.validate(value), (first) =>
      first.issues === undefined || value !== null
        ? first
        : after(standard.validate(undefined), (second) =>
            second.issues === undefined ? { value: second.value ?? null } : first,
          ),
    );
  return { '~standard': { version: 1, vendor: standard.vendor, validate } };
}

export function isSchema(value: unknown): value is Schema {
  const standard = (value as Partial<Schema> | null | undefined)?.['~standard'];
  return typeof standard?.validate === 'function';
}

const ISSUES_SHOWN_MAX = 3;

/** The schema's output, or what is wrong in one line. */
export async function validate<S extends Schema>(
  schema: S,
  value: unknown,
): Promise<{ readonly value: OutputOf<S> } | { readonly problem: string }> {
  const validated = await schema['~standard'].validate(value);
  if (validated.issues === undefined) return { value: validated.value };
  return { problem: problemOf(validated.issues) };
}

/** Returns what is wrong, or undefined if the value is valid or the schema is asynchronous. */
export function validateSync(schema: Schema, value: unknown): string | undefined {
  const validated = schema['~standard'].validate(value);
  if (!isPromise(validated)) return validated.issues && problemOf(validated.issues);
  validated.catch(() => undefined);
  return undefined;
}

function problemOf(issues: readonly Issue[]): string {
  return issues.slice(0, ISSUES_SHOWN_MAX).map(issueText).join('; ');
}

function issueText({ message, path = [] }: Issue): string {
  const keys = path.map((part) => String(typeof part === 'object' ? part.key : part));
  return keys.length === 0 ? message : `${keys.join('.')}: ${message}`;
}
