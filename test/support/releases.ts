// The earlier releases, which docs/internals/formats.md lists with the newest first.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CLUSTER_VERSION_MIN } from '../../src/raft/index.ts';

const PAGE = 'docs/internals/formats.md';
const ROW = /^\| (\d+\.\d+\.\d\S*) \| [\d-]+ \| (?:(\d+) )?\| ([0-9a-f]+) \|$/gm;

interface Release {
  readonly version: string;
  /** Undefined for the releases before 0.8. */
  readonly clusterVersion: number | undefined;
  readonly commit: string;
}

const read = (name: string): string =>
  readFileSync(join(import.meta.dirname, '../..', name), 'utf8');

function newest(what: string, fits: (release: Release) => boolean): Release {
  const found = [...read(PAGE).matchAll(ROW)]
    .map(([, version = '', number, commit = '']) => ({
      version,
      clusterVersion: number === undefined ? undefined : Number(number),
      commit,
    }))
    .find(fits);
  if (found === undefined) throw new Error(`${PAGE} names no ${what}`);
  return found;
}

export function commitOf(version: string): string {
  return newest(`commit for ${version}`, (release) => release.version === version).commit;
}

/** The only release from which a rolling upgrade is possible. */
export function previousRelease(): string {
  return newest(
    'earlier cluster version',
    ({ clusterVersion }) => clusterVersion === CLUSTER_VERSION_MIN,
  ).version;
}
