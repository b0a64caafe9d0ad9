// Builds the programs into dist/. `npm run build` adds the client and the console.

import { execFileSync } from 'node:child_process';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundlePrograms, ROOT } from './bundle.ts';
import { BUNDLED_LICENSES, licensesText } from './licenses.ts';

const DIST = join(ROOT, 'dist');
/** Other steps of the build own these, or a part of them. */
const KEPT: ReadonlySet<string> = new Set(['cjs', 'client', 'console', 'shared', 'testing']);

for (const name of readdirSync(ROOT).includes('dist') ? readdirSync(DIST) : []) {
  if (!KEPT.has(name)) rmSync(join(DIST, name), { recursive: true });
}
const packages = await bundlePrograms();
writeFileSync(join(ROOT, BUNDLED_LICENSES), licensesText(packages.map((path) => join(ROOT, path))));
execFileSync(process.execPath, [join(DIST, 'precompile.js')], { stdio: 'inherit' });
