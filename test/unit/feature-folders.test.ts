// A feature can be removed by deleting its folders and its line in the list: nothing else imports it.

import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';

const ROOT = join(import.meta.dirname, '../..');
const LIST = 'src/features/index.ts';
const FOLDERS = [
  'src',
  'test',
  'bench',
  'cluster',
  'console/src',
  'deploy',
  'scripts',
  '.ci',
  'examples',
];

const featureOf = (path: string) => /^(?:src|test\/.+?)\/features\/([^/]+)\//.exec(path)?.[1];

/** Each import of a feature from outside its folders. */
function foreignImports(file: string): string[] {
  const text = readFileSync(join(ROOT, file), 'utf8');
  return [...text.matchAll(/(?:from |import |import\()'(\.[^']+)'/g)]
    .map(([, path]) => join(dirname(file), path!))
    .filter((path) => ![undefined, featureOf(file)].includes(featureOf(path)))
    .map((path) => `${file} imports ${path}`);
}

function sourcesIn(folder: string): string[] {
  return readdirSync(join(ROOT, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (!entry.isDirectory()) return /\.[cm]?tsx?$/.test(path) ? [path] : [];
    return ['node_modules', 'dist'].includes(entry.name) ? [] : sourcesIn(path);
  });
}

it('only the list imports a feature from outside its folders', () => {
  const features = readdirSync(join(ROOT, 'src/features')).filter((name) => name !== 'index.ts');
  expect(FOLDERS.flatMap(sourcesIn).flatMap(foreignImports).toSorted()).toEqual(
    features.map((name) => `${LIST} imports src/features/${name}/index.ts`).toSorted(),
  );
});
