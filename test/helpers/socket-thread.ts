// The thread for TLS, as the build makes it of its file: Node 20 cannot read TypeScript in a thread.

import { readFileSync } from 'node:fs';
import ts from 'typescript';

const source = readFileSync(
  new URL('../../src/server/threads/socket-thread.ts', import.meta.url),
  'utf8',
);
const { outputText } = ts.transpileModule(source, {
  compilerOptions: { module: ts.ModuleKind.ESNext, target: ts.ScriptTarget.ES2023 },
});

export const SOCKET_THREAD = new URL(`data:text/javascript,${encodeURIComponent(outputText)}`);
