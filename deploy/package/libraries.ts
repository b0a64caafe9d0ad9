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

function writeEsmTypes(folder: string, commonJs: string): void {
  write(join(folder, 'index.d.ts'), `export * from '${commonJs}/index.js';\n`);
}

for (const folder of [OWN, join(DIST, 'client'), join(DIST, 'cjs/client')])
  rmSync(folder, { recursive: true, force: true });

compile('src/client/tsconfig.build.json');
for (const name of readdirSync(OWN, { recursive: true, encoding: 'utf8' })) {
  if (!name.endsWith('.js')) continue;
  const source = readFileSync(join(OWN, name), 'utf8');
  write(join(OWN, 'cjs', name), asCommonJs(source));
  write(join(DIST, 'client', name), source);
}
cpSync(join(OWN, 'cjs'), join(DIST, 'cjs/client'), { recursive: true });
for (const folder of [OWN, DIST])
  write(join(folder, 'cjs/package.json'), '{ "type": "commonjs" }\n');
writeEsmTypes(OWN, './cjs');
writeEsmTypes(join(DIST, 'client'), '../cjs/client');

compile('src/testing/tsconfig.types.json');
writeEsmTypes(join(DIST, 'testing'), '../cjs/testing');
