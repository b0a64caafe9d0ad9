// What a reader has: a fresh clone, a version of Node and of npm, and the commands of a page.

import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { blocksOf, ROOT } from '../../support/pattern-pages.ts';
import { run } from './installation.ts';

/** For commands that install the build tools, and build. */
export const BUILD_MS_MAX = 900_000;

export const NPM = { 10: '10.9.11', 11: '11.19.1', 12: '12.2.3' } as const;

/** The block after the comment. `page` is relative to the repository's root. */
export function block(page: string, comment: string): string {
  const found = blocksOf(`../../${page}`).find((one) => one.comment === comment);
  if (found === undefined) throw new Error(`${page} has no block "${comment}"`);
  return found.text;
}

/** Returns both outputs. */
export function type(commands: string, cwd: string, env: NodeJS.ProcessEnv): Promise<string> {
  // `npm run --silent` would pass its level on, and hide the errors.
  const npm = {
    npm_config_loglevel: 'notice',
    npm_config_prefer_offline: 'true',
    npm_config_audit: 'false',
  };
  const script = `exec 1>&2\n${commands}`;
  return promisify(execFile)('bash', ['-ec', script], {
    cwd,
    env: { ...env, ...npm },
    timeout: BUILD_MS_MAX,
  }).then(({ stderr }) => stderr);
}

export function commitAll(folder: string): Promise<string> {
  const commit =
    'git -c user.name=test -c user.email=test@example.com commit -qm all --no-gpg-sign';
  return run('sh', ['-c', `git init -q && git add -A && ${commit}`], folder);
}

/** A repository in a new folder under `parent`, with the files as they are now, committed or not. */
export async function freshClone(parent: string): Promise<string> {
  const clone = mkdtempSync(join(parent, 'clone-'));
  const paths = await run(
    'git',
    ['ls-files', '-z', '--cached', '--others', '--exclude-standard'],
    ROOT,
  );
  for (const path of paths.split('\0')) {
    if (path !== '' && existsSync(join(ROOT, path)))
      cpSync(join(ROOT, path), join(clone, path), { verbatimSymlinks: true });
  }
  await commitAll(clone);
  return clone;
}

/** Installs this npm, and this Node if one is named, under `parent`. Returns a PATH that begins with them. */
export async function pathWith(parent: string, npm: string, node?: string): Promise<string> {
  const folder = mkdtempSync(join(parent, 'tools-'));
  const nodePackage = `node-linux-${process.arch}`;
  const packages = [`npm@${npm}`, ...(node === undefined ? [] : [`${nodePackage}@${node}`])];
  await type(`npm install --prefix . --ignore-scripts ${packages.join(' ')}`, folder, process.env);
  const modules = join(folder, 'node_modules');
  return `${modules}/.bin:${modules}/${nodePackage}/bin:${process.env['PATH']}`;
}
