// The program of the socket threads as one URL, because Node 20 cannot read TypeScript in a thread.

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import ts from 'typescript';

const FOLDER = new URL('../../src/server/threads/', import.meta.url);

/** A module as a data: URL, with those of its imports inside. `name`: relative to src/server/threads. */
export function threadModule(name: string, base = FOLDER): URL {
  const file = new URL(name, base);
  const { outputText } = ts.transpileModule(readFileSync(file, 'utf8'), {
    compilerOptions: {
      module: ts.ModuleKind.ESNext,
      target: ts.ScriptTarget.ES2023,
      removeComments: true,
    },
  });
  const text = outputText.replace(/ from '(?!node:)([^']+)'/g, (_all, imported: string) => {
    const { href } = imported.startsWith('.')
      ? threadModule(imported, file)
      : pathToFileURL(createRequire(file).resolve(imported));
    return ` from '${href}'`;
  });
  return new URL(`data:text/javascript;base64,${Buffer.from(text).toString('base64')}`);
}

export const SOCKET_THREAD = threadModule('socket-thread.ts');
