// The archive and scheduled backups against a real MinIO, with processes that are killed at the worst moments.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { Bucket } from '../../../../src/features/archive/s3.ts';
import { LocalCluster, type LocalNode, until } from '../../../support/local-cluster.ts';
import { restoreNode } from '../../../support/node-process.ts';
import { v1At } from '../../../support/v1.ts';
import { linesOf, quickSaga, TWO_DAYS_MS } from '../../../unit/features/archive/helpers.ts';
import { configWith, testEgress } from '../../../unit/server/fakes.ts';
import { type Store, startStore } from './store.ts';

const LONG_WAIT = { timeout: 120_000, interval: 100 };
/** Retention counts an outage only two minutes after its end. */
const AFTER_PROBATION = { ...LONG_WAIT, timeout: 120_000 + LONG_WAIT.timeout };
const LOOPBACK = [{ address: '127.0.0.1', family: 4 }];
const ARCHIVING = /^PUT .*ndjson/;
const COMPLETION = /^POST .*uploadId/;

let store: Store;
beforeAll(async () => {
  store = await startStore();
});
afterEach(() => store.heal());
afterAll(() => store.stop());

describe('a bucket', () => {
  const large = randomBytes(17 * 1_024 * 1_024);
  const small = Buffer.from('small');
  const bucketWith = (flags = {}) => {
    const { s3 } = configWith({ ...store.settings, ...flags });
    return new Bucket(
      's3://bucket/a=b/',
      s3,
      testEgress(flags, undefined, (_name, _options, done) => done(null, LOOPBACK)),
      new AbortController().signal,
    );
  };
  const put = (name: string, bytes: Buffer, flags = {}) =>
    bucketWith(flags).put(name, Readable.from([bytes]));

  it('takes a file in parts, never replaces it, and keeps no upload that has failed', async () => {
    expect(await put('one', large)).toBe(large.length);
    await expect(put('one', small)).rejects.toThrow('exists already');
    for (const [name, late] of Object.entries({ raced: small, racedInParts: large.subarray(1) })) {
      async function* overtaken() {
        await put(name, large);
        yield late;
      }
      await expect(bucketWith().put(name, overtaken())).rejects.toThrow('PreconditionFailed');
      expect((await store.read(`a=b/${name}`)).equals(large)).toBe(true);
      expect(await store.uploads(`a=b/${name}`)).toEqual([]);
    }
  });

  it('writes to a store that refuses If-None-Match, and still replaces nothing', async () => {
    void store.harm(/./, 'noConditions');
    await bucketWith().probe();
    await Promise.all([put('b2-small', small), put('b2-large', large)]);
    await expect(put('b2-small', large)).rejects.toThrow('exists already');
    expect((await store.read('a=b/b2-large')).equals(large)).toBe(true);
  });

  it('is probed by a write, which needs no permission to delete', async () => {
    void store.harm(/^PUT/, 'refuse');
    await expect(bucketWith().probe()).rejects.toThrow('PUT with status 403');
    void store.harm(/^DELETE/, 'refuse');
    await bucketWith().probe();
    store.heal();
    await bucketWith().probe();
    expect(await store.keys('a=b/write')).toEqual([]);
  });

  it('can be named in the host', async () => {
    const endpoint = store.settings['s3.endpoint'].replace('127.0.0.1', 'store.test');
    await put('virtual', small, { 's3.endpoint': endpoint, 's3.addressingStyle': 'virtual' });
    expect(await store.read('a=b/virtual')).toEqual(small);
  });

  it('notices changed bytes, a failure with status 200, a wrong key and the egress policy', async () => {
    void store.harm(/^PUT/, 'corrupt');
    await expect(put('two', small)).rejects.toThrow(/SHA256Mismatch|BadDigest/);
    void store.harm(COMPLETION, 'failWith200');
    await expect(put('two', large)).rejects.toThrow('status 200 (Harmed)');
    await expect(put('two', small, { 's3.secretAccessKey': 'x' })).rejects.toThrow(
      'SignatureDoesNotMatch',
    );
    await expect(put('two', small, { 'egress.deny': '127.0.0.1' })).rejects.toThrow('egress');
    expect(await store.keys('a=b/two')).toEqual([]);
  });
});

describe('a cluster', () => {
  const OLD = Array.from({ length: 300 }, (_, at) => `old-${at}`).sort();
  let cluster: LocalCluster;

  const withLeader = <T>(work: (node: LocalNode) => Promise<T>) =>
    until(work.toString(), LONG_WAIT.timeout, async () => work(await cluster.leader()));
  const set = (values: Record<string, string>) =>
    withLeader(({ url }) => v1At(url)('POST /v1/settings', { values }));
  const status = () => withLeader(({ url }) => v1At(url)('GET /v1/backup/status'));
  const submit = ({ url }: LocalNode, saga: object) =>
    until('a saga ends', LONG_WAIT.timeout, async () => {
      const answer = await fetch(`${url}/api/dtmsvr/submit`, {
        method: 'POST',
        body: JSON.stringify(saga),
      });
      return (await answer.text()).includes('SUCCESS') || undefined;
    });
  async function gidsAt({ url }: LocalNode) {
    const { transactions } = await v1At(url)('GET /v1/transactions', { limit: 500 });
    return transactions.map(({ gid }) => gid).sort();
  }
  async function kill({ id, child }: LocalNode): Promise<void> {
    cluster.signal(id, 'SIGKILL');
    await once(child!, 'exit');
  }
  async function killLeader(): Promise<void> {
    const leader = await cluster.leader();
    await kill(leader);
    await cluster.start(leader.id);
  }

  beforeAll(async () => {
    cluster = await LocalCluster.create({ nodes: 3 });
  });
  afterAll(() => cluster.destroy());

  it('has every deleted transaction in its archive, although the store fails and leaders die', async () => {
    const { main } = cluster.node(1);
    const past = `${cluster.directory}/past.mjs`;
    writeFileSync(
      past,
      `const { now } = Date; Date.now = () => now() - ${TWO_DAYS_MS}; await import(${JSON.stringify(main)});`,
    );
    for (const node of cluster.nodes) {
      Object.assign(node.settings, store.settings, {
        'retention.purgeIntervalMs': '100',
        'retention.finishedMs': '1d',
      });
      node.main = past;
    }
    await cluster.startAll();
    await Promise.all(OLD.map((gid) => submit(cluster.node(1), quickSaga(gid))));
    await set({ 'archive.destination': 's3://bucket/old' });
    await Promise.all(cluster.nodes.map(kill));
    for (const node of cluster.nodes) node.main = main;
    void store.harm(ARCHIVING, 'refuse');
    await cluster.startAll();
    await expect
      .poll(async () => (await status()).archive?.problem?.message, AFTER_PROBATION)
      .toContain('403 (Harmed)');

    await store.harm(ARCHIVING, 'swallow');
    await Promise.all([store.harm(ARCHIVING, 'mute'), killLeader()]);
    expect(await withLeader(gidsAt)).toEqual(OLD);
    store.heal();
    await killLeader();
    await expect.poll(() => withLeader(gidsAt), LONG_WAIT).toEqual([]);
    const files = await Promise.all(
      (await store.keys('old/')).filter((key) => key.endsWith('.gz')).map(store.read),
    );
    expect([...new Set(files.flatMap(linesOf).map(({ gid }) => gid))].sort()).toEqual(OLD);
  }, 600_000);

  it('makes one backup and leaves no parts, although two leaders die over it, and is restored from it', async () => {
    const gids = Array.from({ length: 9 }, (_, at) => `large-${at}`);
    const payload = JSON.stringify(randomBytes(1_024 * 1_024).toString('hex'));
    for (const gid of gids) await submit(await cluster.leader(), quickSaga(gid, [payload]));
    const halfWritten = store.harm(/partNumber=2/, 'swallow');
    await set({ 'backup.destination': 's3://bucket/new/', 'backup.schedule': '0 0 29 2 *' });
    const broken = await halfWritten;
    const [whole] = await Promise.all([store.harm(COMPLETION, 'mute'), killLeader()]);
    store.heal();
    await killLeader();
    await expect
      .poll(async () => (await status()).backup?.last?.file, LONG_WAIT)
      .toBe(`s3://bucket/${whole}`);
    expect(await store.keys('new/')).toEqual([whole]);
    expect(await store.uploads(broken)).toEqual([]);

    const restored = await cluster.makeWaiting();
    restored.settings['cluster.join'] = 'false';
    const { directory, id, url } = restored;
    writeFileSync(`${directory}/file`, await store.read(whole));
    await restoreNode(restored, `${directory}/file`);
    await cluster.start(id);
    await expect.poll(() => gidsAt(restored), LONG_WAIT).toEqual(gids);
    expect(await v1At(url)('GET /v1/backup/status')).toMatchObject({ hold: 'quarantine' });
    await kill(restored);
  });

  it('stops in order while the store hangs in the middle of a backup', async () => {
    const hangs = store.harm(/uploadId/, 'swallow');
    await set({ 'backup.schedule': '1s' });
    await hangs;
    const { id, child } = await cluster.leader();
    await cluster.stop(id);
    expect(child?.exitCode).toBe(0);
  });
});
