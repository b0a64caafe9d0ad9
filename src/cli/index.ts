// The `assent` CLI (docs/reference/cli.md): from command line to exit code.

import { Command, CommanderError, Option } from 'commander';
import type { OutputOf } from '../contract/command.ts';
import { COMMANDS, GROUPS } from './commands/index.ts';
import { argumentUsage, helpOf, optionName, optionUsage } from './definition.ts';
import { EXIT, Failure, interruption, messageOf, usageFailure } from './failure.ts';
import { GLOBAL_OPTIONS, type Parameters, type Values } from './parameters.ts';
import type { Definition } from './session.ts';
import { columnsOf, type Terminal } from './terminal.ts';
import { jsonLine, sanitize } from './text.ts';

export async function runCommand(
  args: readonly string[],
  terminal: Terminal,
  version: string,
): Promise<number> {
  let code: number = EXIT.ok;
  const program = programOf(terminal, version);
  for (const definition of COMMANDS) {
    const parser = add(program, definition).action(async () => {
      const globals = valuesOf(GLOBAL_OPTIONS, parser, ({ key, envVar = '' }) => [
        optionName(key),
        optionArgs(program, key) ?? [terminal.environment[envVar] ?? ''].filter(Boolean),
      ]);
      const input = inputOf(definition, parser);
      // Loaded lazily: help and usage errors need neither the network nor tables.
      const { Session } = await import('./session.ts');
      const { withFolder } = await import('./cluster-folder.ts');
      const hasExplicitEndpoints = Boolean(
        optionArgs(program, 'endpoints') ?? terminal.environment['ASSENT_ENDPOINTS'],
      );
      const effectiveGlobals =
        definition.managesClusterDir === true
          ? globals
          : withFolder(globals, terminal, hasExplicitEndpoints);
      code = EXIT[await new Session(terminal, effectiveGlobals, input).perform(definition)];
    });
  }
  for (const command of program.commands)
    if (!EVERYDAY.has(command.name())) command.helpGroup('Setup, tuning and recovery:');
  try {
    await program.parseAsync(args, { from: 'user' });
    return code;
  } catch (error) {
    // The parser has printed the help or the version.
    if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.ok : EXIT.usage;
    return report(failureOf(error, terminal), terminal, program.opts()['json'] === true);
  }
}

/** The help lists these first. */
const EVERYDAY: ReadonlySet<string> = new Set(
  'check stuck top txn job schedule target alert concurrency-key member backup'.split(' '),
);

function programOf({ stdout, stderr }: Terminal, version: string): Command {
  const program = new Command('assent')
    .description('Inspect, repair and administer an Assent cluster.')
    .version(version, '--version', 'Print the CLI version.')
    .helpOption('-h, --help', 'Show this help.')
    .helpCommand('help [command]', 'Show help for a command.')
    .configureHelp({ showGlobalOptions: true, subcommandTerm: (one) => one.name() })
    .configureOutput({
      writeOut: (text) => stdout.write(text),
      writeErr: (text) => stderr.write(text),
      outputError: () => undefined,
      getOutHelpWidth: () => columnsOf(stdout),
      getErrHelpWidth: () => columnsOf(stderr),
    })
    .addHelpText('after', '\nTo troubleshoot, start with "assent check" and "assent stuck".');
  addOptions(program, GLOBAL_OPTIONS);
  return throwOnExit(program);
}

function add(
  program: Command,
  { name, summary, details = '', example, args = {}, options = {} }: Definition,
): Command {
  let parser = program;
  for (const arg of name.split(' ')) {
    parser =
      parser.commands.find((one) => one.name() === arg) ??
      throwOnExit(parser.command(arg).description(GROUPS[arg] ?? ''));
  }
  parser.summary(summary).description(`${summary} ${details}`.trim());
  for (const [key, one] of Object.entries(args))
    parser.argument(argumentUsage(key, one), helpOf(one));
  addOptions(parser, options);
  return example === undefined
    ? parser
    : parser.addHelpText('after', `\nExample:\n  assent ${name} ${example}`);
}

function addOptions(parser: Command, options: Parameters): void {
  const names = [...Object.keys(options).map(optionName), '--help', '-h'];
  for (const [key, one] of Object.entries(options)) {
    const option = new Option(optionUsage(key, one), helpOf(one));
    // Commander would treat `--no-wait` as the negation of `--wait`. Here it is a flag of its own.
    option.negate = false;
    if (option.required)
      option.argParser((arg, before: string[] | undefined) => {
        // Rejects an option's name as a value: with `--reason $EMPTY --dry-run`, "--dry-run" would
        // become the reason of a real change.
        const [name = ''] = arg.split('=');
        if (!names.includes(name)) return [...(before ?? []), arg];
        throw usageFailure(
          `${optionName(key)} must have a value, got the option ${name}`,
          helpHint(parser),
        );
      });
    parser.addOption(option);
  }
}

function throwOnExit(parser: Command): Command {
  return parser.exitOverride((error) => {
    if (error.exitCode === 0 || error.code === 'commander.help') throw error;
    // Strips the value from an unknown option, because it may be a secret, as in --token=….
    const message = error.message
      .replace(/^error: /, '')
      .replace(/(option '[^=']*)=.*'/, "$1'")
      .replace('\n', ' ');
    const advice = adviceOn(message, parser);
    if (advice === undefined) throw usageFailure(message, helpHint(parser));
    throw usageFailure(message.replace(/ \(Did you mean.*/, ''), `${advice} ${helpHint(parser)}`);
  });
}

/** Hints for commands and options that users often guess. Commander only corrects spelling. */
function adviceOn(message: string, parser: Command): string | undefined {
  if (message.startsWith("unknown option '--token'"))
    return 'Put the token into ASSENT_TOKEN, or use --token-file, because other users can see command lines.';
  const [, arg] = /^unknown command '([^']*)'/.exec(message) ?? [];
  if (arg === 'restore' && (parser.parent === null || parser.name() === 'backup'))
    return 'A backup is restored into a new cluster: run "assent-node data restore FILE" on the machine of its first node.';
  if (arg === undefined || parser.parent !== null) return undefined;
  const candidates = ['status', 'health'].includes(arg)
    ? ['check', 'top', 'member list']
    : COMMANDS.map(({ name }) => name).filter((name) => name.endsWith(` ${arg}`));
  const named = candidates.slice(0, 3).map((name) => `"assent ${name}"`);
  return named.length === 0 ? undefined : `Did you mean ${named.join(' or ')}?`;
}

function helpHint(parser: Command): string {
  const path = [parser.parent?.parent, parser.parent, parser].flatMap((one) => one?.name() ?? []);
  return `See "${path.join(' ')} --help".`;
}

function optionArgs(parser: Command, key: string): readonly string[] | undefined {
  const rawValue = parser.getOptionValue(key) as true | string[] | undefined;
  return rawValue === true ? [''] : rawValue;
}

function inputOf({ args = {}, options = {} }: Definition, parser: Command): object {
  const rawValue = parser.processedArgs as (string | string[] | undefined)[];
  return {
    ...valuesOf(args, parser, ({ key, at }) => [`<${key}>`, [rawValue[at] ?? []].flat()]),
    ...valuesOf(options, parser, ({ key }) => [optionName(key), optionArgs(parser, key) ?? []]),
  };
}

function valuesOf<P extends Parameters>(
  parameters: P,
  parser: Command,
  find: (one: {
    key: string;
    at: number;
    envVar: string | undefined;
  }) => [name: string, words: readonly string[]],
): Values<P> {
  const values = Object.entries(parameters).map(([key, { read, envVar }], at) => {
    const [name, args] = find({ key, at, envVar });
    try {
      return [key, read(args)];
    } catch (error) {
      throw usageFailure(
        `${name}${envVar === undefined ? '' : ` or ${envVar}`} ${messageOf(error)}`,
        helpHint(parser),
      );
    }
  });
  return Object.fromEntries(values) as Values<P>;
}

function failureOf(error: unknown, { signal }: Terminal): Failure {
  if (error instanceof Failure && (!signal.aborted || error.exit === 'interrupted')) return error;
  if (signal.aborted) return interruption();
  return new Failure(
    'failed',
    'UNEXPECTED',
    messageOf(error),
    'Check that the CLI and the nodes run the same version.',
  );
}

function report(
  { exit, code, message, hint }: Failure,
  { stderr }: Terminal,
  isJson: boolean,
): number {
  const exitCode = EXIT[exit];
  const json: OutputOf<'error'> = { error: { code, message, hint, exitCode } };
  const lines = [`error: ${message} (${code})`, ...(hint === null ? [] : [`hint: ${hint}`])];
  // After Ctrl-C, print only with --json, or if a hint says what became of the work.
  if (isJson || exit !== 'interrupted' || hint !== null)
    stderr.write(`${isJson ? jsonLine(json) : sanitize(lines).join('\n')}\n`);
  return exitCode;
}
