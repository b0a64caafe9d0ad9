// `npm run build:client`: builds the client for both packages, and the test kit's types.
//
// Each has ES modules, and the same files as CommonJS under cjs/, because Jest cannot require an ES
// module. The declarations exist once, as CommonJS, which both systems can import. With two sets,
// the compiler would take each class that has private members for two types.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { transformSync } from 'esbuild';
import { ROOT } from './bundle.ts';

const OWN = join(ROOT, 'src/client/dist');
const DIST = join(ROOT, 'dist');

function write(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
}

function compile(project: string): void {
  const tsc = join(ROOT, 'node_modules/typescript/bin/tsc');
  execFileSync(process.execPath, [tsc, '-p', join(ROOT, project)], { stdio: 'inherit' });
}

function asCommonJs(source: string): string {
  return transformSync(source, {
    format: 'cjs',
    platform: 'node',
    target: 'node20.19',
    banner: `'use strict';`,
    // Jest has it only behind a flag.
    supported: { 'dynamic-import': false },
  }).code;
}

/** Drops the comments, which the declarations keep. */
function asEsModule(source: string): string {
  return transformSync(source, { format: 'esm', platform: 'node', target: 'node20.19' }).code;
}

function writeEsmTypes(folder: string, commonJs: string): void {
  write(join(folder, 'index.d.ts'), `export * from '${commonJs}/index.js';\n`);
}

rmSync(OWN, { recursive: true, force: true });
for (const folder of ['client', 'shared', 'cjs/client', 'cjs/shared'])
  rmSync(join(DIST, folder), { recursive: true, force: true });

compile('src/client/tsconfig.build.json');
for (const name of readdirSync(OWN, { recursive: true, encoding: 'utf8' })) {
  if (!name.endsWith('.js')) continue;
  const source = readFileSync(join(OWN, name), 'utf8');
  write(join(OWN, 'cjs', name), asCommonJs(source));
  write(join(OWN, name), asEsModule(source));
}
write(join(OWN, 'cjs/package.json'), '{ "type": "commonjs" }\n');
writeEsmTypes(join(OWN, 'client'), '../cjs/client');
cpSync(OWN, DIST, { recursive: true });

compile('src/testing/tsconfig.types.json');
writeEsmTypes(join(DIST, 'testing'), '../cjs/testing');
