// Measures the bytes that a remembered gid takes in LevelDB's tables.

import { randomUUID } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { newGid } from '../src/client/core/gid.ts';
import { encodeTombstone, tombstoneKey } from '../src/engine/state/index.ts';
import { checksummedPut, toBytes } from '../src/engine/store/layout.ts';
import { LevelKvOpener } from '../src/engine/store/level-kv.ts';

const COUNT = 100_000;
const GIDS: Readonly<Record<string, (at: number) => string>> = {
  numbered: (at) => `order-${1_000_000 + at}`,
  generated: () => newGid(),
  uuid: () => randomUUID(),
};

const opener = new LevelKvOpener({ writeBufferBytes: 32 * 1024 * 1024 });
for (const [name, gidOf] of Object.entries(GIDS)) {
  const directory = mkdtempSync(join(tmpdir(), 'assent-tombstones-'));
  const puts = Array.from({ length: COUNT }, (_, at) => {
    const endedMs = Date.now() + at * 1_000;
    const value = encodeTombstone({
      type: 'workflow',
      ending: 'succeeded',
      endedMs,
      retentionMs: undefined,
    });
    return checksummedPut(toBytes(tombstoneKey(gidOf(at))), value);
  });
  const kv = await opener.open(directory);
  await kv.batch(puts, { sync: true });
  await kv.close();
  // Opening it again turns its write-ahead log into a table.
  await (await opener.open(directory)).close();
  const bytes = readdirSync(directory).reduce(
    (sum, file) => sum + statSync(join(directory, file)).size,
    0,
  );
  console.log(`${name}, such as ${gidOf(0)}: ${(bytes / COUNT).toFixed(1)} bytes`);
  rmSync(directory, { recursive: true });
}
