// The program of the socket threads as one URL, because Node 20 cannot read TypeScript in a thread.

import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';

const FOLDER = new URL('../../src/server/threads/', import.meta.url);

/** A module and its imports, bundled into a data: URL. `name` is relative to src/server/threads. */
export function threadModule(name: string): URL {
  const { outputFiles } = buildSync({
    entryPoints: [fileURLToPath(new URL(name, FOLDER))],
    bundle: true,
    format: 'esm',
    platform: 'node',
    write: false,
  });
  const code = Buffer.concat(outputFiles.map(({ contents }) => contents));
  return new URL(`data:text/javascript;base64,${code.toString('base64')}`);
}

export const SOCKET_THREAD = threadModule('socket-thread.ts');
