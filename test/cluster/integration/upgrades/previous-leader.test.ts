// Until an upgrade is finalized, a node of the previous release may lead again. It must understand every
// wait that today's leader has stored, and must not make an early finalization look successful.

import { expect, it, onTestFinished } from 'vitest';
import type { ResponseOf } from '../../../../src/contract/index.ts';
import { assent } from '../../../support/command.ts';
import { previousRelease } from '../../../support/releases.ts';
import { v1At } from '../../../support/v1.ts';
import { Participant } from '../lib/participant.ts';
import { HANGS_AFTER_MS, ScriptCluster } from '../lib/script-cluster.ts';
import { RAISES_CLUSTER_VERSION } from './cluster-version.ts';

type Explained = Pick<ResponseOf<'GET /v1/transactions/{gid}'>, 'status' | 'obstacle'>;

it('no wait ends, and no parked call is sent again', { timeout: HANGS_AFTER_MS }, async () => {
  const cluster = await ScriptCluster.create({ ASSENT_RAFT__ELECTION_TIMEOUT_MS: '3000' });
  onTestFinished(() => cluster.destroy(), HANGS_AFTER_MS);
  const service = await Participant.start();
  onTestFinished(() => service.stop());
  const previous = previousRelease();
  await cluster.run(`ASSENT_BUILD=${previous} cluster/up.sh && cluster/upgrade.sh`);
  const url = `http://127.0.0.1:${cluster.basePort}`;
  const v1 = v1At(url);
  const submit = async (gid: string, step: object, options: object, more = {}): Promise<void> => {
    const branch_headers = { 'Assent-Options': JSON.stringify(options) };
    const saga = { gid, trans_type: 'saga', steps: [step], payloads: ['{}'], retry_interval: 1 };
    const body = JSON.stringify({ ...saga, branch_headers, ...more });
    const response = await fetch(`${url}/api/dtmsvr/submit`, { method: 'POST', body });
    expect(await response.text()).toContain('SUCCESS');
  };
  // Without the check of `v1`, because the previous release's responses may lack fields of today's contract.
  const read = async (path: string) =>
    (await (await fetch(`${url}/v1/transactions/${path}`)).json()) as Explained;
  const statusOf = async (gid: string) => (await read(gid)).status;
  const waits = () =>
    Promise.all(
      ['unproven', 'unmarked', 'unresolved', 'waiter'].map(async (gid) => {
        const { obstacle } = await read(`${gid}/explanation`);
        return [await statusOf(gid), obstacle?.errorKind, obstacle?.nextTryMs];
      }),
    );

  const key = { concurrency_key: 'account' };
  const unproven = (gid: string) => ({ action: service.on(gid, { status: 200, body: 'OK' }) });
  await submit('unproven', unproven('unproven'), {
    defaults: '1.0',
    require_receipt: true,
    ...key,
  });
  await submit('unmarked', unproven('unmarked'), { require_receipt: true });
  const pivot = { action: service.on('unresolved', { status: 504, body: '' }), pivot: true };
  await submit('unresolved', pivot, {});
  await submit('waiter', { action: '' }, key);
  await expect
    .poll(waits)
    .toMatchObject([
      ['submitted', 'no_receipt', null],
      ['submitted', 'no_receipt', null],
      ['submitted', expect.any(String), null],
      expect.anything(),
    ]);
  const stored = await waits();

  for (const [build, gid] of [
    [previous, 'before'],
    ['checkout', 'after'],
  ] as const) {
    await cluster.run(`cluster/upgrade.sh ${build}`);
    // The leader has loaded what is due by the time that it retries this saga.
    await submit(
      gid,
      { action: service.on(gid, { status: 503, body: '' }, { status: 200, body: '' }) },
      {},
    );
    await expect.poll(() => statusOf(gid)).toBe('succeed');
    expect(await waits(), build).toEqual(stored);
  }

  await v1('POST /v1/upgrade/finalize');
  const step = { gid: 'unproven', branchId: '01', op: 'action', reason: 'it has run' } as const;
  await v1('POST /v1/transactions/{gid}/resolve-branch', { ...step, outcome: 'succeeded' });
  await expect.poll(() => statusOf('waiter')).toBe('succeed');
  expect(['unproven', 'unmarked', 'unresolved'].map((gid) => service.callsOf(gid).length)).toEqual([
    1, 1, 1,
  ]);
});

// Otherwise there is nothing to finalize.
if (RAISES_CLUSTER_VERSION)
  it('finalizing fails through a node that is not upgraded', {
    timeout: HANGS_AFTER_MS,
  }, async () => {
    const cluster = await ScriptCluster.create({ ASSENT_RAFT__ELECTION_TIMEOUT_MS: '3000' });
    onTestFinished(() => cluster.destroy(), HANGS_AFTER_MS);
    await cluster.run(`ASSENT_BUILD=${previousRelease()} cluster/up.sh`);
    const throughNode1 = { ASSENT_ENDPOINTS: `http://127.0.0.1:${cluster.basePort}` };
    const finalize = (option: string) => assent(`upgrade finalize --wide ${option}`, throughNode1);
    expect((await finalize('--dry-run')).stdout).toMatch(/No\s+reachable\s+node\s+supports/);

    await cluster.run(`cluster/stop.sh 3
    echo checkout > "$ASSENT_CLUSTER_DATA/node-3/build"
    cluster/start.sh 3
    assent member wait --healthy`);
    const { code, stderr } = await finalize('--yes');
    expect([code, stderr]).toEqual([7, expect.stringContaining('not upgraded yet: 1, 2')]);
    const script = await cluster.attempt('cluster/upgrade.sh --finalize');
    expect([script.code, script.output]).toEqual([1, expect.stringContaining('yet: 1, 2')]);
  });
