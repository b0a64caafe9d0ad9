// The data directory of a node that may bootstrap a cluster.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';

/** Returns its setting. The directory is deleted after the test. */
export function newSeedDirectory() {
  const directory = mkdtempSync(join(tmpdir(), 'assent-seed-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  writeFileSync(join(directory, 'bootstrap'), '');
  return { 'node.dataDir': directory };
}
