// A repeat gets a plain FailureError in place of the earlier request's error. If the two differ and
// the handler looks at the difference, the repeat may miss a fallback that the earlier request took.

import { FailureError, ON_SUBCLASS_TEST } from '../core/errors.ts';

const PLAIN_KEYS = Object.keys(new FailureError());
/** The same in every refusal, or of no use to tell two apart. */
const NEUTRAL_KEYS = ['outcome', 'stack', 'then'];
const KIND_CHARS_MAX = 24;

/** What tells a refusal from a plain FailureError, but for its message. Empty if nothing does. */
export function kindOf(refusal: FailureError): string {
  const hasFields = Object.keys(refusal).length > PLAIN_KEYS.length || 'cause' in refusal;
  if (refusal.constructor === FailureError && !hasFields) return '';
  return refusal.constructor.name.replaceAll(/\W/g, '').slice(0, KIND_CHARS_MAX) || 'anonymous';
}

/** The same error, which reports a read of its fields and a test for a subclass. */
export function observed(error: FailureError, onExamined: () => void): FailureError {
  const note = (key: string | symbol): void => {
    if (typeof key === 'string' && !NEUTRAL_KEYS.includes(key)) onExamined();
  };
  return new Proxy(error, {
    get(target, key): unknown {
      note(key);
      return key === ON_SUBCLASS_TEST ? onExamined : Reflect.get(target, key);
    },
    has(target, key): boolean {
      note(key);
      return Reflect.has(target, key);
    },
  });
}
