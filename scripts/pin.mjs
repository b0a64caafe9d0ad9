// Makes the package ask for the versions of the lock file, with which Assent was tested. `npm pack` runs this before it
// packs, and with `undo` afterwards.
//
// Up to version 11, npm installs exactly what npm-shrinkwrap.json says. In a tarball it looks for that file only if the
// manifest has `_hasShrinkwrap`, which would keep a checkout from getting new dependencies. Later versions ignore the
// file. For them, the indirect dependencies become direct ones, which npm then uses wherever they fit.

import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';

const MANIFEST = 'package.json';
const ORIGINAL = 'package.json.orig';
const SHRINKWRAP = 'npm-shrinkwrap.json';

const read = (file) => JSON.parse(readFileSync(file, 'utf8'));
const write = (file, value) => writeFileSync(file, `${JSON.stringify(value, null, 2)}\n`);

function pin() {
  if (existsSync(ORIGINAL)) {
    throw new Error(`an earlier npm pack did not finish; restore ${MANIFEST} by: npm run postpack`);
  }
  const lock = read('package-lock.json');
  const needed = Object.entries(lock.packages).filter(
    ([path, { dev, link }]) => path.startsWith('node_modules/') && !dev && !link,
  );
  const changes = {
    dependencies: {},
    optionalDependencies: {},
    devDependencies: undefined,
    workspaces: undefined,
  };
  for (const [path, { version, optional, devOptional }] of needed) {
    const [, name, nested] = path.split('node_modules/');
    const list = optional || devOptional ? changes.optionalDependencies : changes.dependencies;
    if (nested === undefined) list[name] = version;
  }
  renameSync(MANIFEST, ORIGINAL);
  const manifest = read(ORIGINAL);
  // Compiled code fits only one version of Node, so the package makes its own where it is installed.
  const files = [...manifest.files, '!dist/**/*.cache'];
  const scripts = { postinstall: 'node dist/precompile.js', postpack: manifest.scripts.postpack };
  write(MANIFEST, { ...manifest, ...changes, files, scripts, _hasShrinkwrap: true });
  const root = { ...lock.packages[''], ...changes };
  write(SHRINKWRAP, { ...lock, packages: { '': root, ...Object.fromEntries(needed) } });
}

function undo() {
  rmSync(SHRINKWRAP, { force: true });
  renameSync(ORIGINAL, MANIFEST);
}

if (process.argv[2] === 'undo') undo();
else pin();
