// What the tests of the archive, of scheduled backups and of their destinations share.

import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { onTestFinished } from 'vitest';
import { systemClock } from '../../../../src/base/system.ts';
import { type RealNode, startCluster, until } from '../../server/real-nodes.ts';

export const TWO_DAYS_MS = 2 * 86_400_000;
/** Retention counts an outage only when the clocks have stood by it for so long. */
const OUTAGE_COUNTS_AFTER_MS = 120_000;

export interface ArchiveLine {
  readonly gid: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly rows: readonly { readonly payload: number }[];
  readonly payloads: readonly { readonly encoding: 'utf8' | 'base64'; readonly data: string }[];
}

export function destinationFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'assent-destination-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

export function linesOf(file: Uint8Array): readonly ArchiveLine[] {
  const lines = gunzipSync(file).toString().trimEnd().split('\n');
  return lines.map((line) => JSON.parse(line) as ArchiveLine);
}

export function filesIn(folder: string, ending: string): readonly string[] {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  return names
    .filter((name) => name.endsWith(ending))
    .map((name) => join(folder, name))
    .sort();
}

export function archivedIn(folder: string): readonly ArchiveLine[] {
  return filesIn(folder, '.ndjson.gz').flatMap((file) => linesOf(readFileSync(file)));
}

/** It has ended when it is answered. */
export function quickSaga(gid: string, payloads = ['{}']) {
  const steps = payloads.map(() => ({ action: '', compensate: '' }));
  return { gid, trans_type: 'saga', wait_result: true, steps, payloads };
}

/** A single node with which `before` was done two days ago, because no retention is shorter than a day. */
export async function twoDaysAfter(
  before: (node: RealNode) => Promise<unknown>,
): Promise<RealNode> {
  const real = { ...systemClock };
  Object.assign(systemClock, { wallMs: () => Date.now() - TWO_DAYS_MS });
  onTestFinished(() => void Object.assign(systemClock, real));
  const cluster = await startCluster([1], {
    'retention.purgeIntervalMs': '100',
    'retention.finishedMs': '1d',
  });
  onTestFinished(cluster.close);
  const former = await cluster.leader();
  await before(former);
  await former.node.stop();
  Object.assign(systemClock, { wallMs: () => Date.now() - OUTAGE_COUNTS_AFTER_MS });
  const node = await cluster.startAnother({}, former);
  await until(async () => (await node.get('/readyz')).status === 200);
  Object.assign(systemClock, real, {
    monotonicMs: () => real.monotonicMs() + OUTAGE_COUNTS_AFTER_MS,
  });
  return node;
}
