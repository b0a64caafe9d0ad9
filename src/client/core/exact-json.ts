// Parses JSON without changing a number silently. Pure.
//
// JSON.parse rounds 64-bit ids and long decimals, which services in Go and Java send. Node 20 gives
// a reviver no source text, so such numbers are found by a scan.

import { invalidOption } from './arguments.ts';
import { guardValues } from './guarded-values.ts';

/**
 * What becomes of a number that a JavaScript number cannot hold. `throw`: reading it throws a
 * `UsageError`. `string`: it is the text that was sent. `round`: it is the nearest number.
 */
export type InexactNumbers = 'throw' | 'string' | 'round';

/** A number with up to 15 digits and a short exponent is always kept. */
const MAY_BE_INEXACT = /\d[\d.]{15}|\d[eE][+-]?\d{3}/;
const NUMBER_OR_QUOTE = /"|-?\d[\d.eE+-]*/g;
const DOUBLE_DIGITS = 17;
/** Below this, 17 digits have at least 9 decimals. */
const PRINTED_DOUBLE_MAX = 1e8;
const PROBLEM = 'is a number that JavaScript would round; have it sent as a string';

/**
 * Like JSON.parse, but a number that would change is handled as `inexact` says. `what` names the
 * text in errors, as in "the payload".
 *
 * @throws SyntaxError, or UsageError if the whole text is such a number.
 */
export function parseExactJson(
  text: string,
  what: string,
  inexact: InexactNumbers = 'throw',
): unknown {
  const rounded: unknown = JSON.parse(text);
  if (inexact === 'round' || !MAY_BE_INEXACT.test(text)) return rounded;
  if (inexact === 'string') return JSON.parse(withInexact(text, (number) => `"${number}"`));
  // Only an inexact number can be infinite, so that marks them without a clash.
  const marked = withInexact(text, () => '1e999');
  const isMarked = (value: unknown): boolean => value === Infinity;
  return guardValues(JSON.parse(marked), what, (value) => (isMarked(value) ? PROBLEM : undefined));
}

/**
 * For what another parser has read, whose digits are lost: guards the integers that it may have
 * rounded. @throws UsageError if `value` itself is one.
 */
export function guardUnsafeIntegers(value: unknown, what: string): unknown {
  return guardValues(value, what, (one) => (isUnsafe(one) ? PROBLEM : undefined));
}

function isUnsafe(value: unknown): boolean {
  return typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER;
}

/** `json` must be valid. */
function withInexact(json: string, replace: (number: string) => string): string {
  const tokens = new RegExp(NUMBER_OR_QUOTE);
  let result = '';
  let copied = 0;
  for (let token = tokens.exec(json); token !== null; token = tokens.exec(json)) {
    if (token[0] === '"') tokens.lastIndex = endOfString(json, tokens.lastIndex);
    else if (!isExact(token[0])) {
      result += json.slice(copied, token.index) + replace(token[0]);
      copied = tokens.lastIndex;
    }
  }
  return result + json.slice(copied);
}

function endOfString(json: string, start: number): number {
  let at = start;
  while (json[at] !== '"') at += json[at] === '\\' ? 2 : 1;
  return at + 1;
}

/** Whether JavaScript writes the same value again. */
function isExact(text: string): boolean {
  if (!MAY_BE_INEXACT.test(text)) return true;
  const number = Number(text);
  if (!Number.isFinite(number)) return false;
  const sent = normalized(text);
  if (sent === normalized(String(number))) return true;
  // C and PHP print the double 0.1 as 0.10000000000000001.
  return (
    Math.abs(number) < PRINTED_DOUBLE_MAX && sent === normalized(number.toPrecision(DOUBLE_DIGITS))
  );
}

/** The significant digits and the exponent, without the sign. */
function normalized(number: string): string {
  const [mantissa = '', exponent = '0'] = number.replace(/^-/, '').split(/e/i);
  const [whole = '', fraction = ''] = mantissa.split('.');
  const digits = whole + fraction;
  const first = digits.search(/[1-9]/);
  if (first === -1) return '0';
  let end = digits.length;
  while (digits[end - 1] === '0') end -= 1;
  return `${digits.slice(first, end)}e${Number(exponent) + whole.length - first}`;
}

export function checkInexactNumbers(option: InexactNumbers | undefined): void {
  if (!['throw', 'string', 'round', undefined].includes(option))
    throw invalidOption('inexactNumbers', "'throw', 'string' or 'round'", option);
}
