// Compiles TypeScript and JavaScript under `strict`, in a project that has unpacked the tarball of `npm pack`.

import { cpSync, existsSync, mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import ts from 'typescript';
import { type Block, markerOf, ROOT } from '../../support/manual.ts';
import { pack, packedTarball, run } from '../package/installation.ts';
import {
  type Checker,
  hidden,
  linesInContext,
  nameOf,
  onPage,
  type Source,
  shownLines,
  textOf,
  type Unit,
  unitsOf,
  write,
  writeSources,
} from './sources.ts';

/** What any block may use without declaring it. */
const GIVEN = `import type * as assent from 'assent/client';
declare global {
  const client: assent.AssentClient;
  const worker: assent.Worker;
  const flow: assent.StrictFlow;
  const branch: assent.Branch;
  const barrier: assent.Barrier<import('pg').PoolClient>;
  const cluster: import('assent/testing').TestCluster;
  const gid: string;
  const cents: number;
}`;

/** A block without imports gets these, and the exports of Assent. A block with imports must show all. */
const IMPORTS = {
  assert: "import assert from 'node:assert/strict';",
  expect: "import { expect } from 'vitest';",
  z: "import { z } from 'zod';",
};

/** Blocks can import what these folders have installed. The first that has a package counts. */
const LIBRARIES = ['.', 'test/sdk/orms', 'test/sdk/host-application'];
/** Its pages are for readers who have installed only the client. */
const CLIENT = 'src/client';

const OPTIONS: ts.CompilerOptions = {
  strict: true,
  module: ts.ModuleKind.NodeNext,
  target: ts.ScriptTarget.ES2023,
  lib: ['lib.es2023.d.ts'],
  types: ['node'],
  moduleDetection: ts.ModuleDetectionKind.Force,
  allowImportingTsExtensions: true,
  preserveSymlinks: true,
  skipLibCheck: true,
  noEmit: true,
};

async function unpack(tarball: string, to: string): Promise<void> {
  mkdirSync(to, { recursive: true });
  await run('tar', ['-xzf', tarball, '--strip-components=1'], to);
}

function linkLibraries(modules: string): void {
  for (const folder of LIBRARIES) {
    const from = join(ROOT, folder, 'node_modules');
    if (!existsSync(from)) throw new Error(`run install.sh and link.sh of ${folder} first`);
    const names = readdirSync(from).flatMap((name) =>
      name.startsWith('@') ? readdirSync(join(from, name)).map((one) => `${name}/${one}`) : [name],
    );
    for (const name of names.filter((one) => !/^(?:\.|assent)/.test(one))) {
      mkdirSync(dirname(join(modules, name)), { recursive: true });
      if (!existsSync(join(modules, name))) symlinkSync(join(from, name), join(modules, name));
    }
  }
  // A Prisma client is generated from a schema.
  cpSync(join(ROOT, 'test/sdk/orms/generated/postgresql'), join(modules, '../prisma'), {
    recursive: true,
  });
}

function importsByName(installed: string): ReadonlyMap<string, string> {
  const ofAssent = ['testing', 'client'].flatMap((part) => {
    const entry = join(installed, 'dist', part, 'index.d.ts');
    const program = ts.createProgram([entry], { module: ts.ModuleKind.NodeNext, noLib: true });
    const checker = program.getTypeChecker();
    return checker
      .getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(entry)!)!)
      .map(({ name }) => [name, `import { ${name} } from 'assent/${part}';`] as const);
  });
  return new Map([...ofAssent, ...Object.entries(IMPORTS)]);
}

function sourceOf(unit: Unit, imports: ReadonlyMap<string, string>): Source {
  const [first] = unit;
  const lines = linesInContext(unit);
  const code = textOf(lines);
  const isMissing = (name: string) =>
    new RegExp(`\\b${name}\\b`).test(code) &&
    !new RegExp(`\\b(?:const|let|function|class|interface|type) ${name}\\b`).test(code);
  const showsImports = /^import /m.test(textOf(shownLines(unit)));
  const added = [...imports].filter(([name]) => !showsImports && isMissing(name));
  // JavaScript is compiled as TypeScript too, because readers paste it into either.
  const name = basename(markerOf(first, 'file') ?? `line-${first.line}`).replace(/\.[jt]s$/, '');
  return {
    path: `${nameOf(first.page)}/${name}.ts`,
    lines: [...hidden(first, added.map(([, line]) => line).join(' ')), ...lines],
  };
}

export function messageOf({ file, start = 0, messageText }: ts.Diagnostic, folder: string): string {
  const text = ts.flattenDiagnosticMessageText(messageText, '\n');
  if (file === undefined) return text;
  const { line } = file.getLineAndCharacterOfPosition(start);
  return `${relative(folder, file.fileName)}:${line + 1}: ${text}`;
}

/** The errors of `files`, and of the files that they import, except for those of libraries. */
function errorsOf(files: readonly string[], folder: string): readonly string[] {
  const host = {
    ...ts.createCompilerHost(OPTIONS),
    getCurrentDirectory: () => folder,
    jsDocParsingMode: ts.JSDocParsingMode.ParseForTypeErrors,
  };
  const program = ts.createProgram(files, OPTIONS, host);
  const own = program
    .getSourceFiles()
    .filter(({ fileName }) => !/^(?:\.\.|prisma)\/|node_modules/.test(relative(folder, fileName)));
  return [
    ...program.getOptionsDiagnostics(),
    ...program.getGlobalDiagnostics(),
    ...own.flatMap((file) => program.getSyntacticDiagnostics(file)),
    ...own.flatMap((file) => program.getSemanticDiagnostics(file)),
  ].map((diagnostic) => messageOf(diagnostic, folder));
}

/** The compiler's codes from 8000 to 8999 are for TypeScript's syntax in a JavaScript file. */
function typeSyntaxIn({ page, line, text }: Block): readonly string[] {
  const options = { fileName: 'block.js', reportDiagnostics: true };
  return (ts.transpileModule(text, options).diagnostics ?? [])
    .filter(({ code }) => code >= 8000 && code < 9000)
    .map(
      ({ messageText }) => `${page}:${line}: ${ts.flattenDiagnosticMessageText(messageText, ' ')}`,
    );
}

export const checkTypeScript: Checker = async (blocks, folder) => {
  const installed = join(folder, 'node_modules/assent');
  const [assent, client] = await Promise.all([
    packedTarball(folder),
    pack(join(ROOT, CLIENT), folder, '--ignore-scripts'),
  ]);
  await unpack(assent, installed);
  await unpack(client, join(folder, nameOf(`${CLIENT}/README.md`), 'node_modules/assent-client'));
  linkLibraries(join(folder, 'node_modules'));
  write(folder, 'package.json', '{ "type": "module" }');
  cpSync(join(installed, 'examples'), join(folder, 'examples'), { recursive: true });

  // An excerpt of an example is compiled with the rest of its file.
  const exampleOf = (block: Block) => /^examples\/\S+/.exec(markerOf(block, 'excerpt') ?? '')?.[0];
  const examples = new Set(blocks.flatMap((block) => exampleOf(block) ?? []));
  const imports = importsByName(installed);
  const sources = unitsOf(blocks.filter((block) => exampleOf(block) === undefined)).map((unit) =>
    sourceOf(unit, imports),
  );
  const files = [
    write(folder, 'given.ts', GIVEN),
    ...writeSources(folder, sources),
    ...[...examples].map((path) => join(folder, path)),
  ];
  return [
    ...errorsOf(files, folder).map((message) => onPage(sources, message)),
    ...blocks.filter(({ language }) => language === 'js').flatMap(typeSyntaxIn),
  ];
};
