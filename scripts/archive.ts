// The release archive: the package, its native code, and the Node that runs this file.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { DRIVERS, ROOT } from './bundle.ts';
import {
  bundledLicensesText,
  licenseSection,
  licensesText,
  packagesListedIn,
  titlesIn,
} from './licenses.ts';
import { type Component, npmComponent, SBOM, sbomText } from './sbom.ts';

const PLATFORM = `linux-${process.arch}`;
/** Each with the packages that find its binary. */
const NATIVE_PACKAGES = [
  'classic-level',
  'node-gyp-build',
  'msgpackr-extract',
  `@msgpackr-extract/msgpackr-extract-${PLATFORM}`,
  'node-gyp-build-optional-packages',
  'detect-libc',
];
const LEVELDB_VERSION = '1.20';
const LEVEL_LICENSES = {
  LevelDB: `classic-level/deps/leveldb/leveldb-${LEVELDB_VERSION}/LICENSE`,
  Snappy: 'classic-level/deps/snappy/snappy/COPYING',
};
/** The binaries that are no npm packages. Snappy's exact release is not known. */
const NATIVE_COMPONENTS: readonly Component[] = [
  {
    type: 'application',
    name: 'node',
    version: process.versions.node,
    purl: `pkg:generic/node@${process.versions.node}`,
    cpe: `cpe:2.3:a:nodejs:node.js:${process.versions.node}:*:*:*:*:*:*:*`,
    license: 'MIT',
  },
  {
    type: 'library',
    name: 'leveldb',
    version: LEVELDB_VERSION,
    purl: `pkg:github/google/leveldb@v${LEVELDB_VERSION}`,
    license: 'BSD-3-Clause',
  },
  { type: 'library', name: 'snappy', purl: 'pkg:github/google/snappy', license: 'BSD-3-Clause' },
];
/** Every Linux with glibc has these. */
const SYSTEM_LIBRARY =
  /^(?:linux-vdso|ld-linux|lib(?:c|m|dl|rt|pthread|atomic|gcc_s|stdc\+\+)\.so)/;
const COMMANDS = { assent: 'dist/cli/main.js', 'assent-node': 'dist/server/assent-node.cjs' };

function output(program: string, ...words: readonly string[]): string {
  return execFileSync(program, words, { encoding: 'utf8' });
}

/** As `sha256sum --check` reads them. */
export function checksumsText(folder: string, names: readonly string[]): string {
  const lineOf = (name: string): string => {
    const hash = createHash('sha256').update(readFileSync(join(folder, name)));
    return `${hash.digest('hex')}  ${name}\n`;
  };
  return names.toSorted().map(lineOf).join('');
}

/** Returns Node's licence, which also covers the libraries that are built into it. */
function addNode(folder: string): string {
  const node = realpathSync(process.execPath);
  const advice = 'run this with an official build of Node for Linux';
  if (process.platform !== 'linux') throw new Error(advice);
  const others = output('ldd', node)
    .trim()
    .split('\n')
    .map((line) => basename(line.trim().split(' ')[0] ?? ''))
    .filter((name) => !SYSTEM_LIBRARY.test(name));
  if (others.length > 0) throw new Error(`${node} needs ${others.join(', ')}; ${advice}`);
  const license = ['LICENSE', 'share/doc/node/LICENSE', 'share/doc/nodejs/LICENSE']
    .map((path) => join(dirname(node), '..', path))
    .find((path) => existsSync(path) && readFileSync(path, 'utf8').includes('Node.js'));
  if (license === undefined) throw new Error(`${node} comes without its licence; ${advice}`);
  mkdirSync(join(folder, 'libexec'));
  copyFileSync(node, join(folder, 'libexec/node'));
  return licenseSection(`Node.js - ${process.versions.node} (MIT)`, readFileSync(license, 'utf8'));
}

/** Packages in node_modules, with all that they need. npm has put those beside them. */
function withDependencies(names: readonly string[]): readonly string[] {
  const all = new Set(names);
  for (const name of all) {
    const manifest = readFileSync(join(ROOT, 'node_modules', name, 'package.json'), 'utf8');
    const { dependencies = {} } = JSON.parse(manifest) as { readonly dependencies?: object };
    for (const needed of Object.keys(dependencies)) all.add(needed);
  }
  return [...all];
}

/** Those that are not in the bundles. Returns their licences. */
function addPackages(folder: string): string {
  const modules = join(ROOT, 'node_modules');
  const names = [...NATIVE_PACKAGES, ...withDependencies(DRIVERS)];
  // The sources of the binaries, and the binaries for other platforms.
  const unused = new RegExp(`classic-level/(?:deps|prebuilds/(?!${PLATFORM}))`);
  for (const name of names) {
    const filter = (path: string): boolean => !unused.test(path);
    cpSync(join(modules, name), join(folder, 'node_modules', name), { recursive: true, filter });
  }
  const built = Object.entries(LEVEL_LICENSES).map(([name, path]) =>
    licenseSection(`${name} (BSD-3-Clause)`, readFileSync(join(modules, path), 'utf8')),
  );
  return licensesText(names.map((name) => join(modules, name))) + built.join('');
}

function addCommands(folder: string): void {
  mkdirSync(join(folder, 'bin'));
  for (const [name, script] of Object.entries(COMMANDS)) {
    const text = `#!/bin/sh
bin=$(readlink -f "$0")
exec "\${bin%/*/*}/libexec/node" "\${bin%/*/*}/${script}" "$@"
`;
    writeFileSync(join(folder, 'bin', name), text, { mode: 0o755 });
  }
}

export interface Tarballs {
  readonly assent: string;
  readonly client: string;
}

/** Returns the path of the archive, which it writes into the folder `to`. */
export function makeArchive(tarballs: Tarballs, to: string): string {
  const name = `${basename(tarballs.assent, '.tgz')}-${PLATFORM}`;
  const work = mkdtempSync(join(tmpdir(), 'assent-release-'));
  const folder = join(work, name);
  try {
    mkdirSync(folder);
    output('tar', '-xzf', tarballs.assent, '-C', folder, '--strip-components=1');
    rmSync(join(folder, 'npm-shrinkwrap.json'));
    copyFileSync(tarballs.client, join(folder, basename(tarballs.client)));
    const ofNode = addNode(folder);
    const ofPackages = addPackages(folder) + bundledLicensesText(folder);
    const components = packagesListedIn(ofPackages).map(npmComponent);
    writeFileSync(join(folder, SBOM), sbomText([...components, ...NATIVE_COMPONENTS]));
    const licenses = ofNode + ofPackages;
    const list = titlesIn(licenses).join('\n');
    const head = `# Software of others in this archive\n\n${list}\n\n`;
    writeFileSync(join(folder, 'THIRD-PARTY-LICENSES.txt'), head + licenses);
    addCommands(folder);
    output(join(folder, 'libexec/node'), join(folder, 'dist/precompile.js'));
    const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((path) =>
      statSync(join(folder, path)).isFile(),
    );
    writeFileSync(join(folder, 'SHA256SUMS'), checksumsText(folder, files));
    const archive = join(to, `${name}.tar.gz`);
    const neutral = [
      '--sort=name',
      '--owner=0',
      '--group=0',
      '--numeric-owner',
      '--mode=u=rwX,go=rX',
    ];
    output('tar', '-czf', archive, '-C', work, ...neutral, name);
    return archive;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
