// The SDKs of this repository, by their names in CONFORMANCE_SDK.

import { BUGS } from '../bugs.ts';
import { CASES } from '../cases/index.ts';
import { THIN_CASES } from '../cases/thin.ts';
import { buildGo, buildTypeScript } from '../lib/sdks.ts';
import type { Case } from '../lib/stage.ts';
import type { SdkEntry } from './entry.ts';
import { JAVA } from './java.ts';
import { PYTHON_ENTRY } from './python.ts';

const bugsIn = (extension: string) => BUGS.filter(({ file }) => file.endsWith(extension));

export const SDKS: Readonly<Record<string, SdkEntry>> = {
  typescript: { isThin: false, build: buildTypeScript, bugs: bugsIn('.ts') },
  go: { isThin: false, build: buildGo, bugs: bugsIn('.go') },
  java: JAVA,
  python: PYTHON_ENTRY,
};

/** Any other name is the shell command of a test service. */
export function sdkNamed(name: string): SdkEntry {
  return (
    SDKS[name] ?? {
      isThin: process.env['CONFORMANCE_THIN'] === '1',
      // With `exec`, signals reach the service itself.
      build: () => Promise.resolve(['sh', '-c', `exec ${name}`]),
      bugs: [],
    }
  );
}

export function casesOf(entry: SdkEntry): ReadonlyMap<string, Case> {
  const { isThin, moreCases = [] } = entry;
  const more = moreCases.map((title) => [title, CASES.get(title)!] as const);
  return isThin ? new Map([...THIN_CASES, ...more]) : CASES;
}
