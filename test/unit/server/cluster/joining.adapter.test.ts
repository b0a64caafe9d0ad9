// A node that waits on a loopback port, as the leader finds and admits it.

import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Identity } from '../../../../src/engine/log/index.ts';
import { probeForEmptyNode } from '../../../../src/server/cluster/finding.ts';
import { Joining } from '../../../../src/server/cluster/joining.ts';
import {
  deleteRemovedFolders,
  isMarkedRemoved,
  markMetCluster,
  markRemoved,
} from '../../../../src/server/cluster/removal.ts';
import { loadConfig } from '../../../../src/server/config/index.ts';
import { dial } from '../../../../src/server/peer/dialer.ts';
import { encodeHello } from '../../../../src/server/peer/handshake.ts';
import {
  DEFAULT_PEER_LIMITS,
  plainTcp,
  probe,
  probeSecrets,
  trustOf,
} from '../../../../src/server/peer/index.ts';
import { freePort } from '../../../support/free-ports.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

type Settings = Readonly<Record<string, string>>;

const SECRET = { 'cluster.secret': 's'.repeat(32) };
const FOUNDER = { nodeId: 1, birthId: 'founder' };
const FORMER = { clusterId: 'c', nodeId: 4, birthId: 'old', voters: [FOUNDER] };
const ignore = () => undefined;
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };
const dialing = { sockets: plainTcp(), clock: new ManualClock(), limits: DEFAULT_PEER_LIMITS };

function configOf(settings: Settings) {
  return loadConfig({ file: undefined, environment: {}, flags: new Map(Object.entries(settings)) })
    .config;
}

function directoryWith(...files: string[]): string {
  const directory = mkdtempSync(join(tmpdir(), 'assent-joining-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const name of files) writeFileSync(join(directory, name), name);
  return directory;
}

async function waiting(directory: string, settings: Settings, former?: Identity) {
  const at = { host: '127.0.0.1', port: await freePort() };
  const config = configOf({
    'node.dataDir': directory,
    'cluster.manage': 'true',
    'listen.peerPort': String(at.port),
    'log.segmentBytes': '8MiB',
    ...settings,
  });
  let joined!: Promise<Identity>;
  const reason = await new Promise<string>((waitsFor, reject) => {
    const joining = new Joining({ config, logger, dialing, former, waitsFor });
    onTestFinished(() => joining.stop());
    joined = joining.run();
    joined.catch(reject);
  });
  const trust = trustOf(config);
  return {
    at,
    reason,
    find: (clusterId = 'c', leader = trust) =>
      probeForEmptyNode(`${at.host}:${at.port}`, dialing, leader, clusterId),
    admit: (toBirthId: string) => {
      const from = { ...FOUNDER, clusterId: 'c', bootId: 1, lane: 'control' } as const;
      const founding = { voters: [FOUNDER], version: 7 };
      const hello = () => encodeHello({ ...from, toNodeId: 5, toBirthId, founding });
      const validate = () => expect.unreachable('a node that waits welcomes nobody');
      const secrets = () => probeSecrets(trust);
      dial(dialing, { ...at, hello, validate, secrets }, { opened: ignore, failed: ignore });
      return joined;
    },
  };
}

describe('an empty node', () => {
  it('counts for the leader only if it proves the secret, even an optional one', async () => {
    const lenient = trustOf(configOf({ ...SECRET, 'cluster.requireSecret': 'false' }));
    const stranger = await waiting(directoryWith(), {});
    expect(await stranger.find()).toMatchObject({ kind: 'other' });
    expect(await stranger.find('c', lenient)).toMatchObject({ kind: 'other' });
    const ours = await waiting(directoryWith(), SECRET);
    expect(await ours.find('c', lenient)).toMatchObject({ kind: 'empty' });
  });

  it('bootstraps no cluster without the file, as after the loss of all volumes', async () => {
    const directory = directoryWith();
    const seeds = { 'cluster.expect': '3', 'cluster.seeds': `127.0.0.1:${await freePort()}` };
    const { reason } = await waiting(directory, seeds);
    expect(reason).toContain(`bootstraps none without the file ${join(directory, 'bootstrap')}`);
  });

  it('may have its bootstrap file in its directory, but no other', async () => {
    const start = (directory: string) =>
      waiting(directory, { 'cluster.bootstrapFile': join(directory, 'permit') });
    expect((await start(directoryWith('permit'))).reason).toContain('once its address is declared');
    await expect(start(directoryWith('permit', 'other'))).rejects.toThrow('(it holds other)');
  });
});

describe('a removed node', () => {
  it('is not confused with one that has only met a cluster', async () => {
    const directory = directoryWith();
    await markMetCluster(directory);
    expect(await isMarkedRemoved(directory)).toBe(false);
    await markRemoved(directory);
    expect(await isMarkedRemoved(directory)).toBe(true);
  });

  it("gives up its data when it is added again, and none of its operator's files", async () => {
    const directory = directoryWith('identity', 'slots', 'monday.backup', 'removed-node-2.tar');
    for (const name of ['archive', 'state-1']) mkdirSync(join(directory, name));
    const node = await waiting(directory, SECRET, FORMER);
    const found = await node.find();
    await node.admit(found.kind === 'empty' ? found.birthId : expect.unreachable(found.reason));
    expect(readdirSync(join(directory, 'removed-node-4'))).toEqual([
      'identity',
      'slots',
      'state-1',
    ]);
    await deleteRemovedFolders(directory);
    expect(readdirSync(directory).filter((name) => !name.startsWith('segment-'))).toEqual([
      'archive',
      'identity',
      'monday.backup',
      'removed-node-2.tar',
      'slots',
    ]);
  });

  it('bootstraps no cluster, even if its settings would', async () => {
    const seeds = `127.0.0.1:${await freePort()}`;
    const settings = { ...SECRET, 'cluster.expect': '3', 'cluster.seeds': seeds };
    const { reason } = await waiting(directoryWith('identity'), settings, FORMER);
    expect(reason).toContain('it was removed as node 4');
  });

  it('is not empty for another cluster', async () => {
    const node = await waiting(directoryWith('identity'), SECRET, FORMER);
    expect(await node.find('another')).toEqual({
      kind: 'other',
      reason: expect.stringContaining('was removed from another cluster') as string,
    });
  });

  it.each([{}, { ...SECRET, 'cluster.requireSecret': 'false' }])(
    'does not trust a neighbour on its machine that has no secret, with %j',
    async (settings) => {
      const { at } = await waiting(directoryWith('identity'), settings, FORMER);
      expect(await probe(dialing, at)).toEqual({
        kind: 'unreachable',
        reason: expect.stringContaining('no secret in common') as string,
      });
    },
  );
});
