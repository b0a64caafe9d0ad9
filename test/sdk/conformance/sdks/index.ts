// The SDKs of this repository, by their names in CONFORMANCE_SDK.

import { BUGS } from '../bugs.ts';
import { CASES } from '../cases/index.ts';
import { QUEUE_ONLY_CASES } from '../cases/queue-only.ts';
import { THIN_CASES } from '../cases/thin.ts';
import { buildGo, buildTypeScript } from '../lib/sdks.ts';
import type { Case } from '../lib/stage.ts';
import type { Tier } from '../lib/tiers.ts';
import type { SdkEntry } from './entry.ts';
import { JAVA } from './java.ts';
import { PYTHON_ENTRY } from './python.ts';

const bugsIn = (extension: string) => BUGS.filter(({ file }) => file.endsWith(extension));

export const SDKS: Readonly<Record<string, SdkEntry>> = {
  typescript: { tier: 'full', build: buildTypeScript, bugs: bugsIn('.ts') },
  go: { tier: 'full', build: buildGo, bugs: bugsIn('.go') },
  java: JAVA,
  python: PYTHON_ENTRY,
};

function tierOfEnvironment(): Tier {
  if (process.env['CONFORMANCE_THIN'] === '1') return 'thin';
  return process.env['CONFORMANCE_QUEUE_ONLY'] === '1' ? 'queue-only' : 'full';
}

/** Any other name is the shell command of a test service. */
export function sdkNamed(name: string): SdkEntry {
  return (
    SDKS[name] ?? {
      tier: tierOfEnvironment(),
      // With `exec`, signals reach the service itself.
      build: () => Promise.resolve(['sh', '-c', `exec ${name}`]),
      bugs: [],
    }
  );
}

export function casesOf({ tier }: SdkEntry): ReadonlyMap<string, Case> {
  return { full: CASES, 'queue-only': QUEUE_ONLY_CASES, thin: THIN_CASES }[tier];
}
