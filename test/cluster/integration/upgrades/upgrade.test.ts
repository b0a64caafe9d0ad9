// The recorded data directories of all released versions open, say what they said then, and go on
// (test/support/fixtures/record.ts makes them).

import { describe, expect, it, onTestFinished } from 'vitest';
import { createClient, stripe } from '../../../../src/client/index.ts';
import {
  amendedWorkflow,
  committedWorkflow,
  continuedWorkflows,
  pivotWorkflows,
  recordedWorkflow,
  stalledWorkflows,
  timedWorkflows,
} from '../../../support/fixtures/recorded-workflow.ts';
import { SECRET, signedByStripe } from '../../../support/late-payments/webhooks.ts';
import { v1At } from '../../../support/v1.ts';
import type { BranchView, Client, QueryView, TransactionView } from '../lib/client.ts';
import {
  finalize,
  openRecorded,
  openUnfinalized,
  VERSIONS,
  versionsFrom,
} from '../lib/recorded-data.ts';

function rows(branches: readonly BranchView[]): readonly unknown[] {
  return branches.map(({ branch_id, op, status, url, bin_data }) => {
    return { branch_id, op, status, url, bin_data };
  });
}

async function expectRecorded(
  client: Client,
  answers: ReadonlyMap<string, QueryView>,
): Promise<void> {
  for (const [gid, { transaction, branches }] of answers) {
    const now = await client.query(gid);
    if (transaction?.status === 'submitted') {
      // Its next attempt may have been due since.
      expect(now.transaction?.status, gid).toBe('submitted');
      expect(rows(now.branches), gid).toEqual(rows(branches));
    } else {
      // Later versions tell more, and nothing else.
      expect(now, gid).toMatchObject({ transaction, branches });
    }
  }
}

it('there are recorded versions', () => {
  expect(VERSIONS).not.toEqual([]);
});

it.each(['1.0.0-rc.4', '1.0.0-rc.5'])(
  'LT4: the data of %s changes in nothing until it is finalized',
  async (version) => {
    const { node, client, answers } = await openUnfinalized(version);
    const v1 = v1At(node.node(1).url);
    const saga = { gid: 'new', trans_type: 'saga', steps: [{ action: '' }], payloads: [''] };
    const rejected = await client.post('submit', saga);
    expect([rejected.status, rejected.text]).toEqual([
      503,
      expect.stringContaining('assent upgrade finalize'),
    ]);
    expect(rejected.text).not.toContain('FAILURE');
    await expect(v1('POST /v1/erasures', { gids: ['told-1'] })).rejects.toThrow(
      'assent upgrade finalize',
    );
    expect(await v1('GET /v1/overview')).toMatchObject({ cluster: { health: 'unavailable' } });
    // The retries of these transactions are due, and would add attempts.
    for (const [gid, { transaction, branches }] of answers) {
      // What a transaction waits for follows from the time.
      const stored: { waiting_for?: string } = { ...transaction };
      delete stored.waiting_for;
      const shown = branches.map((branch) => {
        const row: BranchView & { next_attempt_time?: string } = { ...branch };
        // 1.0.0-rc.5 showed a distant time for a parked call, which has no next attempt.
        if (gid === 'defaults-parked') delete row.next_attempt_time;
        return row;
      });
      expect(await client.query(gid), gid).toMatchObject({ transaction: stored, branches: shown });
    }

    await finalize({ node });
    expect((await client.post('submit', saga)).status).toBe(200);
    await client.ended('new', 'succeed');
  },
);

it('a start beside a transaction that 1.0.0-rc.5 has stored at its position is rejected', async () => {
  const { client } = await openRecorded('1.0.0-rc.5');
  const submit = (gid: string, options: object) =>
    client.post('submit', {
      gid,
      trans_type: 'saga',
      steps: [{ action: '' }],
      payloads: [''],
      branch_headers: { 'Assent-Options': JSON.stringify(options) },
    });
  expect((await submit('own', { positional_gid: 'free' })).status).toBe(200);
  expect((await submit('twin', { positional_gid: 'succeed-1-0' })).status).toBe(422);
});

it.each(versionsFrom('0.27.0'))(
  'the waiters of version %s run when their kept key is released',
  async (version) => {
    const { node, client } = await openRecorded(version);
    const release = { key: 'account:42', holder: 'holder' };
    const v1 = v1At(node.node(1).url);
    expect((await v1('POST /v1/concurrency-keys/{key}/release', release)).next).toBe('waiter-1');
    await client.ended('waiter-2', 'succeed');
  },
);

it.each(versionsFrom('1.0.0-rc.5'))(
  'the prepared start of version %s happens, and its refused one stays parked',
  async (version) => {
    const { client } = await openRecorded(version);
    await client.post('submit', { gid: 'on-commit.attempt', trans_type: 'msg' });
    expect((await client.ended('on-commit', 'succeed'))['labels']).toEqual({ order: 'on-commit' });
    expect((await client.transaction('on-commit-taken.attempt'))['start_refused']).toBe(true);
  },
);

it.each(versionsFrom('1.0.0-rc.5'))(
  'the call that the defaults of version %s have parked stays parked',
  async (version) => {
    const { node } = await openRecorded(version);
    const v1 = v1At(node.node(1).url);
    const gid = 'defaults-parked';
    const { obstacle } = await v1('GET /v1/transactions/{gid}/explanation', { gid });
    expect(obstacle).toMatchObject({ errorKind: 'no_receipt', nextTryMs: null });
  },
);

it('the steps whose compensations 1.0.0-rc.4 has marked as skipped are still not undone', async () => {
  const { client, answers } = await openRecorded('1.0.0-rc.4-skipped-work');
  await expectRecorded(client, answers);
  for (const [gid, step] of Object.entries({ saga: '01', workflow: 'debit' })) {
    expect(await client.transaction(gid)).toMatchObject({
      status: 'failed',
      outcome: 'unknown',
      effects: [{ gid, step, state: 'done' }],
    });
  }
});

it.each(versionsFrom('1.0.0-rc.5'))('the queue of version %s has its work', async (version) => {
  const { node } = await openRecorded(version);
  const waiting = async (): Promise<readonly string[]> => {
    const { queues } = await v1At(node.node(1).url)('GET /v1/queues', { name: 'shop' });
    return queues.flatMap(({ work }) => work.map(({ kind, name }) => `${kind} ${name}`)).sort();
  };
  await expect.poll(waiting, { timeout: 30_000 }).toEqual(['checkBack db', 'workflow order']);
});

it.each(versionsFrom('1.0.0-rc.6'))(
  'version %s follows its pending debit, keeps its pause, and knows its successor',
  async (version) => {
    const { node, client } = await openRecorded(version);
    const { url } = node.node(1);
    const v1 = v1At(url);
    const debit = { id: 'pi_recorded', object: 'payment_intent', status: 'succeeded' };
    const webhook = signedByStripe('payment_intent.succeeded', debit);
    await createClient({ endpoints: [url] }).forwardWebhook(stripe, webhook, { secret: SECRET });
    await client.ended('pending-debit', 'succeed');

    const paused = async () =>
      JSON.stringify(await v1('GET /v1/transactions/{gid}', { gid: 'paused' }));
    expect(await paused()).not.toContain('ECONNREFUSED');
    expect((await v1('POST /v1/pauses/resume', { label: 'seller=paused' })).count).toBe(1);
    // Nobody listens at its recorded URL.
    await expect.poll(paused, { timeout: 30_000 }).toContain('ECONNREFUSED');

    const again = await v1('POST /v1/transactions/{gid}/restart', {
      gid: 'restarted',
      reason: 'again',
    });
    expect(again.summary).toContain('restarted~restart-1');
    expect((await client.query('restarted~restart-2')).transaction).toBeNull();
  },
);

it.each(versionsFrom('0.28.0'))(
  'version %s keeps its schedule, its progress and its erasure',
  async (version) => {
    const { node, client } = await openRecorded(version);
    const { url } = node.node(1);
    const gid = await createClient({ endpoints: [url] })
      .schedule('nightly')
      .trigger();
    await client.ended(gid, 'succeed');
    const workflow = await fetch(`${url}/api/dtmsvr/queryWorkflow?gid=progress`);
    expect(await workflow.json()).toMatchObject({
      progress: { data: '{"stage":"paying"}', version: 1 },
    });
    expect(await client.query('erased')).toMatchObject({
      transaction: { status: 'succeed', erased: true },
      branches: [],
    });
  },
);

it.each(versionsFrom('1.0.0-rc.2'))('version %s remembers its triggers', async (version) => {
  const { node } = await openRecorded(version);
  const schedule = createClient({ endpoints: [node.node(1).url] }).schedule('bonus');
  const { events } = (await schedule.describe())!;
  const first = events.findLast(({ outcome }) => outcome === 'started')!;
  const gid = await schedule.trigger({ id: 'bonus-1' });
  // The recorded ids expire too, unless the cluster takes the time since then for a jump of the clocks.
  if (Date.now() - first.scheduledMs < 89 * 86_400_000) expect(gid).toBe(first.gid);
  expect(await schedule.trigger({ id: 'bonus-1' })).toBe(gid);
  const transaction = { trans_type: 'msg', steps: [{ action: '' }], payloads: [''] };
  const known = await schedule.trigger({ id: 'bonus-10' });
  await v1At(node.node(1).url)('POST /v1/schedules/{id}', {
    id: 'bonus',
    everyMs: 3_600_000,
    transaction,
  });
  // A declaration ends the gids with a time, but a known trigger keeps its gid.
  expect(await schedule.trigger({ id: 'bonus-10' })).toBe(known);
  expect(await schedule.trigger({ id: 'bonus-11' })).toMatch(/^bonus@trigger-[\da-f]{24}$/);
});

it.each(versionsFrom('0.14.0'))(
  'the typed workflow of version %s is replayed to its end',
  async (version) => {
    const { node } = await openRecorded(version);
    const { worker, workflow } = workerAt(node.node(1).url);
    const handle = worker.handle(workflow, 'durable');
    await handle.signal('approval', 'last');
    expect(await handle.result()).toEqual([7, true, 'first', 'last']);
  },
);

it.each(versionsFrom('0.15.0'))(
  'the workflow of version %s whose compensation was added later is replayed to its end',
  async (version) => {
    const { node } = await openRecorded(version);
    const workflow = amendedWorkflow('http://127.0.0.1:9', true);
    const options = {
      callback: 'http://127.0.0.1:9/',
      workflows: [workflow],
      verifyCallback: false,
    };
    const worker = createClient({ endpoints: [node.node(1).url] }).worker(options);
    const handle = worker.handle(workflow, 'amended');
    await handle.signal('approval', 'last');
    expect(await handle.result()).toBe('last');
  },
);

it.each(versionsFrom('0.17.0'))(
  'the open step of version %s has the idempotency key that its provider has seen',
  async (version) => {
    const { node } = await openRecorded(version);
    const v1 = v1At(node.node(1).url);
    const { labels } = await v1('GET /v1/transactions/{gid}', { gid: 'keyed-saga' });
    const { summary } = await v1('POST /v1/transactions/{gid}/resolve-branch', {
      gid: 'keyed',
      branchId: 'fee',
      op: 'action',
      outcome: 'refused',
      reason: 'declined',
    });
    expect(summary).toContain(`with the key ${labels['key']}, counts as refused`);
  },
);

it.each(versionsFrom('0.17.0'))(
  'the committed steps of version %s are replayed, and stand after a rollback',
  async (version) => {
    const { node } = await openRecorded(version);
    const callback = 'http://127.0.0.1:9/';
    const workflow = committedWorkflow('http://127.0.0.1:9', false);
    const client = createClient({ endpoints: [node.node(1).url] });
    const worker = client.worker({ callback, workflows: [workflow], verifyCallback: false });
    const handle = worker.handle(workflow, 'committed');
    await handle.signal('approval', 'declined');
    await expect(handle.result()).rejects.toMatchObject({
      reason: 'declined',
      committed: ['plain', 'keyed'],
    });
  },
);

it.each(versionsFrom('0.18.0'))(
  'the second run of version %s is replayed, knows its signals, and ends with its children',
  async (version) => {
    const { node } = await openRecorded(version);
    const { parent, workflows } = continuedWorkflows('http://127.0.0.1:9');
    const client = createClient({ endpoints: [node.node(1).url] });
    const options = { callback: 'http://127.0.0.1:9/', workflows, verifyCallback: false };
    const handle = client.worker(options).handle(parent, 'continued');
    for (const id of ['first', 'second', 'last']) await handle.signal('note', id, { id });
    expect(await handle.result()).toEqual(['first', 'second', true, [2, [4, 6]], 'last']);
    for (const gid of ['continued~1', 'continued~2.one', 'continued~2.all:0~item-1'])
      expect(await client.query(gid)).toMatchObject({ status: 'succeed' });
  },
);

it.each(versionsFrom('1.0.0-rc.4'))(
  'version %s lists its timeouts after a pivot and its lost runs, until they are settled',
  async (version) => {
    const { url } = (await openRecorded(version)).node.node(1);
    const v1 = v1At(url);
    const kinds = async () => {
      const { problems } = await v1('GET /v1/problems', {});
      // The cancellation of `pivot` waits for its child's payout, which another test settles.
      return problems.filter(({ subject }) => subject !== 'pivot').map(({ kind }) => kind);
    };
    const listed = ['workflow_overdue', 'workflow_interrupted', 'schedule_dropped'];
    await expect.poll(kinds).toEqual(expect.arrayContaining(listed));
    const workflows = timedWorkflows('http://127.0.0.1:9');
    const options = { callback: 'http://127.0.0.1:9', workflows, verifyCallback: false };
    const worker = createClient({ endpoints: [url] }).worker(options);
    onTestFinished(() => worker.close());
    const overdue = worker.handle(workflows[0]!, 'timed-tryCancel');
    await overdue.signal('receipt', 'booked');
    expect(await overdue.result()).toBe('booked');
    await v1('POST /v1/transactions/{gid}/acknowledge', { gid: 'timed-cancel', reason: 'booked' });
    await v1('POST /v1/schedules/{id}/acknowledge', { id: 'dropped' });
    await expect
      .poll(async () => (await kinds()).filter((one) => listed.includes(one)))
      .toEqual([]);
  },
);

/** Their workflows were recorded as all or nothing, so an ending waits for their workers. */
const ALL_OR_NOTHING = versionsFrom('1.0.0-rc.6');

it.each(ALL_OR_NOTHING)(
  'the cancellation of version %s awaits its pivot, after which the workflow runs to its end',
  async (version) => {
    const { node, client: admin } = await openRecorded(version);
    const { url } = node.node(1);
    const { parent, workflows } = pivotWorkflows('http://127.0.0.1:9');
    const callback = String((await admin.query('pivot')).transaction?.['query_prepared']);
    const options = { callback, workflows, verifyCallback: false };
    const worker = createClient({ endpoints: [url] }).worker(options);
    const handle = worker.handle(parent, 'pivot');
    expect(await handle.status()).toMatchObject({ cancellation: 'pending' });
    await v1At(url)('POST /v1/transactions/{gid}/resolve-branch', {
      gid: 'pivot~send',
      branchId: 'payout',
      op: 'action',
      outcome: 'succeeded',
      response: '{}',
      reason: 'the bank has paid',
    });
    // Nobody listens at the recorded callback URL, so the test makes the callbacks.
    const statusAfterCallbacks = async () => {
      for (const [gid, op] of Object.entries({ 'pivot~send': 'pivot-child', pivot: 'pivot' }))
        await worker.serveCallback({ gid, op, branch_id: '00', trans_type: 'workflow' });
      return await handle.status();
    };
    await expect.poll(statusAfterCallbacks, { timeout: 30_000 }).toMatchObject({
      status: 'succeed',
      untakenSignals: [{ name: 'note', count: 1 }],
    });
  },
);

it.each(versionsFrom('0.22.0').filter((version) => !ALL_OR_NOTHING.includes(version)))(
  'the cancellation of version %s awaits its pivot, whose success keeps the debit',
  async (version) => {
    const { node } = await openRecorded(version);
    const client = createClient({ endpoints: [node.node(1).url] });
    const handle = client.workflow(pivotWorkflows('http://127.0.0.1:9').parent, 'pivot');
    expect(await handle.cancel('again')).toEqual({ state: 'pending' });
    await v1At(node.node(1).url)('POST /v1/transactions/{gid}/resolve-branch', {
      gid: 'pivot~send',
      branchId: 'payout',
      op: 'action',
      outcome: 'succeeded',
      response: '{}',
      reason: 'the bank has paid',
    });
    // Its end needs a replay, but nobody listens at its recorded callback URL.
    await expect
      .poll(() => handle.status(), { timeout: 30_000 })
      .toMatchObject({
        cancellation: 'too_late',
        committed: ['debit', 'send'],
        effects: [
          { gid: 'pivot', step: 'debit', state: 'done' },
          { gid: 'pivot~send', step: 'payout', state: 'done' },
        ],
      });
    expect((await handle.status()).untakenSignals).toMatchObject([{ name: 'note', count: 1 }]);
  },
);

it.each(versionsFrom('0.23.0'))(
  'the stalled fan-out of version %s ends, and its unread signal stays reported',
  async (version) => {
    const { node, client: admin } = await openRecorded(version);
    const { parent, item, workflows } = stalledWorkflows();
    const client = createClient({ endpoints: [node.node(1).url] });
    const recorded = String((await admin.query('stalled')).transaction?.['query_prepared']);
    const worker = client.worker({ callback: recorded, workflows, verifyCallback: false });
    await worker.handle(item, 'stalled~2.all:0~item-0').signal('go', null);
    const handle = worker.handle(parent, 'stalled');
    // Nobody listens at the recorded callback URL, so the test makes the callbacks.
    const resume = (gid: string, op: string) =>
      worker.serveCallback({ gid, op, branch_id: '00', trans_type: 'workflow' });
    const statusAfterCallbacks = async () => {
      for (const at of [0, 1]) await resume(`stalled~2.all:${at}`, 'assent.fanOutIndependent');
      await resume('stalled', 'stalled');
      return await handle.status();
    };
    await expect
      .poll(statusAfterCallbacks, { timeout: 30_000 })
      .toMatchObject({ status: 'succeed', untakenSignals: [{ name: 'lost', count: 1 }] });
    expect(await handle.result()).toEqual([5, 'none', 131_060]);
  },
);

/** Nobody listens at its URLs, so a repeated step would never end. */
function workerAt(url: string) {
  const workflow = recordedWorkflow('http://127.0.0.1:9');
  const options = { callback: 'http://127.0.0.1:9/', workflows: [workflow], verifyCallback: false };
  return { workflow, worker: createClient({ endpoints: [url] }).worker(options) };
}

describe.each(VERSIONS)('the data directory of version %s', (version) => {
  it('opens, and every member, document, transaction and branch is as it was', async () => {
    const { node, client, answers, members, documents } = await openUnfinalized(version);
    for (const [path, said] of Object.entries(documents)) {
      const now: unknown = await (await fetch(`${node.node(1).url}/v1/${path}`)).json();
      // The possible repairs are those of the release that runs, and are not stored.
      const stored: { actions?: unknown } = { ...(said as object) };
      delete stored.actions;
      expect(now, path).toMatchObject(stored);
    }
    expect(await (await fetch(`${node.node(1).url}/v1/members`)).json()).toMatchObject(members);
    expect(answers.size).toBeGreaterThanOrEqual(50);
    const statuses = new Set([...answers.values()].map(({ transaction }) => transaction?.status));
    expect([...statuses].sort()).toEqual(['failed', 'prepared', 'submitted', 'succeed']);
    await expectRecorded(client, answers);
    await finalize({ node });
    await expectRecorded(client, answers);
  });

  if (!versionsFrom('0.0.0').includes(version)) return;
  it('is worked on where it was left', async () => {
    const { node, client, answers } = await openRecorded(version);
    const of = (status: string): readonly TransactionView[] =>
      [...answers.values()].flatMap(({ transaction }) =>
        transaction?.status === status ? [transaction] : [],
      );
    const touched = new Map(answers);

    for (const { gid, trans_type, steps, payloads } of of('prepared')) {
      const reply = await client.post('submit', { gid, trans_type, steps, payloads });
      expect([gid, reply.status]).toEqual([gid, 200]);
      await client.ended(gid, 'succeed');
      touched.delete(gid);
    }
    for (const { gid } of of('submitted')) {
      expect((await client.post('forceStop', { gid })).status).toBe(200);
      await client.ended(gid, 'failed');
      touched.delete(gid);
    }
    for (const { gid, trans_type, steps, payloads } of of('succeed')) {
      // A repeat of what was decided long ago (P6).
      const reply = await client.post('submit', { gid, trans_type, steps, payloads });
      expect([gid, reply.status]).toEqual([gid, 200]);
    }
    const fresh = { gid: 'fresh', trans_type: 'saga', steps: [{ action: '', compensate: '' }] };
    const reply = await client.post('submit', { ...fresh, payloads: ['{}'], wait_result: true });
    expect(reply.status).toBe(200);

    await node.stop(1);
    await node.startAll();
    await expectRecorded(client, touched);
    for (const { gid } of of('prepared')) {
      expect((await client.transaction(gid)).status).toBe('succeed');
    }
    for (const { gid } of of('submitted')) {
      expect((await client.transaction(gid)).status).toBe('failed');
    }
  });
});
