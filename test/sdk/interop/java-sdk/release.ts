// An earlier release's README, for a run on today's SDK.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../../support/manual.ts';
import { commitOf } from '../../../support/releases.ts';

const SDK = join(ROOT, 'sdk/java');

/** Only the version that its project depends on is today's. */
export function readmeOf(release: string): string {
  const version = /<version>.*?<\/version>/.exec(readFileSync(join(SDK, 'pom.xml'), 'utf8'))![0];
  const readme = `${commitOf(release)}:sdk/java/README.md`;
  return execFileSync('git', ['show', readme], { cwd: ROOT, encoding: 'utf8' }).replaceAll(
    `<version>${release}</version>`,
    version,
  );
}
