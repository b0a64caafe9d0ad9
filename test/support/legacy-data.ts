// The recorded data directories of 0.1 and 0.2 (test/support/fixtures/record-legacy.ts).

import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { onTestFinished } from 'vitest';
import type { Recorded } from '../cluster/integration/lib/legacy-cases.ts';
import { FIXTURES, unpack } from '../cluster/integration/lib/recorded-data.ts';

export function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'assent-legacy-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

export function unpackLegacy(name: string, directory = temporaryDirectory()) {
  const fixture = join(FIXTURES, `data-${name}`);
  unpack(fixture, directory);
  const expected = gunzipSync(readFileSync(join(fixture, 'expected.json.gz'))).toString();
  return { directory, recorded: JSON.parse(expected) as Recorded };
}

/** Of every file below `directory`, by its path. */
export function checksumsIn(directory: string): Readonly<Record<string, string>> {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return Object.fromEntries(
    names.map((name) => {
      const path = join(directory, name);
      const bytes = statSync(path).isFile() ? readFileSync(path) : '';
      return [name, createHash('sha256').update(bytes).digest('hex')];
    }),
  );
}
