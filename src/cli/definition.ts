// What a command is. The parser, the help, the completion and docs/cli.md are all made from these definitions.

import type { OutputName, OutputOf } from '../contract/command.ts';
import type { Exit } from './failure.ts';
import type { Parameter, Parameters, Values } from './parameters.ts';
import type { Session } from './session.ts';
import type { Lines, View } from './view.ts';

export interface Definition<Input = object, Result = unknown> {
  /** Such as `txn show`. */
  readonly name: string;
  readonly summary: string;
  readonly details?: string;
  /** What follows the name in a typical call. */
  readonly example?: string;
  readonly args?: Parameters;
  readonly options?: Parameters;
  /** The schemas of which one fits what `--json` prints. */
  readonly prints: readonly OutputName[];
  /** For a change whose endpoint has no dry run: says what it would do. */
  plan?(input: Input, session: Session): string | Promise<string>;
  /** Whether the plan must be confirmed. */
  readonly asks?: boolean;
  /** A command that goes on gives one result after the other. */
  run(input: Input, session: Session): Promise<Result> | AsyncIterable<Result>;
  /** All texts of `result` have been made harmless. */
  show(result: Result, view: View, input: Input): Lines;
  exit?(result: Result): Exit;
}

/** Only infers the types of the input and the result. */
export function command<N extends OutputName, A extends Parameters, O extends Parameters>(
  definition: Omit<
    Definition<NoInfer<Given<A> & Given<O>>, NoInfer<OutputOf<N>>>,
    'prints' | 'args' | 'options'
  > & {
    readonly prints: readonly N[];
    readonly args?: A;
    readonly options?: O;
  },
): Definition {
  return definition;
}

type Given<P extends Parameters> = string extends keyof P ? object : Values<P>;

export function optionName(key: string): string {
  return `--${key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

export function optionUsage(key: string, { short, placeholder }: Parameter<unknown>): string {
  return `${short === undefined ? '' : `-${short}, `}${optionName(key)}${placeholder === undefined ? '' : ` <${placeholder}>`}`;
}

export function argumentUsage(key: string, { isMany, isOptional }: Parameter<unknown>): string {
  const name = isMany === true ? `${key}...` : key;
  return isOptional === true ? `[${name}]` : `<${name}>`;
}

export function helpOf({
  help,
  choices,
  variable,
  fallback,
  isOptional,
}: Parameter<unknown>): string {
  return [
    help,
    choices && `Values: ${choices.join(', ')}.`,
    variable && `Variable: ${variable}.`,
    fallback && `Default: ${fallback}.`,
    isOptional !== true && 'Required.',
  ]
    .filter(Boolean)
    .join(' ');
}
