// Trouble with what is around a node: services, receivers, name servers, etcd, certificates and the place of its backups.

import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { it, onTestFinished } from 'vitest';
import { newAuthority, PemFiles } from '../../cluster/integration/lib/ca.ts';
import { ERROR, FAILURE, ONGOING, Participant } from '../../cluster/integration/lib/participant.ts';
import { freePort } from '../../support/free-ports.ts';
import { trap } from '../../support/guarded-callers.ts';
import { nameServer } from '../../support/name-server.ts';
import { answering, OK } from '../../support/scripted-server.ts';
import { clockAhead, Site } from './site.ts';

it('neighbours that fail raise alerts, and more of them when hours have passed', async () => {
  const service = await Participant.start();
  onTestFinished(() => service.stop());
  const broken = service.on('broken', ERROR);
  const twice = await answering(`${OK}content-length: 2\r\n\r\n{}`.repeat(2));
  const denied = await trap();
  const names = await nameServer();
  const pems = new PemFiles('tls', newAuthority().api);
  const site = await Site.create(1, {
    ...pems.flags,
    'tls.apis': 'grpc',
    'egress.deny': `127.0.0.1:${denied.port}`,
    'participants.nameServers': names.address,
    'backup.schedule': '1h',
  });
  const { cluster, v1 } = site;
  const backups = join(cluster.directory, 'backups');
  const setBackups = (folder: string) =>
    v1('POST /v1/settings', { values: { 'backup.destination': folder } });
  await site.open();

  await Promise.all([
    site.raises(['AssentEgressDenied'], () => site.saga(denied.url)),
    site.raises(['AssentDuplicateResponse'], () => site.saga(twice.href)),
    site.raises(['AssentTargetFailing'], () => site.saga(service.on('refuses', FAILURE), broken)),
    site.raises(['AssentTargetPausedLong'], () =>
      v1('POST /v1/targets/{target}/pause', {
        target: denied.url,
        reason: 'a drill',
        force: true,
      }),
    ),
    site.raises(['AssentCallsWaitLong'], async () => {
      const limited = service.on('limited', ONGOING);
      const { pathname: path } = new URL(limited);
      const limit = { target: limited, path, callsPerSecond: 0.01, force: true };
      await v1('POST /v1/targets/{target}/limits', limit);
      await Promise.all([site.saga(limited), site.saga(limited)]);
    }),
    site.raises(['AssentAddressesStale'], async () => {
      names.hosts.set('shop.test', ['127.0.0.1']);
      await site.saga(service.on('busy', ONGOING).replace('127.0.0.1', 'shop.test'));
      await service.called('busy');
      names.isBroken = true;
    }),
    site.raises(['AssentWebhookDeadLetters'], async () => {
      await v1('POST /v1/webhooks', { name: 'hasty', url: broken, attemptsMax: 1 });
      await site.write();
    }),
    site.raises(['AssentScheduleHeldUp', 'AssentScheduleMissed'], async () => {
      await site.shows('assent_schedule_occurrences{outcome="missed"}');
      const transaction = {
        trans_type: 'msg',
        steps: [{ action: 'topic://nobody' }],
        payloads: ['{}'],
      };
      await v1('POST /v1/schedules/{id}', {
        id: 'unheard',
        everyMs: 1_000,
        catchupWindowMs: 10_000,
        transaction,
      });
    }),
    site.raises(['AssentConcurrencyKeyKept'], async () => {
      const gid = 'holder';
      await site.saga(service.on('held', ONGOING), '', { gid, concurrency_key: 'account' });
      await v1('POST /v1/transactions/{gid}/force-stop', { gid, reason: 'a drill' });
    }),
    site.raises(['AssentNeedsOperator'], async () => {
      const { secret } = await v1('POST /v1/tokens', { name: 'gone', role: 'service' });
      const transaction = { trans_type: 'msg', steps: [{ action: broken }], payloads: ['{}'] };
      await v1(
        'POST /v1/schedules/{id}',
        { id: 'ownerless', cron: '0 0 29 2 *', transaction },
        { authorization: `Bearer ${secret!}` },
      );
      await v1('POST /v1/tokens/{name}/revoke', { name: 'gone' });
    }),
    site.raises(['AssentDestinationFailing', 'AssentBackupMissing'], () =>
      setBackups(join(cluster.directory, 'missing')),
    ),
  ]);

  await v1('POST /v1/webhooks', { name: 'small', url: broken, types: ['tcc'], eventsMax: 3 });
  await site.shows('assent_webhook_dropped_events{hook="small"}');
  const writeTwo = () => Promise.all([site.write(), site.write()]);
  await site.raises(['AssentWebhookFillingUp'], writeTwo);
  await site.raises(['AssentWebhookDropsEvents'], writeTwo);

  await site.raises(['AssentCertificateExpiring'], () => pems.write(newAuthority(20).api));
  await site.raises(['AssentCertificateAboutToExpire'], () => pems.write(newAuthority(2).api));

  mkdirSync(backups);
  await setBackups(backups);
  await site.shows('assent_export_age_seconds{use="backup"}');
  await site.raises(
    [
      'AssentTransactionsStuck',
      'AssentRollbackStuck',
      'AssentWebhookBehind',
      'AssentDestinationOverdue',
      'AssentEtcdFailing',
    ],
    async () => {
      rmSync(backups, { recursive: true });
      Object.assign(cluster.node(1).settings, {
        'discovery.driver': 'dtm-driver-gozero',
        'discovery.target': `etcd://127.0.0.1:${await freePort()}/dtmservice`,
        'discovery.endpoint': cluster.node(1).grpcAddress,
      });
      // For the node, this is an outage of three hours.
      await site.restart(1, [clockAhead(3 * 3_600)]);
    },
  );

  await site.raises(['AssentCertificateUnusable'], () =>
    pems.write({ key: newAuthority().api.key }),
  );
});
