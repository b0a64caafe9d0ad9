// An earlier release's programs, for a run on today's SDK.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { ROOT } from '../../../support/manual.ts';
import { commitOf } from '../../../support/releases.ts';
import type { Stops } from '../go-sdk/fixtures.ts';

const SDK = join(ROOT, 'sdk/java');
const HOST = ['java/host', 'resources/host.properties'].map(
  (path) => `spring-boot-starter/src/test/${path}`,
);

/** Returns a copy of the SDK in which the host application and its test are the release's. */
export function sdkWithHostOf(release: string, stops: Stops): string {
  const folder = mkdtempSync(join(tmpdir(), 'assent-java-release-'));
  stops.push(() => rmSync(folder, { recursive: true }));
  cpSync(SDK, folder, { recursive: true, filter: (path) => basename(path) !== 'target' });
  for (const path of HOST) rmSync(join(folder, path), { recursive: true });
  const input = execFileSync('git', ['archive', commitOf(release), ...HOST], { cwd: SDK });
  execFileSync('tar', ['-x', '-C', folder], { input });
  loseOnlyFirstResponses(join(folder, HOST[0]!, 'Host.java'));
  return folder;
}

/**
 * The host's filter injects one lost response for each query. A retry's query has the hint
 * `barrier_age`, which grows, so without this edit every response would be lost.
 */
function loseOnlyFirstResponses(host: string): void {
  const withoutHints = 'getQueryString().replaceAll("barrier_[^&]*&", "")';
  writeFileSync(host, readFileSync(host, 'utf8').replace('getQueryString()', withoutHints));
}

/** Only the version that its project depends on is today's. */
export function readmeOf(release: string): string {
  const version = /<version>.*?<\/version>/.exec(readFileSync(join(SDK, 'pom.xml'), 'utf8'))![0];
  const readme = `${commitOf(release)}:sdk/java/README.md`;
  return execFileSync('git', ['show', readme], { cwd: ROOT, encoding: 'utf8' }).replaceAll(
    `<version>${release}</version>`,
    version,
  );
}
