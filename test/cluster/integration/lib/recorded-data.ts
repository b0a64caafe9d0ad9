// Starts a node on the recorded data directory of a released version (test/support/fixtures/record.ts).

import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { onTestFinished } from 'vitest';
import { LocalCluster } from '../../../support/local-cluster.ts';
import { v1At } from '../../../support/v1.ts';
import { sampled } from '../../../support/variants.ts';
import { Client, type QueryView } from './client.ts';

export const FIXTURES = join(import.meta.dirname, '../../../support/fixtures');
/** As it was recorded; ten years of retention, so that nothing expires while the fixture serves. */
export const CONFIG = [
  'log: { segmentBytes: 1048576, ballastBytes: 0 }',
  'store: { flushIntervalMs: 50 }',
  'api: { transactionBytesMax: 262144, timeZoneOffset: "+0" }',
  'retention: { finishedMs: 315360000000, preparedExpiryMs: 315360000000 }',
].join('\n');

export const VERSIONS = readdirSync(FIXTURES).flatMap(
  (name) => /^data-([\d.]+(-rc\.\d+)?)$/.exec(name)?.[1] ?? [],
);

/** The recorded versions from `first` on, or a sample. A release comes after its candidates. */
export function versionsFrom(first: string): readonly string[] {
  const sortable = (version: string) => (version.includes('-') ? version : `${version}-z`);
  const compare = (a: string, b: string) =>
    sortable(a).localeCompare(sortable(b), 'en', { numeric: true });
  const versions = VERSIONS.filter((version) => compare(version, first) >= 0).toSorted(compare);
  return sampled(versions, 2);
}

export function unpack(from: string, to: string): void {
  for (const name of readdirSync(from, { recursive: true, encoding: 'utf8' })) {
    const path = join(from, name);
    if (!statSync(path).isFile() || name === 'expected.json.gz') continue;
    const target = join(to, relative(from, path).replace(/[.]gz$/, ''));
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, gunzipSync(readFileSync(path)));
  }
}

interface Recorded {
  readonly node: LocalCluster;
  readonly client: Client;
  readonly answers: ReadonlyMap<string, QueryView>;
  readonly members: object;
  readonly documents: object;
}

export async function finalize({ node }: Pick<Recorded, 'node'>): Promise<void> {
  await v1At(node.node(1).url)('POST /v1/upgrade/finalize');
}

/** A node that has opened the recorded directory, and finalized the upgrade. */
export async function openRecorded(version: string): Promise<Recorded> {
  const recorded = await openUnfinalized(version);
  await finalize(recorded);
  return recorded;
}

/** A node that finds the recorded directory in place of its own. */
export async function openUnfinalized(version: string, extraConfig = CONFIG): Promise<Recorded> {
  const fixture = join(FIXTURES, `data-${version}`);
  const cluster = await LocalCluster.create({
    nodes: 1,
    extraConfig,
  });
  onTestFinished(() => cluster.destroy());
  const data = join(cluster.node(1).directory, 'data');
  rmSync(data, { recursive: true });
  unpack(fixture, data);
  // With this file, the node would take the directory for a copy, and begin a quarantine.
  rmSync(join(data, 'identity.home'), { force: true });
  await cluster.startAll();
  const expected = JSON.parse(
    gunzipSync(readFileSync(join(fixture, 'expected.json.gz'))).toString(),
  ) as {
    readonly answers: Readonly<Record<string, QueryView>>;
    readonly members?: object;
    readonly documents?: object;
  };
  const answers = new Map(Object.entries(expected.answers));
  // Before 0.5 the members could not change.
  const { members = { clusterVersion: 1, members: [{ id: 1, role: 'voter' }] } } = expected;
  return {
    node: cluster,
    client: new Client(cluster),
    answers,
    members,
    documents: expected.documents ?? {},
  };
}
