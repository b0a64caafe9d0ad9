// Defines CLI commands. The parser, help, completion and docs/reference/cli.md are generated from these.

import type { OutputName, OutputOf } from '../contract/command.ts';
import type { Parameter, Parameters, Values } from './parameters.ts';
import type { Definition } from './session.ts';

/** An identity function that infers the types of the command's input and result. */
export function command<N extends OutputName, A extends Parameters, O extends Parameters>(
  definition: Omit<
    Definition<NoInfer<ParsedValues<A> & ParsedValues<O>>, NoInfer<OutputOf<N>>>,
    'prints' | 'args' | 'options'
  > & {
    readonly prints: readonly N[];
    readonly args?: A;
    readonly options?: O;
  },
): Definition {
  return definition;
}

type ParsedValues<P extends Parameters> = string extends keyof P ? object : Values<P>;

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
  envVar,
  fallback,
  isOptional,
}: Parameter<unknown>): string {
  return [
    help,
    choices && `Values: ${choices.join(', ')}.`,
    envVar && `Variable: ${envVar}.`,
    fallback && `Default: ${fallback}.`,
    isOptional !== true && 'Required.',
  ]
    .filter(Boolean)
    .join(' ');
}
