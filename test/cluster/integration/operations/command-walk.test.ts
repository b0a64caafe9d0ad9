// Every command of `assent` against real nodes: what it shows people, what it gives scripts, and how it is refused.

import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { COMMANDS } from '../../../../src/cli/commands/index.ts';
import {
  assent,
  assertFits,
  definitionOf,
  exampleOf,
  launch,
  modeAfterRedirect,
} from '../../../support/command.ts';
import { recordedBolt } from '../../../support/dtm-bolt.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { restoreDamaged } from '../../../support/restored-data.ts';
import { type RealCluster, type RealNode, startCluster } from '../../../unit/server/real-nodes.ts';
import { Participant } from '../lib/participant.ts';

/** init.adapter.test.ts and test/deploy/end-to-end/systemd run the others, which use a cluster's folder. */
const usesEndpoints = ({
  managesClusterDir: ownsFolder,
}: {
  managesClusterDir?: boolean;
}): boolean => ownsFolder !== true;

const urlOf = ({ config }: RealNode) => `http://127.0.0.1:${config.listen.httpPort}`;
const peerOf = ({ config }: RealNode) => `127.0.0.1:${config.listen.peerPort}`;

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'assent-command-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** As a recovery would leave it that is in doubt about t-2, and has only one record of a-5. */
async function restored(cluster: RealCluster, file: string): Promise<RealNode> {
  const [port] = await freePorts(1);
  const directory = `${file}.data`;
  await restoreDamaged(file, {
    directory,
    peerAddress: `127.0.0.1:${String(port)}`,
    segmentBytes: cluster.nodes[0]!.config.log.segmentBytes,
    uncertainGid: 't-2',
    incompleteGid: 'a-5',
  });
  return cluster.startAnother({ 'node.dataDir': directory, 'listen.peerPort': String(port) });
}

it('a file that gets a secret becomes private, and no other file does', async () => {
  const cluster = await startCluster([1]);
  onTestFinished(() => cluster.close());
  const url = urlOf(cluster.nodes[0]!);
  const modeAfter = (line: string) => modeAfterRedirect(line, { ASSENT_ENDPOINTS: url });
  for (const line of [
    'token create ada --role viewer',
    'token rotate ada --json',
    `webhook add ledger ${url}/api/ping`,
    'webhook rotate ledger',
  ])
    expect(await modeAfter(line), line).toBe(0o600);
  for (const line of ['token list', 'token rotate ada --dry-run'])
    expect(await modeAfter(line), line).toBe(0o644);
});

it.each(['people', 'scripts'])(
  'every command works, and prints what %s need',
  async (reader) => {
    const folder = temporaryFolder();
    const cluster = await startCluster([1], {
      'alerts.retryLimit': '1',
      'transactions.requestTimeoutMs': '30s',
    });
    const bank = await Participant.start();
    onTestFinished(async () => {
      await cluster.close();
      await bank.stop();
    });
    const node = cluster.nodes[0]!;
    const environment = { ASSENT_ENDPOINTS: urlOf(node) };
    const walked = new Set<string>();
    async function step(line: string, shown: RegExp, exitCode = 0): Promise<void> {
      const definition = definitionOf(line);
      const { code, stdout, stderr } = await assent(
        reader === 'people' ? line : `${line} --json`,
        environment,
      );
      expect.soft(code, `${line}\n${stdout}${stderr}`).toBe(exitCode);
      if (stdout !== '') walked.add(definition.name);
      if (reader === 'people') {
        expect.soft(stderr + stdout, line).toMatch(shown);
        expect.soft(stdout, line).not.toMatch(/undefined|NaN|\[object/);
      } else if (stdout === '') {
        assertFits(stderr, ['error']);
      } else {
        expect(stderr, line).toBe('');
        assertFits(
          stdout,
          'plan' in definition && line.includes('--dry-run') ? ['plan'] : definition.prints,
        );
      }
    }
    const becomes = (gid: string, status: string) =>
      expect.poll(() => node.v1('GET /v1/transactions/{gid}', { gid })).toMatchObject({ status });

    await step('check', /ok +cluster +Node 1 is the leader.*The cluster is healthy/s);
    await step('stuck', /^Nothing is stuck/);
    const action = bank.on('debit', { status: 503, body: 'closed' });
    const target = new URL(action).origin;
    for (const gid of ['a-1', 'a-2', 'a-3', 'a-4', 'b-1', 'b-2']) {
      const steps = [{ action, compensate: bank.url('undo') }];
      await node.submit({
        gid,
        trans_type: 'saga',
        steps,
        payloads: ['{"sum":30}'],
        retry_interval: 3_600,
      });
    }
    await node.submit({
      gid: 'm-1',
      trans_type: 'msg',
      steps: [{ action }],
      payloads: ['{}'],
      retry_interval: 3_600,
    });
    await expect
      .poll(() => node.v1('GET /v1/stuck'))
      .toMatchObject({ groups: [{ errorKind: 'http_503', count: 7 }] });
    await expect.poll(() => node.v1('GET /v1/overview')).toMatchObject({ stuck: { count: 7 } });

    await step('stuck', /^7 transactions are stuck.*http_503 +7 .*assent txn explain a-1/s);
    await step('check --patience 0s', /problem +transactions +7 are stuck/, 5);
    await step(`check egress ${action}`, /The call is allowed/);
    await step(`check egress ${urlOf(node)}/v1/node`, /The call is denied/, 5);
    await step('top --once', /unfinished +7 .*http_503/s);
    await step('events --limit 1', /Node 1 is the leader/);
    await step(
      'txn list --stuck --type saga --newer-than 1h --limit 2',
      /b-2 +saga +submitted.*b-1.*--cursor/s,
    );
    await step('txn list --older-than 1h', /No matching transactions/);
    await step(
      'txn list --older-than 0s --created-to 2020-01-01T00:00:00Z',
      /No matching transactions/,
    );
    await step(
      'txn list --newer-than 1h --created-from 2999-01-01T00:00:00.000Z',
      /No matching transactions/,
    );
    await step('txn list --not-stuck --gid-prefix a-1', /No matching transactions/);
    await step('txn show a-1 --payloads', /01 +action +retrying.*http_503.*closed.*"sum":30/s);
    await step('txn show nobody', /NO_SUCH_THING/, 6);
    await step('txn explain a-1', /503.*assent txn retry a-1/s);
    await step('target list', /TARGET +HEALTH.*\nhttp:/);
    await step(`target limit ${target} --rate 200 --concurrency 9`, /200\/s, 9 concurrent/);
    await step(`target limit ${target} --rate none`, /limits: 9 concurrent/);
    await step(`target pause ${target} --for 1h --reason repairs`, /is paused by local until/);
    await step(
      `target show ${target}`,
      /127\.0\.0\.1:\d+ +\w+ +1 +0\n[\s\S]*paused +local.*repairs/,
    );
    await step(`target resume ${target}`, /is not paused/);
    await step(`target pause ${target} --path /*`, /is paused at \/\*/);
    await step('txn explain a-1', /assent target resume \S+ --path '\/\*'/);
    await step(`target resume ${target} --path /*`, /is not paused/);

    await step('queue list', /No queue has a worker/);
    const poll = { queue: 'shop', worker: 'w', seq: 1, workflows: ['w'], barriers: [], room: 0 };
    const polled = await fetch(`${urlOf(node)}/api/dtmsvr/pollQueue`, {
      method: 'POST',
      body: JSON.stringify(poll),
    });
    expect(await polled.json()).toMatchObject({ work: [] });
    await step('queue show shop', /QUEUE +STATE +WORKERS.*\nshop +\S+ +1 /);
    await expect
      .poll(() => node.v1('GET /v1/alerts'))
      .toMatchObject({ alerts: [{ state: 'open' }] });
    await step('alert list --open', /\nopen +http\S+ +http_503/);

    await step('txn edit-headers a-1 --header x-api-key:new --reason rotated --yes', /Done/);
    await step(
      `txn edit a-1 01 action --url ${bank.url('new')} --payload {} --force --reason moved --yes`,
      /Done/,
    );
    await becomes('a-1', 'succeed');
    expect(bank.callsOf('new')).toMatchObject([{ body: '{}', headers: { 'x-api-key': 'new' } }]);
    await step('txn abort a-1 --reason late --yes', /NOT_POSSIBLE/, 7);
    await step('txn resolve a-2 01 action --reason booked --yes', /Done/);
    await becomes('a-2', 'succeed');
    await step('txn show a-2', /resolve-branch 01 action as succeeded +local +- +booked/);
    await step('txn abort a-3 --reason cancelled --yes', /Done/);
    await becomes('a-3', 'failed');
    await step('txn force-stop a-4 --reason refunded --yes', /Done/);
    await step('txn signal a-4 approval', /not a typed workflow/, 7);
    const waits = [{ type: 'wait', name: 'approval' }, { type: 'suspend' }];
    const workflow = {
      gid: 'w-1',
      trans_type: 'workflow',
      query_prepared: action,
      run: 'r',
      events: waits,
    };
    await fetch(`${urlOf(node)}/api/dtmsvr/startWorkflow`, {
      method: 'POST',
      body: JSON.stringify(workflow),
    });
    await step('txn signal w-1 approval --data true', /which was waiting for it/);
    await step('txn abort w-1 --all-or-nothing --reason withdrawn --yes', /Done/);
    await becomes('w-1', 'failed');
    await step('txn pause w-0 --reason typo --dry-run', /No unfinished transaction has this gid/);
    await step('txn pause --name w --reason fraud --yes', /Done.*later starts/s);
    await step('txn pauses', /name w +paused +0 .*fraud/);
    await step('txn resume --name w --rate 5 --yes', /Done/);
    await step('txn restart w-1 --reason fixed --yes', /Done.*as w-1~restart-1/s);
    await step('txn show w-1', /restarted.*as w-1~restart-1/s);
    await step('txn force-stop w-1~restart-1 --reason withdrawn --yes', /Done/);
    await step('txn acknowledge w-1', /has no transaction "w-1"/, 6);
    // problems.test.ts acknowledges a workflow that is listed.
    walked.add('txn acknowledge');
    for (const gid of ['k-1', 'k-2']) {
      const headers = { 'Assent-Options': '{"concurrency_key":"account/42"}' };
      const steps = [{ action, compensate: bank.url('undo') }];
      await node.submit({
        gid,
        trans_type: 'saga',
        steps,
        payloads: ['{}'],
        branch_headers: headers,
      });
    }
    await step('txn explain k-2', /key "account\/42", which k-1 holds/);
    await step('concurrency-key list', /account\/42 +k-1 .* 1 +held/);
    await step('concurrency-key release account/42 k-1 --yes', /has not ended/, 7);
    await step('txn force-stop k-1 --reason refunded --yes', /Done/);
    await step('stuck', /1 concurrency key is blocked.*account\/42 +k-1/s);
    await step('concurrency-key show account/42', /kept.*k-2.*release account\/42 k-1/s);
    await step('txn abort k-2 --reason withdrawn --yes', /Done/);
    await becomes('k-2', 'failed');
    await step('concurrency-key release account/42 k-1 --reason settled --yes', /is free/);
    await step(
      'txn erase k-1 k-2 --reason asked --yes',
      /k-1 is not erased.*Erased 1 transaction/s,
      8,
    );
    await step('txn discard a-4 --reason mistake --yes', /is intact/, 7);
    await becomes('a-4', 'failed');
    await step('txn force-stop --all --dry-run', /3 transactions match.*Nothing was changed/s);
    await step('txn force-stop --all --reason tired', /3 transactions match.*--yes/s, 10);
    await step(
      'txn abort --stuck --job-id undo --reason closed --yes',
      /2 of 3 changed, 0 skipped, 1 failed/,
      8,
    );
    await step('job failures undo', /\nm-1 +\w/);
    await step('job show undo', /stuck=true.*closed/s);
    await step('txn retry --type msg --job-id again --no-wait --yes', /Job again is/);
    await step('job watch again', /is done.*1 of 1 changed/);
    await step('job stop again', /is done/);
    await step('job list', /again +retry +done.*undo +abort/s);
    await step('txn retry m-1', /assent txn show m-1/);

    await step(`topic subscribe a/b ${action} --remark bank`, /now has 1 subscriber/);
    await step('topic list', /a\/b +1 /);
    await step('topic show a/b', /debit +bank/);
    await step(`topic unsubscribe a/b ${action} --yes`, /now has 0 subscribers/);
    await step('topic delete a/b --yes', /is deleted/);
    const events = bank.on('events', { status: 500 }, { status: 500 }, {});
    await step(`webhook add ledger ${events} --gid-prefix t- --attempts 1`, /only once.*whsec_/s);
    await step('webhook rotate ledger', /previous secret until.*whsec_/s);
    await step('config set logging.level=loud --yes', /logging.level must be/, 2);
    await step(
      'config set logging.level=warn --yes --reason noise',
      /\(not set\) \[info on this node\] → warn.*version 1/s,
    );
    await step('config unset logging.level --yes', /version 2/);
    await step('config rollback 1 --yes', /version 3/);
    await step('config get logging.level', /^warn\n$/);
    await step('config list logging', /logging.level +cluster +live +warn/);
    await step('config history', /Version 1, .* by local: noise/);
    await step('token create alice --role viewer --expires-in 2d', /only once.\n\S+\n$/);
    await step('token rotate alice', /previous secret expires/);
    await step('token list', /alice +viewer +- +in [12]d/);
    const { secret } = await cluster.nodes[0]!.v1('POST /v1/tokens/{name}/rotate', {
      name: 'alice',
    });
    await cluster.nodes[0]!.v1('POST /v1/login', {}, { authorization: `Bearer ${secret!}` });
    await step('login list', /[0-9a-f]{16} +alice +viewer +token/);
    const { logins } = await cluster.nodes[0]!.v1('GET /v1/logins');
    await step(`login revoke ${logins[0]!.id} --yes`, /login of alice .* is revoked/);
    await step('token revoke alice --yes', /is revoked/);
    await step('whoami', /roles +admin/);
    await step('cert show', /uses no certificates/);
    await step('cert reload', /uses no certificates/);
    await step('log level raft=debug --gid a-1 --for 1h', /raft +debug.*gid a-1 +debug/s);
    await step('log show', /logging.level +warn.*raft +debug/s);
    await step('log reset', /logging.level +warn/);
    await step('log tail --module node', /node 1 +info +node +an operator has reset the log level/);
    await step(`debug bundle ${folder}/debug.tar.gz`, /from 1 node.*Nothing is missing/s);
    await step('audit list', /local.*k-1 +"refunded"/);
    await step(`audit export ${folder}/audit`, /The hash chain is intact/);
    await step('audit verify', /\n\d+:[0-9a-f]{64}\n$/);
    await step('completion fish', /complete -c assent/);

    const template = { trans_type: 'msg', steps: [{ action: bank.url('sync') }], payloads: ['{}'] };
    writeFileSync(`${folder}/sync.json`, JSON.stringify(template));
    const set = `schedule set sync --transaction-file ${folder}/sync.json`;
    await step(`${set} --cron "0 0 30 2 *"`, /cron must match some date/, 2);
    await step(`${set} --cron "0 0 29 2 *" --time-zone Asia/Tokyo`, /is created.*-02-28T15:00/);
    await step('schedule pause sync --reason audit', /sync is paused/);
    await step('schedule trigger sync --yes', /The run sync@\S+-t1 is queued/);
    await bank.called('sync', 1);
    await step('schedule list', /sync +paused +- .* 0 0 29 2 \* in Asia\/Tokyo/);
    const backfill = 'schedule backfill sync --from 2020-01-01T00:00:00Z --to 2021-01-01T00:00:00Z';
    await step(`${backfill} --yes`, /0 runs queued.*1 in doubt/);
    await step(`${backfill} --include-in-doubt --yes`, /1 run queued/);
    await bank.called('sync', 2);
    await step('schedule show sync', /by local .*audit.*sync@2020-02-28T15:00:00Z/s);
    await step('schedule list --state active', /No schedule matches/);
    await step('schedule resume --state paused --prefix sy --yes', /sync is resumed/);
    await step('schedule acknowledge sync', /sync is acknowledged/);
    await step('schedule resume', /either the id/, 2);

    // A topic without subscribers keeps the run in the queue.
    const unheard = { ...template, steps: [{ action: 'topic://unheard' }] };
    writeFileSync(`${folder}/sync.json`, JSON.stringify(unheard));
    await step(`${set} --cron "0 0 29 2 *" --time-zone Asia/Tokyo`, /is updated/);
    await step(
      'schedule backfill sync --from 2024-01-01T00:00:00Z --to 2025-01-01T00:00:00Z --include-in-doubt --yes',
      /1 run queued/,
    );
    await step('txn show sync@2024-02-28T15:00:00Z', /submitted/);
    await step('txn abort sync@2024-02-28T15:00:00Z --reason mistake --yes', /leaves the queue/);
    await step('schedule show sync', /cancelled before its start/);

    for (const gid of ['t-1', 't-2']) {
      const body = JSON.stringify({ gid, trans_type: 'tcc', timeout_to_fail: 3_600 });
      await fetch(`${urlOf(node)}/api/dtmsvr/prepare`, { method: 'POST', body });
    }
    await step('archive status', /There is no archive/);
    await step('backup status', /No backups are scheduled/);
    const hasHook = (figures: object) =>
      expect
        .poll(() => node.v1('GET /v1/webhooks', {}), { timeout: 30_000 })
        .toMatchObject({ webhooks: [figures] });
    await hasHook({ deadLetters: 2 });
    await step('webhook list', /ledger +sending +0 +0 +2 .*status 500/s);
    await step('webhook dead-letters ledger', /t-1 +prepared .*status 500/);
    await step('webhook redeliver ledger --numbers 1,99 --yes', /has no dead letter 99/, 6);
    await step('webhook discard ledger --numbers 1 --yes', /1 dead letter discarded, 1 left/);
    await step('webhook redeliver ledger --yes', /1 dead letter queued again, 0 left/);
    await step('webhook test ledger', /accepted/);
    // An edit sends an event again whose delivery is not recorded yet.
    await hasHook({ delivered: 1 });
    await step('webhook pause ledger', /is paused/);
    await step('webhook edit ledger --status all --attempts 2', /now sends.*stays paused/s);
    await step('webhook list', /ledger +paused/);
    await step('webhook resume ledger', /is resumed/);
    await step(`backup keygen ${folder}/key`, /age1\w{58}/);
    await step(`backup save ${folder}/backup`, /Saved .*is intact/s);
    await step('upgrade status', /The cluster version is \d/);
    await step('upgrade finalize --yes', /The cluster version is \d/);
    await step('raft transfer-leader --to 1', /Node 1 is the leader/);
    await step('raft status', / 1 +leader/);
    const second = await cluster.startAnother({ 'cluster.join': 'true' });
    const third = await cluster.startAnother({ 'cluster.join': 'true' });
    await step(`member add ${peerOf(second)} --learner --yes`, /Node 2 is a learner/);
    await step('member remove 2 --dry-run', /Node 2 is\s+a learner.*Nothing was changed/s);
    await step('member remove 2', /NOT_CONFIRMED/, 10);
    await step(`member move 2 ${peerOf(second)} --yes`, /has its new address/);
    await step(`member replace 2 ${peerOf(third)} --yes`, /learners +3\n/);
    await step('member promote 3 --yes', /voters +1, 3\n/);
    await step('member list', /\n3 +127\S+ +voter/);
    await step('member demote 3 --yes', /learners +3\n/);
    await step('member remove 3 --yes', /Node 3 is removed/);
    const declared = `${peerOf(cluster.nodes[0]!)} 127.0.0.1:1 127.0.0.1:2`;
    await step(`member apply ${declared} --if-managed --yes`, /are not managed/);
    await step(`member apply ${declared} --until declared --yes`, /127.0.0.1:2 +yes +It has no/);
    await step('member status', /generation +1\n.*The leader is \d+% busy/s);
    await step('member wait --wait 1ms', /the failure tolerance is 0, not 1/, 5);
    await step('member wait --tolerance 0 --healthy', /Node 1 is the leader/);
    await step('member unmanage --yes', /are not managed/);

    const bolt = `--bolt-file ${recordedBolt()}`;
    const [port, grpcPort] = await freePorts(2);
    const ports = `--host 127.0.0.1 --port ${port} --grpc-port ${grpcPort} --grpc-endpoints 127.0.0.1:1`;
    const router = launch(`cutover serve ${bolt} --dtm 127.0.0.1:1 ${ports}`, environment);
    await expect.poll(() => router.seen.stdout).toContain('All requests go to dtm');
    await step(`import dtm ${bolt} --dry-run`, /finished +450 +0 +0 +0/);
    await step(`import dtm ${bolt} --yes`, /still sends requests to dtm/, 7);
    await step('cutover split', /New gids go to Assent/);
    await step('cutover back --wait 1ms', /has not reached the phase back/, 11);
    await step('cutover split', /New gids go to Assent/);
    await step('cutover hold', /Stop dtm/);
    await step(`import dtm ${bolt} --yes`, /finished +450 +450 .*complete and verified/s);
    await step('cutover status', /The import is complete/);
    const through = await fetch(`http://127.0.0.1:${port}/api/dtmsvr/query?gid=open`);
    expect(await through.json()).toMatchObject({ transaction: { status: 'prepared' } });
    await step('cutover reset --yes', /still sends requests to Assent/, 7);
    expect(await router.interrupt()).toMatchObject({ code: 0 });
    // test/cluster/dtm-migration goes back to a real dtm.
    walked.add('cutover serve').add('cutover back');
    await expect
      .poll(() => node.v1('GET /v1/migration'))
      .toMatchObject({ router: { isLive: false } });
    await step('cutover reset --yes', /phase +dtm/i);

    environment.ASSENT_ENDPOINTS = urlOf(await restored(cluster, `${folder}/backup`));
    await step('quarantine status', /is in quarantine.*t-1 +tcc +prepared +uncertain +wait/s);
    await step('config get logging.level', /^warn\n$/);
    await step('audit verify', /The hash chain is intact/);
    await step(
      `txn add-branch t-2 01 --confirm ${bank.url('yes')} --cancel ${bank.url('no')} --reason lost --yes`,
      /Branch 01 is added/,
    );
    await step('txn discard a-5 --reason settled --yes', /a-5/);
    await step('txn release t-1 --yes', /goes on as prepared/);
    await step('quarantine submit t-1 --yes', /t-1 is submitted/);
    await step('quarantine abort t-2 --yes', /t-2 is aborting/);
    await step('txn reverse t-2 --reason wrong --yes', /becomes submitted/);
    await step('schedule show sync', /owner +local/);
    await step('webhook test ledger', /in quarantine/, 7);
    expect(bank.callsOf('events')).toHaveLength(4);
    await step('quarantine release --yes', /is released/);
    await step('schedule delete sync --yes', /sync .* is deleted/);
    await bank.called('events', 6);
    await step('webhook remove ledger --yes', /is removed/);

    expect([...walked].sort()).toEqual(
      COMMANDS.filter(usesEndpoints)
        .map(({ name }) => name)
        .sort(),
    );
  },
  180_000,
);

describe('the example in the help of every command', () => {
  let cluster: RealCluster;
  let token: string;
  beforeAll(async () => {
    cluster = await startCluster([1]);
    const created = await cluster.nodes[0]!.v1('POST /v1/tokens', {
      name: 'shop',
      role: 'service',
    });
    token = created.secret!;
  });
  afterAll(() => cluster.close());

  it.each(
    COMMANDS.filter(usesEndpoints).filter(
      ({ name }) => !['completion', 'backup keygen'].includes(name),
    ),
  )(
    '$name ends with 9 if it is not allowed, and with 3 if the cluster is down',
    async (definition) => {
      const folder = temporaryFolder();
      const headersFile = join(temporaryFolder(), 'new-key.txt');
      writeFileSync(headersFile, 'x-api-key: new\n');
      const transactionFile = join(temporaryFolder(), 'sync.json');
      writeFileSync(transactionFile, '{}');
      const line = exampleOf(definition)
        .replace('sync.json', transactionFile)
        .replace(/\w+\.(backup|jsonl|tar)/, `${folder}/$&`)
        .replace('new-key.txt', headersFile);
      // A service may do these.
      const isOpen = /^(whoami|topic (\w*subscribe|delete)|schedule \w+)$/.test(definition.name);
      const refused = await assent(`${line} --json`, {
        ASSENT_ENDPOINTS: urlOf(cluster.nodes[0]!),
        ASSENT_TOKEN: isOpen ? `${token}x` : token,
      });
      expect(refused, refused.stderr).toMatchObject({ code: 9, stdout: '' });
      assertFits(refused.stderr, ['error']);
      expect(refused.stderr).toContain(isOpen ? 'UNAUTHENTICATED' : 'FORBIDDEN');

      const down = await assent(line, { ASSENT_ENDPOINTS: '127.0.0.1:1,127.0.0.1:2' });
      expect(down).toMatchObject({ code: 3, stdout: '' });
      expect(down.stderr).toMatch(
        /^error: no node is reachable; \S+:1: connection refused; \S+:2: .*\nhint: Are the nodes running/m,
      );
      expect(readdirSync(folder)).toEqual([]);
    },
  );
});
