// `npm run release`: writes both npm packages, the archive for Linux, both wheels and their
// checksums into release/.

import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checksumsText, makeArchive } from './archive.ts';
import { ROOT } from './bundle.ts';
import { makeClientWheel } from './client-wheel.ts';
import { makeServerWheel } from './server-wheel.ts';

const RELEASE = join(ROOT, 'release');

function pack(cwd: string, ...flags: readonly string[]): string {
  const words = ['pack', '--silent', '--pack-destination', RELEASE, ...flags];
  execFileSync('npm', words, { cwd, stdio: ['ignore', 'ignore', 'inherit'] });
  const { name, version } = JSON.parse(readFileSync(join(cwd, 'package.json'), 'utf8')) as {
    readonly name: string;
    readonly version: string;
  };
  return join(RELEASE, `${name}-${version}.tgz`);
}

rmSync(RELEASE, { recursive: true, force: true });
mkdirSync(RELEASE);
// Packing the first builds both.
const assent = pack(ROOT, '--ignore-scripts=false');
const client = pack(join(ROOT, 'src/client'), '--ignore-scripts');
makeServerWheel(makeArchive({ assent, client }, RELEASE), RELEASE);
makeClientWheel(RELEASE);
const checksums = checksumsText(RELEASE, readdirSync(RELEASE));
writeFileSync(join(RELEASE, 'SHA256SUMS'), checksums);
process.stdout.write(`Wrote release/, with Node ${process.version}:\n${checksums}`);
