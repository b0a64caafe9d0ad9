// Bash parses each block, and Assent's programs must have the flags that the block gives them.
// Nothing runs here. Other suites run the commands of the tutorial, the runbooks and the SDKs' READMEs.

import { COMMANDS } from '../../../src/cli/commands/index.ts';
import { SETTINGS } from '../../../src/server/config/schema.ts';
import { assent } from '../../support/command.ts';
import { complaintsOf, oneByOne } from './sources.ts';

/** A program where a command can start, and its arguments. */
const CALL = /(?:^ *|[|;(] *|&& |npx |sudo )(assent(?:-node)?) ([^|;&)#\n]*)/gm;

async function unknownFlagsOf(program: string, args: string): Promise<readonly string[]> {
  const flags = args.match(/(?<=^| )--[\w.-]+/g) ?? [];
  if (program === 'assent-node')
    return flags.filter((flag) => flag.includes('.') && !SETTINGS.has(flag.slice(2)));
  const { name = '' } = COMMANDS.findLast((one) => `${args} `.startsWith(`${one.name} `)) ?? {};
  const { stdout } = await assent(`${name} --help`.trim(), { ASSENT_ENDPOINTS: '127.0.0.1:1' });
  const known: readonly string[] = stdout.match(/--[\w.-]+/g) ?? [];
  return flags.filter((flag) => !known.includes(flag));
}

export const checkShell = oneByOne(async (text, _block, folder) => {
  const problems = [...(await complaintsOf(['bash', '-n', '-c', text], folder))];
  const unquoted = text.replaceAll('\\\n', ' ').replace(/'[^'\n]*'|"[^"\n]*"/g, 'TEXT');
  for (const [, program = '', args = ''] of unquoted.matchAll(CALL)) {
    const unknown = await unknownFlagsOf(program, args);
    problems.push(...unknown.map((flag) => `${program} ${args.trim()}: there is no ${flag}`));
  }
  return problems;
});
