// The wheel `assent-client`, from the pyproject.toml of the Python SDK. A release needs no Python, so
// it does not run hatchling, and a test compares the wheels of both.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'smol-toml';
import { z } from 'zod';
import { ROOT } from './bundle.ts';
import { filesIn, writeWheel } from './wheel.ts';

const SDK = join(ROOT, 'sdk/python');
const CACHES_AND_HIDDEN_FILES = /(?:^|\/)(?:__pycache__\/|\.)/;
/** Without an environment marker, which would have to be combined with that of an extra. */
const requirements = z.array(z.string().regex(/^[^;]+$/));
/** Strict, so that a new key fails the release instead of missing from the wheel. */
const project = z.strictObject({
  name: z.string(),
  version: z.string(),
  description: z.string(),
  readme: z.string(),
  license: z.string(),
  'requires-python': z.string(),
  classifiers: z.array(z.string()),
  dependencies: requirements,
  'optional-dependencies': z.record(z.string(), requirements),
  'entry-points': z.record(z.string(), z.record(z.string(), z.string())),
});

/** Returns the path of the wheel, which it writes into the folder `to`. */
export function makeClientWheel(to: string): string {
  const sdk = project.parse(parse(readFileSync(join(SDK, 'pyproject.toml'), 'utf8'))['project']);
  return writeWheel(
    {
      name: sdk.name,
      version: sdk.version,
      platform: 'any',
      metadata: [
        `Summary: ${sdk.description}`,
        `Requires-Python: ${sdk['requires-python']}`,
        ...sdk.classifiers.map((classifier) => `Classifier: ${classifier}`),
        ...sdk.dependencies.map((requirement) => `Requires-Dist: ${requirement}`),
        ...Object.entries(sdk['optional-dependencies']).flatMap(([extra, needed]) => [
          `Provides-Extra: ${extra}`,
          ...needed.map((requirement) => `Requires-Dist: ${requirement}; extra == '${extra}'`),
        ]),
      ],
      description: readFileSync(join(SDK, sdk.readme), 'utf8'),
      entryPoints: sdk['entry-points'],
      licenseExpression: sdk.license,
      licenses: [join(ROOT, 'LICENSE')],
      files: filesIn(join(SDK, 'src/assent'), 'assent', CACHES_AND_HIDDEN_FILES),
    },
    to,
  );
}
