// An entry point in dist/: runs the bundle in its own folder.

import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { Program } from './program.ts';

const file = fileURLToPath(new URL('program.cjs', import.meta.url));
// Node applies a source map (--enable-source-maps) only to what its own loader has read.
if (process.sourceMapsEnabled) createRequire(import.meta.url)(file);
else new Program(file).run();
