// A repeat gets a plain FailureError with the message of the earlier request's error. If the two
// differ and the handler looks at the difference, it may miss a fallback that the earlier one took.

import { constantsWith } from '../core/constant-failures.ts';
import { FailureError, ON_SUBCLASS_TEST } from '../core/errors.ts';
import { type Marker, MESSAGE_BYTES_MAX } from './markers.ts';

export interface StandIn {
  readonly error: FailureError;
  readonly isInDoubt: () => boolean;
}

const PLAIN_KEYS = ['outcome', 'name', 'code'];
/** The same in every refusal, or of no use to tell two apart. */
const NEUTRAL_KEYS = ['outcome', 'stack', 'then'];
const KIND_CHARS_MAX = 24;
/** Is followed by the error's index among the constants with its message. */
const CONSTANT = 'constant.';
/** The kind of a plain error whose message is not stored whole. */
const LONG = 'long';

/** What tells a refusal from a plain FailureError with its message. Empty if nothing does. */
export function kindOf(refusal: FailureError): string {
  const isLong = Buffer.byteLength(refusal.message) > MESSAGE_BYTES_MAX;
  const index = constantsWith(refusal.message).indexOf(refusal);
  if (index >= 0 && !isLong) return `${CONSTANT}${index}`;
  const isPlain =
    refusal.constructor === FailureError &&
    Object.keys(refusal).every((key) => PLAIN_KEYS.includes(key)) &&
    `${refusal.name} ${refusal.code}` === 'FailureError FAILURE' &&
    !('cause' in refusal);
  if (isPlain) return isLong ? LONG : '';
  return refusal.constructor.name.replaceAll(/\W/g, '').slice(0, KIND_CHARS_MAX) || 'anonymous';
}

export function isConstant(kind: string): boolean {
  return kind.startsWith(CONSTANT);
}

/** The error for a repeat. It is `generic` if the marker has no message. */
export function standInFor({ kind, message }: Marker, generic: FailureError): StandIn {
  const error = message === undefined ? generic : new FailureError(message);
  if (kind === '') return { error, isInDoubt: () => false };
  if (isConstant(kind)) {
    const constant = constantsWith(error.message)[Number(kind.slice(CONSTANT.length))];
    const isFound = constant instanceof FailureError;
    return { error: isFound ? constant : error, isInDoubt: () => !isFound };
  }
  let isExamined = false;
  const onExamined = (): void => {
    isExamined = true;
  };
  const isWhole = message !== undefined && Buffer.byteLength(message) < MESSAGE_BYTES_MAX;
  const neutral = isWhole ? [...NEUTRAL_KEYS, 'message'] : NEUTRAL_KEYS;
  return { error: observed(error, neutral, onExamined), isInDoubt: () => isExamined };
}

/** The same error, which reports a read of its fields and a test for a subclass. */
function observed(
  error: FailureError,
  neutral: readonly string[],
  onExamined: () => void,
): FailureError {
  const note = (key: string | symbol): void => {
    if (typeof key === 'string' && !neutral.includes(key)) onExamined();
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
