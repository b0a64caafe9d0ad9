// Repairs and the options of Assent, over /v1 and with the TypeScript client, on three whole nodes.

import { describe, expect, it } from 'vitest';
import { createClient } from '../../../../src/client/index.ts';
import { masked, thrownBy } from '../../../support/wording.ts';
import {
  base,
  bodyOf,
  callsOf,
  cluster,
  clusterIds,
  countOf,
  node,
  query,
  startRepairCluster,
  statusOf,
  stick,
} from '../lib/repair-cluster.ts';

startRepairCluster();

describe('one transaction', () => {
  it('is rolled back as its dry run has said, although the route of dtm refuses that', async () => {
    const gid = 'cancel';
    await stick(gid);
    const body = JSON.stringify({ gid, trans_type: 'saga' });
    const ofDtm = await fetch(`http://127.0.0.1:${node.config.listen.httpPort}/api/dtmsvr/abort`, {
      method: 'POST',
      body,
    });
    expect(ofDtm.status).toBe(409);
    const plan = await node.v1('POST /v1/transactions/{gid}/abort', { gid, dryRun: true });
    expect(plan).toMatchObject({ compensated: { count: 2, branchIds: ['01', '02'] }, index: null });
    expect(await statusOf(gid)).toBe('submitted');
    const done = await node.v1('POST /v1/transactions/{gid}/abort', { gid, reason: 'withdrawn' });
    expect({ ...done, index: null }).toEqual(plan);
    await expect.poll(() => statusOf(gid)).toBe('failed');
    expect([...new Set(callsOf(gid).map(({ call }) => call))].slice(2)).toEqual([
      'compensate 02 /undo',
      'compensate 01 /undo',
    ]);
    expect(await node.v1('POST /v1/transactions/{gid}/abort', { gid })).toMatchObject({
      changed: false,
    });
    await expect(node.v1('POST /v1/transactions/{gid}/retry', { gid })).rejects.toMatchObject({
      status: 422,
    });
    await expect(
      node.v1('POST /v1/transactions/{gid}/retry', { gid: 'none' }),
    ).rejects.toMatchObject({ status: 404 });
  });

  it('goes on with a corrected URL and payload, which are checked and stay out of the audit log', async () => {
    const gid = 'edit';
    await stick(gid);
    const edit = (more: object) =>
      node.v1('POST /v1/transactions/{gid}/edit-branch', {
        gid,
        branchId: '02',
        op: 'action',
        reason: 'moved',
        ...more,
      });
    for (const bad of [
      {},
      { url: '' },
      { url: 'ftp://a' },
      { url: `http://127.0.0.1:${node.config.listen.httpPort}/v1/node` },
      { payloadBase64: '*' },
      { url: base, reason: ' ' },
    ]) {
      await expect(edit(bad)).rejects.toMatchObject({ status: 400 });
    }
    const corrected = { url: `${base}/secret?key=secret`, payloadBase64: btoa('"secret"') };
    expect(await thrownBy(edit(corrected), { status: 422 })).toMatchInlineSnapshot(
      `"a call of the action of branch 02 with the old payload may have taken effect, or is running. A compensation would then undo something else than was done. Look into the barrier table of the service, and use force if the call is not there"`,
    );
    await edit({ ...corrected, force: true });
    await expect.poll(() => statusOf(gid)).toBe('succeed');
    expect(callsOf(gid).at(-1)).toMatchObject({ call: 'action 02 /secret', body: '"secret"' });
    expect((await node.submit(bodyOf(gid))).status).toBe(200);
    const { records } = await node.v1('GET /v1/audit', { subject: gid, action: 'txn.edit' });
    expect(records).toMatchObject([
      { reason: 'moved', before: { payloadBytes: 1 }, after: { payloadBytes: 8 } },
    ]);
    expect(JSON.stringify(records)).not.toContain('secret');
  });

  it('takes corrected headers, which are checked and stay out of errors and the audit log', async () => {
    const gid = 'headers';
    await stick(gid, [gid], { branch_headers: { 'X-Key': 'old', 'X-Gone': 'old' } });
    const edit = (headers: Record<string, string | null>, more = {}) =>
      node.v1('POST /v1/transactions/{gid}/edit-headers', { gid, headers, reason: 'why', ...more });
    for (const bad of [
      {},
      { 'a b': 'secret' },
      { a: 'secret\n' },
      { a: 'secret', A: null },
      { Host: 'secret/' },
      { Connection: 'secret' },
      { 'Assent-Step-Timeouts': null },
    ]) {
      const message: unknown = expect.not.stringContaining('secret');
      await expect(edit(bad)).rejects.toMatchObject({ status: 400, message });
    }
    const headers = { 'x-key': 'secret', 'x-gone': null };
    const { planHash } = await edit(headers, { dryRun: true });
    await expect(edit({ 'x-key': 'other' }, { planHash })).rejects.toThrow('dry run');
    expect(await edit(headers, { planHash })).toMatchObject({ changed: true });
    expect(await edit(headers)).toMatchObject({ changed: false });
    const { records } = await node.v1('GET /v1/audit', { subject: gid });
    expect(records).toMatchObject([
      { action: 'txn.edit-headers', after: { set: ['x-key'], removed: ['x-gone'] } },
    ]);
    expect(JSON.stringify(records)).not.toContain('secret');
    await node.v1('POST /v1/transactions/{gid}/force-stop', { gid });
  });

  it('is not aborted if it has moved on since the dry run, with its hash or without', async () => {
    const gid = 'moved';
    const steps = ['/busy', '/busy', '/busy'].map((path, at) => ({
      action: base + path,
      compensate: at === 2 ? '' : `${base}/undo`,
    }));
    await stick(gid, [gid], { steps, payloads: ['1', '2', '3'] });
    const route = 'POST /v1/transactions/{gid}/abort';
    const { planHash } = await node.v1(route, { gid, dryRun: true });
    await node.v1('POST /v1/transactions/{gid}/resolve-branch', {
      gid,
      branchId: '01',
      op: 'action',
      reason: 'by hand',
    });
    const refusal = await thrownBy(node.v1(route, { gid }), { status: 422 });
    expect(refusal).toMatchInlineSnapshot(
      `"the transaction has changed since the dry run, or planHash is not from its dry run, so nothing was done; make a new dry run. This would happen now: The rollback of the saga starts, and will undo what ran or may have run in 2 branches (01, 02). What ran in branch 03 is NOT undone, because there is no URL for that."`,
    );
    for (const other of cluster.nodes)
      expect(await thrownBy(other.v1(route, { gid, planHash }), { status: 422 })).toBe(refusal);
    await node.v1(route, { gid, dryRun: true });
    expect(await node.v1(route, { gid })).toMatchObject({ changed: true, notUndone: { count: 1 } });
  });

  it('that waits for a paused target is answered as unknown at every node, and its calls name the cluster', async () => {
    await node.v1('POST /v1/targets/{target}/pause', {
      target: base,
      reason: 'a test',
      force: true,
    });
    const steps = [{ action: `${base}/ok`, compensate: '' }];
    const more = {
      steps,
      payloads: ['1'],
      wait_result: true,
      branch_headers: { 'assent-cluster-id': 'forged' },
    };
    const replies = await Promise.all(
      cluster.nodes.map((one, at) => one.submit(bodyOf(`paused-${at}`, more))),
    );
    await node.v1('POST /v1/targets/{target}/resume', { target: base });
    for (const { status, text } of replies)
      expect([status, text]).toEqual([504, expect.not.stringMatching(/FAILURE|ONGOING/)]);
    await expect.poll(() => statusOf('paused-0')).toBe('succeed');
    const { clusterId } = await node.v1('GET /v1/members', {});
    expect([...clusterIds]).toEqual([clusterId]);
  });

  it('says what is possible, and shows why a step was marked as done', async () => {
    const gid = 'resolve';
    await stick(gid, [gid], { trans_type: 'msg' });
    const { actions } = await node.v1('GET /v1/transactions/{gid}/repairs', { gid });
    expect(actions.filter(({ possible }) => !possible)).toMatchObject([{ action: 'abort' }]);
    const step = { ...actions.at(-1)!.branches[0]!, reason: 'booked by hand' };
    await node.v1('POST /v1/transactions/{gid}/resolve-branch', { gid, ...step });
    await expect.poll(() => statusOf(gid)).toBe('succeed');
    expect((await node.v1('GET /v1/transactions/{gid}/repairs', { gid })).repairs).toMatchObject([
      step,
    ]);
  });
});

describe('the options of Assent', () => {
  it.each(['http', 'grpc'] as const)(
    'time one step and park its saga, from a client of %s',
    async (protocol) => {
      const { httpPort, grpcPort } = node.config.listen;
      const client = createClient({
        protocol,
        endpoints: [protocol === 'http' ? `http://127.0.0.1:${httpPort}` : `127.0.0.1:${grpcPort}`],
      });
      const gid = `park-${protocol}`;
      try {
        await client
          .saga({
            gid,
            requireReceipt: false,
            parkAfterRetries: 0,
            requestTimeoutSeconds: 600,
            stepTimeoutSeconds: { '02': 1 },
          })
          .add({ action: `${base}/ok`, compensate: '' })
          .add({ action: `${base}/hang`, compensate: '' })
          .submit();
      } finally {
        client.close();
      }
      await expect.poll(() => countOf({ gidPrefix: gid, errorKind: 'parked' })).toBe(1);
      const { cause, waitsFor } = await node.v1('GET /v1/transactions/{gid}/explanation', { gid });
      expect(cause).toBe('parked');
      expect(masked(waitsFor)).toMatchInlineSnapshot(
        `"action 02 at http://127.0.0.1:PORT, and was parked by its retry limit at attempt 1"`,
      );
      const { transaction } = JSON.parse(await query(gid)) as {
        transaction: { last_error: string };
      };
      expect(masked(transaction.last_error)).toMatchInlineSnapshot(
        `"action of branch 02: POST /hang did not answer within 1000 ms; it is parked until an operator retries it"`,
      );
      expect(callsOf(gid)[0]?.headers.join()).not.toMatch(/assent-(park|step)/);
      expect(await node.v1('POST /v1/transactions/{gid}/force-stop', { gid })).toMatchObject({
        statusAfter: 'failed',
        notUndone: { count: 2 },
      });
    },
  );
});
