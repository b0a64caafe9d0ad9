// Compiles the feature of CONTRIBUTING.md with the project's own options, as if its files were in src/.

import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import ts from 'typescript';
import { markerOf, ROOT } from '../../support/manual.ts';
import { type Checker, onPage, shownLines, textOf } from './sources.ts';
import { messageOf } from './typescript.ts';

/** The edits that the page asks for in words. */
const EDITS: Readonly<Record<string, (text: string) => string>> = {
  'src/contract/index.ts': (text) =>
    `import { NOTICE_ENDPOINTS } from './notices.ts';${text}`
      .replace('export const ENDPOINTS = {', '$& ...NOTICE_ENDPOINTS,')
      .replace('export const FEATURE_PATHS = {', "$& notices: '/v1/notices',"),
};

export const checkFeature: Checker = (blocks) => {
  const sources = blocks.map((block) => ({
    path: markerOf(block, 'file')!,
    lines: shownLines([block]),
  }));
  const files = new Map(sources.map(({ path, lines }) => [join(ROOT, path), textOf(lines)]));
  for (const [path, edit] of Object.entries(EDITS))
    files.set(join(ROOT, path), edit(readFileSync(join(ROOT, path), 'utf8')));
  const folders = new Set([...files.keys()].map((file) => dirname(file)));

  const { compilerOptions } = JSON.parse(readFileSync(join(ROOT, 'tsconfig.json'), 'utf8')) as {
    compilerOptions: object;
  };
  const { options } = ts.convertCompilerOptionsFromJson(compilerOptions, ROOT);
  const host = Object.assign(ts.createCompilerHost(options), {
    jsDocParsingMode: ts.JSDocParsingMode.ParseForTypeErrors,
    readFile: (file: string) => files.get(file) ?? ts.sys.readFile(file),
    fileExists: (file: string) => files.has(file) || ts.sys.fileExists(file),
    directoryExists: (folder: string) => folders.has(folder) || ts.sys.directoryExists(folder),
  });
  const program = ts.createProgram([...files.keys()], options, host);
  const errors = [...files.keys()]
    .map((file) => program.getSourceFile(file))
    .flatMap((file) => [
      ...program.getSyntacticDiagnostics(file),
      ...program.getSemanticDiagnostics(file),
    ]);
  return Promise.resolve(errors.map((error) => onPage(sources, messageOf(error, ROOT))));
};
