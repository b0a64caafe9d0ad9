// What an operator does during a run, as docs/operations describes it. Each chore checks that it took effect.

import { randomUUID, X509Certificate } from 'node:crypto';
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { scheduledTimeOf } from '../../../src/client/index.ts';
import { insist } from '../chaos/lib/insist.ts';
import { BACKUPS_KEPT } from './cluster/cluster.ts';
import { SoakNode } from './cluster/node.ts';
import { CALLER, PORTS } from './cluster/site.ts';
import { type Scene, type SoakEvent, served } from './scene.ts';

/** Long enough for requests that wait at a paused node. */
const TOKEN_GRACE_MS = 120_000;
const RESTORED_GIDS = 50;
const RESTORED_ID = 4;
const SCHEDULE = { id: 'tick', everyMs: 2_000, overlap: 'allow_all' } as const;
const ERASED_COUNT = 20;

export const upgrade: SoakEvent = async (scene) => {
  const { cluster, waiter, note } = scene;
  const leader = await cluster.leader();
  const versions = () =>
    Promise.all(cluster.nodes.map(async (node) => (await node.v1('GET /v1/node')).version));
  const before = await waiter.until('all nodes tell their version', versions);
  for (const node of [...cluster.except(leader), leader]) {
    await node.stop(waiter);
    node.start();
    await cluster.healthy();
    // So each release leads the other.
    if (node !== leader) await served(scene, `after the upgrade of ${node.name}`);
    if (node === cluster.except(leader)[1]) {
      await cluster.makeLeader(node);
      await served(scene, `while the upgraded ${node.name} leads`);
    }
  }
  const after = await waiter.until('all nodes tell their version', versions);
  if (after.some((version) => before.includes(version)))
    throw new Error(`the nodes have the versions ${after.join(', ')}`);
  await waiter.until('the upgrade is finalized', async () => {
    const { clusterVersion, clusterVersionMax } = await leader.v1('GET /v1/node');
    if (clusterVersion === clusterVersionMax) return true;
    await leader.v1('POST /v1/upgrade/finalize', {});
    return false;
  });
  note(`upgraded from ${before[0]!} to ${after[0]!}`);
};

export function installToken({ load, site }: Pick<Scene, 'load' | 'site'>, secret: string): void {
  load.token = secret;
  site.write('service-token', secret);
}

/** A second rotation ends the grace period of the secret before. */
function tokenRotation(): SoakEvent {
  let retired: string | undefined;
  return async (scene) => {
    const { cluster, load, waiter } = scene;
    const input = { name: CALLER, graceMs: TOKEN_GRACE_MS };
    const { secret } = await waiter.until('the token is rotated', () =>
      cluster.survivor.v1('POST /v1/tokens/{name}/rotate', input),
    );
    const invalid = retired;
    retired = load.token;
    installToken(scene, secret!);
    await served(scene, 'with the new token');
    for (const node of invalid === undefined ? [] : cluster.nodes) {
      await waiter.until(`${node.name} rejects the token before last`, () =>
        node.v1('GET /v1/whoami', {}, invalid).then(
          () => false,
          (error: unknown) => (error as { readonly status?: number }).status === 401,
        ),
      );
    }
  };
}

/** The nodes notice the files by themselves. */
const rotateSigningKeys: SoakEvent = async ({ site, bank, waiter }) => {
  const before = bank.signingKeyId;
  await site.assent('signing-key', 'rotate');
  await site.exportSigningKeys();
  await waiter.until(
    'calls are signed with the next key',
    async () => bank.signingKeyId !== before,
  );
};

const renewCertificates: SoakEvent = async ({ site, cluster, waiter }) => {
  const fingerprintOf = ({ host }: SoakNode, use: string): string =>
    new X509Certificate(site.read('hosts', host, `${use}.pem`)).fingerprint256;
  const before = fingerprintOf(cluster.survivor, 'api');
  await site.assent('cert', 'renew');
  if (fingerprintOf(cluster.survivor, 'api') === before) throw new Error('nothing was renewed');
  for (const node of cluster.nodes) {
    await waiter.until(`${node.name} uses its new certificates`, async () => {
      const { uses } = await node.v1('POST /v1/certificates/reload', {});
      return ['api', 'peer'].every((name) =>
        uses.some(
          ({ use, certificates }) =>
            use === name && certificates[0]?.fingerprint === fingerprintOf(node, use),
        ),
      );
    });
  }
};

/** The restored node is in quarantine, and so calls nobody. */
const saveAndRestore: SoakEvent = async (scene) => {
  const { site, cluster, ledger, load, waiter, random, note } = scene;
  const gids = ledger.lastSucceeded(RESTORED_GIDS);
  const file = join(site.directory, 'saved.backup');
  if (gids.length === 0) throw new Error('no transfer has succeeded lately');
  const { name, url } = random.pick(cluster.nodes);
  // A node refuses while it has no leader, or sends another backup.
  await waiter.until(`${name} sends a backup`, async () => {
    await site
      .assent('backup', 'save', file, '--endpoints', url)
      .catch((error: unknown) => note(String(error)));
    return existsSync(file);
  });
  const node = new SoakNode(site, RESTORED_ID, site.serviceHost);
  node.configure({
    cluster: { peers: `${node.id}=${node.host}:${PORTS.peer}` },
    tls: {
      certificatesFile: site.path('service.pem'),
      privateKeyFile: site.path('service-key.pem'),
    },
  });
  await site.assentNode([
    'data',
    'restore',
    file,
    '--accept-data-loss',
    '--config',
    node.configFile,
  ]);
  const client = load.newClient([node.host]);
  node.start();
  try {
    await waiter.until('the restored node responds', () => node.v1('GET /v1/quarantine'));
    for (const gid of gids) {
      const status = await client.queryStatus(gid);
      if (status !== 'succeed')
        throw new Error(`${gid} has succeeded, but is ${status ?? 'missing'} in the backup`);
    }
  } finally {
    client.close();
    await node.kill();
  }
  for (const path of [file, node.directory]) rmSync(path, { recursive: true });
};

const verifyScheduledBackup: SoakEvent = async ({ site, cluster, waiter }) => {
  const nowMs = Date.now();
  const newest = await waiter.until('a scheduled backup is under two minutes old', async () => {
    const { backup } = await cluster.survivor.v1('GET /v1/backup/status');
    if (backup?.problem) throw new Error(backup.problem.message);
    return (backup?.last?.timeMs ?? 0) > nowMs - 120_000 && backup?.last?.file;
  });
  await site.assentNode(['data', 'verify', newest]);
  await waiter.until(`at most ${BACKUPS_KEPT} backups are left`, async () => {
    const entries = readdirSync(cluster.backupDirectory, { recursive: true, withFileTypes: true });
    const names = entries.filter((entry) => entry.isFile()).map(({ name }) => name);
    if (names.length > BACKUPS_KEPT) throw new Error(names.join(', '));
    return true;
  });
};

export const declareSchedule: SoakEvent = async ({ site, cluster, waiter }) => {
  const steps = [{ action: `${site.bankUrl}/tick` }];
  await waiter.until('the schedule is declared', () => {
    const input = { ...SCHEDULE, transaction: { trans_type: 'msg', steps, payloads: ['{}'] } };
    return cluster.survivor.v1('POST /v1/schedules/{id}', input, site.read('service-token'));
  });
};

/** Every occurrence so far has had its one run. */
const auditSchedule: SoakEvent = async ({ cluster, bank, waiter }) => {
  const { createdMs, nextMs, counts } = await waiter.until('the schedule is shown', () =>
    cluster.survivor.v1('GET /v1/schedules/{id}', { id: SCHEDULE.id }),
  );
  const dueCount = nextMs / SCHEDULE.everyMs - Math.floor(createdMs / SCHEDULE.everyMs) - 1;
  if (counts.started !== dueCount || counts.failed > 0)
    throw new Error(`${dueCount} occurrences have the counts ${JSON.stringify(counts)}`);
  await waiter.until(`${dueCount} runs have called the bank`, async () => {
    const runs = [...bank.scheduledRuns].filter((gid) => Number(scheduledTimeOf(gid)) < nextMs);
    return runs.length === dueCount;
  });
};

/** It erases transactions of its own, because other chores look for the transfers. */
const erase: SoakEvent = async ({ site, cluster, load, waiter }) => {
  const customer = randomUUID();
  const gids = Array.from({ length: ERASED_COUNT }, (_, at) => `${customer}-${at}`);
  const client = load.newClient(site.hosts);
  for (const gid of gids) {
    const message = client.msg({ gid, labels: { customer } });
    message.add({ action: `${site.bankUrl}/check-back`, payload: {} });
    await insist(() => message.submit());
  }
  await waiter.until(`${ERASED_COUNT} messages are erased`, async () => {
    await cluster.survivor.v1('POST /v1/erasures', { label: `customer=${customer}` });
    const { alreadyErased } = await cluster.survivor.v1('POST /v1/erasures', {
      gids,
      dryRun: true,
    });
    return alreadyErased.length === ERASED_COUNT;
  });
  client.close();
};

export function chores(): Readonly<Record<string, SoakEvent>> {
  return {
    'rotate-token': tokenRotation(),
    'rotate-signing-keys': rotateSigningKeys,
    'renew-certificates': renewCertificates,
    'save-and-restore': saveAndRestore,
    'verify-scheduled-backup': verifyScheduledBackup,
    'audit-schedule': auditSchedule,
    erase,
  };
}
