// What the source of a step in code shows about its repeats. Such a mistake passes every test without a
// crash, so it is reported at the step's first attempt.

import { ignoresArgument } from '../../core/function-source.ts';
import { overwrittenBy } from './outer-variables.ts';
import type { Code } from './steps.ts';

export interface CodeFacts {
  /** It cannot use a barrier. */
  readonly ignoresBranch: boolean;
  readonly ignoresKey: boolean;
}

export interface StepKind {
  readonly hasKey: boolean;
  readonly hasCompensation: boolean;
  readonly isIdempotent: boolean;
}

/** Closures share their source, so a program has few entries. */
const SOURCES_MAX = 10_000;
const reviewed = new Map<string, CodeFacts>();

export const KEY_IGNORED =
  'its code does not use the idempotencyKey, so the provider would take a repeat for a new request. Pass the key on, or set idempotent: true if the code has a stable key of its own';
const REPEAT_UNGUARDED =
  'its code uses neither a barrier nor the idempotencyKey, so a repeat after a crash takes effect again. Use one of them, or set idempotent: true if a repeat is harmless';

/** Warns once for each source. */
export function reviewCode(step: string, code: Code, kind: StepKind): CodeFacts {
  const id = `${kind.hasKey} ${kind.hasCompensation} ${kind.isIdempotent} ${String(code)}`;
  const known = reviewed.get(id);
  if (known !== undefined) return known;
  const facts = {
    ignoresBranch: ignoresArgument(code, 0),
    ignoresKey: ignoresArgument(code, 1, 'idempotencyKey'),
  };
  if (reviewed.size >= SOURCES_MAX) return facts;
  reviewed.set(id, facts);
  const problem = problemOf(code, facts, kind);
  if (problem !== undefined) process.emitWarning(`step ${step}: ${problem}`, 'DtmWarning');
  return facts;
}

function problemOf(code: Code, facts: CodeFacts, kind: StepKind): string | undefined {
  if (facts.ignoresKey && !kind.isIdempotent) {
    if (kind.hasKey) return KEY_IGNORED;
    if (kind.hasCompensation && facts.ignoresBranch) return REPEAT_UNGUARDED;
  }
  const variable = overwrittenBy(code);
  return variable && lostVariableProblem(variable);
}

export function lostVariableProblem(variable: string): string {
  return `a step assigns the outer variable ${variable}, but a replay does not run the step's code again. Return the value from the step instead`;
}
