// A bolt file that dtm 1.19.0 has written: the finished sagas order0 to order449 with two steps each,
// of which order7 has a payload of 20,000 bytes, the prepared TCC `open`, and the topic `orders`.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { onTestFinished } from 'vitest';

/** Returns the path of a copy, which lasts for this test. */
export function recordedBolt(): string {
  const folder = mkdtempSync(join(tmpdir(), 'assent-bolt-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const recorded = readFileSync(new URL('fixtures/dtm-1.19.0/dtm.bolt.gz', import.meta.url));
  writeFileSync(join(folder, 'dtm.bolt'), gunzipSync(recorded));
  return join(folder, 'dtm.bolt');
}
