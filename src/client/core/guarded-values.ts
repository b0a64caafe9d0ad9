// Makes the values of parsed JSON that are not the sender's throw when they are read. Pure.
//
// So no code acts on such a value, and code that ignores it keeps working.

import { redactionProblem } from '../../shared/responses/redaction-mark.ts';
import { UsageError } from './errors.ts';

/** Why a value must not be used, to follow the name of its place. Undefined if it may. */
type ProblemOf = (value: unknown) => string | undefined;

/**
 * Changes `root` in place, and returns it. `what` names it in errors, which quote no value.
 * @throws UsageError if `root` itself has a problem.
 */
export function guardValues(root: unknown, what: string, problemOf: ProblemOf): unknown {
  const ofRoot = problemOf(root);
  if (ofRoot !== undefined) throw new UsageError(`${what} ${ofRoot}`);
  // A queue, because JSON may be nested deeper than the stack allows. A parser's reviver may have
  // made cycles, so each object is visited once.
  const pending = new Map<unknown, string>([[root, '']]);
  for (const [parent, path] of pending) {
    if (typeof parent !== 'object' || parent === null || ArrayBuffer.isView(parent)) continue;
    for (const [key, { value }] of Object.entries(Object.getOwnPropertyDescriptors(parent))) {
      const problem = problemOf(value);
      if (problem !== undefined) guard(parent, key, `${path}/${key} of ${what} ${problem}`);
      else if (typeof value === 'object') pending.set(value, `${path}/${key}`);
    }
  }
  return root;
}

function guard(parent: object, key: string, message: string): void {
  Object.defineProperty(parent, key, {
    get(): never {
      throw new UsageError(message);
    },
    set(value: unknown): void {
      Object.defineProperty(parent, key, { value, writable: true });
    },
  });
}

/** Why a string, or an object with such a key, has lost a part to redaction. */
export function redactionProblemOf(value: unknown): string | undefined {
  if (typeof value === 'string') return redactionProblem(value);
  const isObject = typeof value === 'object' && value !== null;
  return isObject ? redactionProblem(Object.keys(value).join()) : undefined;
}

/** Guards what redaction has changed in `value`, which was parsed from `text`. @throws UsageError */
export function guardRedacted(value: unknown, text: string, what: string): unknown {
  if (redactionProblem(text) === undefined) return value;
  return guardValues(value, what, redactionProblemOf);
}
