// The names by which programs use a checkout of Assent.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import type * as Commands from '../../src/cli/commands/index.ts';
import type * as Definitions from '../../src/cli/definition.ts';
import type * as Options from '../../src/cli/parameters.ts';
import type * as Access from '../../src/server/access/table.ts';
import type * as DtmKeys from '../../src/server/config/dtm-keys.ts';
import type * as Schema from '../../src/server/config/schema.ts';
import type * as CommandLine from '../../src/server/node/command-line.ts';
import type * as Fakes from '../unit/server/fakes.ts';

type Names = (root: string) => Promise<readonly string[]>;

const load = <Module>(root: string, file: string) => import(join(root, file)) as Promise<Module>;

/** access/table.adapter.test.ts shows that this table has exactly the routes that a node serves. */
const routes: Names = async (root) =>
  Object.keys((await load<typeof Access>(root, 'src/server/access/table.ts')).RULES);

const commands: Names = async (root) => {
  const { COMMANDS } = await load<typeof Commands>(root, 'src/cli/commands/index.ts');
  const { optionName } = await load<typeof Definitions>(root, 'src/cli/definition.ts');
  const shared = await load<typeof Options>(root, 'src/cli/parameters.ts');
  const flagsOf = (name: string, options: Options.Parameters) =>
    Object.entries(options).flatMap(([key, option]) => {
      const { short, envVar, choices = [] } = option;
      return [
        `${name} ${optionName(key)}`,
        ...(short === undefined ? [] : [`${name} -${short}`]),
        ...(envVar === undefined ? [] : [`${name} $${envVar}`]),
        ...choices.map((choice) => `${name} ${optionName(key)} ${choice}`),
      ];
    });
  const { USAGE } = await load<typeof CommandLine>(root, 'src/server/node/command-line.ts');
  const ofNode = USAGE.match(/(?<=[ [])--?[a-z][a-z-]*(?=[ ,\n\]])|(?<=^ {2})data \w+/gm) ?? [];
  return [
    ...flagsOf('assent', { ...shared.GLOBAL_OPTIONS, ...shared.CHANGE_OPTIONS }),
    ...COMMANDS.flatMap(({ name, args = {}, options = {} }) => [
      `assent ${name}`,
      ...Object.keys(args).map((_, at) => `assent ${name} <argument ${at + 1}>`),
      ...flagsOf(`assent ${name}`, options),
    ]),
    ...ofNode.map((word) => `assent-node ${word}`),
  ];
};

const settings: Names = async (root) => {
  const { SETTINGS } = await load<typeof Schema>(root, 'src/server/config/schema.ts');
  const { DTM_KEYS } = await load<typeof DtmKeys>(root, 'src/server/config/dtm-keys.ts');
  return [...SETTINGS.keys(), ...DTM_KEYS.map(({ key }) => `dtm ${key}`)];
};

const metrics: Names = async (root) => {
  const api = (await load<typeof Fakes>(root, 'test/unit/server/fakes.ts')).testApi();
  api.metrics.observeGrpc({
    requests: () => 0,
    waiting: () => 0,
    bytes: () => 0,
    connections: () => 0,
  });
  const all = await api.metrics.registry.getMetricsAsJSON();
  return all
    .filter(({ name }) => /^(dtm|assent)_/.test(name))
    .map(({ name, type }) => `${name} ${String(type)}`);
};

/** Asks the compiler, because classes such as Saga are exported only as types. */
const client: Names = async (root) => {
  const entry = join(root, 'src/client/index.ts');
  const options = { noLib: true, types: [], module: ts.ModuleKind.NodeNext };
  const host = ts.createCompilerHost(options);
  host.fileExists = (file) => !file.includes('node_modules') && ts.sys.fileExists(file);
  const program = ts.createProgram([entry], options, host);
  const checker = program.getTypeChecker();
  const values = await load<object>(root, 'src/client/index.ts');
  const isPublic = ({ name, declarations = [] }: ts.Symbol) =>
    !/^(#|__|prototype$)/.test(name) &&
    declarations.every(
      (one) =>
        !(ts.getCombinedModifierFlags(one) & ts.ModifierFlags.NonPublicAccessibilityModifier) &&
        !one
          .getSourceFile()
          .text.slice(one.pos, one.getStart(one.getSourceFile()))
          .includes('@internal'),
    );
  const module = checker.getSymbolAtLocation(program.getSourceFile(entry)!)!;
  return checker.getExportsOfModule(module).flatMap((alias) => {
    const symbol = alias.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(alias) : alias;
    const types = [checker.getDeclaredTypeOfSymbol(symbol)];
    if (symbol.flags & ts.SymbolFlags.Class) types.push(checker.getTypeOfSymbol(symbol));
    const members = types.flatMap((type) => checker.getPropertiesOfType(type)).filter(isPublic);
    return [
      `type ${alias.name}`,
      ...(alias.name in values ? [alias.name] : []),
      ...members.map(({ name }) => `${alias.name}.${name}`),
    ];
  });
};

export const SURFACES: Readonly<Record<string, Names>> = {
  routes,
  commands,
  settings,
  metrics,
  client,
};

export function goldenFileOf(kind: string): string {
  return join(import.meta.dirname, 'fixtures/surface', `${kind}.txt`);
}

/** The recorded names of a kind. */
export function releasedNames(kind: string): readonly string[] {
  return readFileSync(goldenFileOf(kind), 'utf8').trimEnd().split('\n');
}
