// The releases that the changelog names.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const read = (name: string): string =>
  readFileSync(join(import.meta.dirname, '../..', name), 'utf8');

const minorOf = (version: string): string => version.split('.', 2).join('.');

export function commitOf(version: string): string {
  const sections = read('CHANGELOG.md').split(/^## /m);
  const section = sections.find((text) => text.startsWith(`${version} `)) ?? '';
  const commit = /Its commit: ([0-9a-f]+)/.exec(section)?.[1];
  if (commit === undefined) throw new Error(`CHANGELOG.md names no commit for ${version}`);
  return commit;
}

/** The newest one before the minor version in package.json: a patch has no upgrade to finalize. */
export function previousRelease(): { readonly version: string; readonly commit: string } {
  const current = (JSON.parse(read('package.json')) as { version: string }).version;
  for (const section of read('CHANGELOG.md').split(/^## /m)) {
    const version = /^\d+\.\d+\.\d\S*/.exec(section)?.[0];
    if (version === undefined || minorOf(version) === minorOf(current)) continue;
    return { version, commit: commitOf(version) };
  }
  throw new Error('CHANGELOG.md has no earlier release');
}

/** The newest one that cannot run a cluster of this version. */
export function releaseBelow(clusterVersion: number): string {
  const entries = read('CHANGELOG.md').matchAll(/^## (\S+) .*\n\nCluster version (\d+)/gm);
  const version = [...entries].find(([, , own]) => Number(own) < clusterVersion)?.[1];
  if (version === undefined) throw new Error('CHANGELOG.md has no earlier cluster version');
  return version;
}
