// npm's `prepare` hook. Builds when this folder is being installed from elsewhere, as from a git URL.
// An `npm install` in a checkout builds nothing, because the tests run the source.
// With the argument `pack` it always builds, so that `npm pack` works on a fresh clone.

import { execFileSync } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';
import { sep } from 'node:path';

const here = realpathSync('.') + sep;
const {
  INIT_CWD = '.',
  npm_execpath: npmPath = '',
  npm_config_global: isGlobal,
  npm_config_install_links: installsLinks,
} = process.env;
const isGitClone = /[\\/]_cacache[\\/]tmp[\\/]git-clone/.test(here);
const isCalledHere = (realpathSync(INIT_CWD) + sep).startsWith(here);

if (isCalledHere && isGlobal === 'true' && isGitClone && installsLinks !== 'true') {
  // npm's inner install has inherited --global, and has linked the command to a temporary clone.
  console.error(
    'npm needs a flag to install from git globally: npm install --global --install-links URL',
  );
  process.exit(1);
}
if (process.argv[2] === 'pack' || !isCalledHere || isGlobal === 'true') {
  await import('../cluster/check-node.mjs');
  const local = ['--global=false', '--install-links=false', `--prefix=${here}`];
  // On Windows, `npm` is a batch file, which needs a shell. Its script does not.
  const [program, ...script] = /npm-cli\.js$/.test(npmPath) ? [process.execPath, npmPath] : ['npm'];
  const npm = (...words) =>
    execFileSync(program, [...script, ...words, ...local], { stdio: ['ignore', 2, 2] });
  // A fresh clone has no build tools, and with --global npm has not installed them.
  if (!existsSync('node_modules/esbuild')) npm('ci', '--include=dev', '--ignore-scripts');
  // npm may run this twice in one clone.
  if (!isGitClone || !existsSync('dist/console')) npm('run', 'build');
}
