// The environments in which bash and our programs take this Linux for another system.

import { join } from 'node:path';
import { ROOT } from '../../support/pattern-pages.ts';

function imitating(system: object, osType: string): NodeJS.ProcessEnv {
  return {
    IMITATED_SYSTEM: JSON.stringify(system),
    NODE_OPTIONS: `--require "${join(import.meta.dirname, 'other-system.cjs')}"`,
    OSTYPE: osType,
    // esbuild, and so tsx, would look for the other system's program.
    ESBUILD_BINARY_PATH: join(ROOT, `node_modules/@esbuild/linux-${process.arch}/bin/esbuild`),
    // After a preload, the node cannot size its own thread pool.
    UV_THREADPOOL_SIZE: '16',
  };
}

export const SYSTEMS = {
  Linux: { UV_THREADPOOL_SIZE: undefined },
  macOS: imitating({ platform: 'darwin' }, 'darwin24'),
  Windows: imitating({ platform: 'win32', hasSymlinks: false }, 'msys'),
  'Windows in Developer Mode': imitating({ platform: 'win32', hasSymlinks: true }, 'msys'),
} as const;
