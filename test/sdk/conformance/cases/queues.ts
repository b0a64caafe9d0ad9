// Workers that poll a queue (docs/workflow-protocol.md, "Queues").

import { expect } from 'vitest';
import type { Definition } from '../language.ts';
import type { App, Settings } from '../lib/app.ts';
import { exchange, post, RESET, type Request } from '../lib/http.ts';
import { gate, json, NEVER } from '../lib/participants.ts';
import {
  type Case,
  type Cases,
  GO,
  type Interference,
  returns,
  type Stage,
  variable,
  workflow,
} from '../lib/stage.ts';
import { echo, LOSES_SUBMITS } from './on-commit.ts';

interface Poll {
  readonly worker: string;
  readonly seq: number;
  readonly room: number;
  readonly leaving?: boolean;
}

const isPoll = ({ target }: Request): boolean => target.endsWith('/pollQueue');

/** A worker of the case's queue, behind a proxy that records its polls and the gids that they return. */
async function worker(
  s: Stage,
  workflows: readonly Definition[],
  settings: Partial<Settings> = {},
  interfere: Interference = (_request, forward) => forward(),
) {
  const [polls, delivered]: [Poll[], string[]] = [[], []];
  const endpoint = await s.proxy((request, forward) => {
    if (!isPoll(request)) return interfere(request, forward);
    polls.push(JSON.parse(request.text) as Poll);
    return interfere(request, async () => {
      const response = await forward();
      const { work = [] } = JSON.parse(response.body) as { work?: { gid: string }[] };
      delivered.push(...work.map(({ gid }) => gid));
      return response;
    });
  });
  const app = await s.app(workflows, { queue: s.gid, endpoints: [endpoint], ...settings });
  await s.until(async () => polls[0]);
  return { app, polls, delivered };
}

/** From the client, because a worker's own start takes the lease without the queue. */
async function enqueue(s: Stage, app: App, gid = s.gid, name = 'main') {
  const handle = s.handle(app, gid, name);
  await app.do('start', { ...handle.address, input: 1, queue: s.gid });
  return handle;
}

/** The first response with work never arrives. */
function lostResponse(instead: () => Promise<typeof RESET>): Case {
  return async (s) => {
    let isLost = false;
    const main = workflow([s.call('ship')]);
    const { app, delivered } = await worker(s, [main], {}, async (request, forward) => {
      const response = await forward();
      if (isLost || !isPoll(request) || !response.body.includes('"gid"')) return response;
      isLost = true;
      return await instead();
    });
    await (await enqueue(s, app)).result();
    expect(delivered.length, 'the deliveries').toBeGreaterThan(1);
    expect(s.services.trace).toEqual(['ship']);
  };
}

/** An app whose submits are lost, so that only a check-back can deliver its messages. */
async function sender(s: Stage, workflows: readonly Definition[], settings: Partial<Settings>) {
  const prepared: string[] = [];
  const database = (await s.world.database()).url;
  const endpoint = await s.proxy((request, forward) => {
    if (/\/prepare(?:Start)?$/.test(request.target))
      prepared.push((JSON.parse(request.text) as { gid: string }).gid);
    return LOSES_SUBMITS(request, forward);
  });
  s.services.on('handler', echo);
  const all = { database, answersCheckBacks: true, endpoints: [endpoint], ...settings };
  return { app: await s.app(workflows, all), prepared, database };
}

/** Holds checkpoints until `open`, and notes the runs that have sent one by then. */
function heldRequests() {
  const [runs, opened] = [new Set<string>(), gate()];
  let isOpen = false;
  return {
    runs,
    async hold(text: string): Promise<void> {
      if (!isOpen) runs.add((JSON.parse(text) as { run: string }).run);
      await opened.held();
    },
    open(): void {
      isOpen = true;
      opened.open();
    },
  };
}

export const QUEUES: Cases = {
  async 'a start and a signal reach a worker that has no callback'(s) {
    const main = workflow([s.call('reserve'), GO, s.call('ship'), returns('go')]);
    const { app, delivered } = await worker(s, [main]);
    const handle = await enqueue(s, app);
    await handle.waiting();
    await handle.signal('go', 'approved');
    expect(await handle.result()).toBe('approved');
    expect(s.services.trace).toEqual(['reserve', 'ship']);
    expect(delivered.length, 'the deliveries').toBeGreaterThan(1);
  },

  'a poll whose response hangs is given up, and its work arrives again': lostResponse(NEVER),
  'the work of a poll whose connection is reset arrives again': lostResponse(async () => RESET),

  async 'a worker keeps polling after any error'(s) {
    const errors = [503, 401, 404, 500, 403].map((status) => json({ message: 'no' }, status));
    const { app } = await worker(s, [workflow([returns('input')])], {}, async (request, forward) =>
      isPoll(request) ? (errors.shift() ?? forward()) : forward(),
    );
    expect(await (await enqueue(s, app)).result()).toBe(1);
    expect(errors).toEqual([]);
  },

  async 'a worker passes over a node that hangs, and outlasts a restart of the cluster'(s) {
    await s.hurries();
    const hung = await s.proxy((request, forward) => (isPoll(request) ? NEVER() : forward()));
    const main = workflow([s.call('reserve'), GO, s.call('ship')]);
    const app = await s.app([main], { queue: s.gid, endpoints: [hung, s.node.origin] });
    const handle = await enqueue(s, app);
    await handle.waiting();
    await s.node.restart();
    await handle.signal();
    await handle.result();
    expect(s.services.trace).toEqual(['reserve', 'ship']);
  },

  async 'in a rolling deploy, a new workflow waits for a worker that knows it'(s) {
    const [main, added] = [workflow([]), workflow([returns('input')], { name: 'added' })];
    const old = await worker(s, [main]);
    const handle = await enqueue(s, await s.app([main, added]), `${s.gid}-added`, 'added');
    await (await enqueue(s, old.app)).result();
    expect(await handle.status()).toMatchObject({ status: 'running', error: '' });
    await worker(s, [main, added]);
    expect(await handle.smoothResult()).toBe(1);
    expect(new Set(old.delivered)).toEqual(new Set([s.gid]));
  },

  async 'a workflow that has taken a patch passes the old workers, and needs no backoff'(s) {
    // The backoff would outlast the case.
    const slow = { retryIntervalMs: 3_600_000 };
    const after = workflow([{ do: 'patched', id: 'fee' }, GO, s.call('ship')], slow);
    const first = await worker(s, [after]);
    const handle = await enqueue(s, first.app);
    await handle.waiting();
    await first.app.do('shutdown', {});
    const before = workflow([GO, s.call('ship')], slow);
    const old = [await worker(s, [before]), await worker(s, [before])];
    await handle.signal();
    for (const { delivered } of old) await s.until(async () => delivered[0]);
    await worker(s, [after]);
    await handle.result();
    expect(s.services.trace).toEqual(['ship']);
  },

  async 'a fan-out goes only to a worker that knows its items'(s) {
    const item = workflow([returns('input')], { name: 'item' });
    const main = workflow([
      { do: 'fanOut', name: 'all', workflow: 'item', items: [3, 4], concurrency: 1 },
      returns('all'),
    ]);
    const old = await worker(s, [workflow([], { name: 'other' })]);
    const { app } = await worker(s, [main, item]);
    expect(await (await enqueue(s, app)).smoothResult()).toEqual([3, 4]);
    expect(old.delivered).toEqual([]);
  },

  async 'a worker has at most 32 requests for a lease and 96 checkpoints in flight'(s) {
    const main = workflow([s.call('ship')]);
    const starter = await s.app([main]);
    const gids = Array.from({ length: 110 }, (_, at) => `${s.gid}-${at}`);
    await Promise.all(gids.map((gid) => enqueue(s, starter, gid)));
    const [leases, results] = [heldRequests(), heldRequests()];
    const { held, open } = gate();
    s.services.on('ship', held);
    const runsMax = gids.length;
    const { delivered } = await worker(s, [main], { runsMax }, async (request, forward) => {
      const { text, target } = request;
      if (target.endsWith('/checkpointWorkflow') && /"seq":\s*0\b/.test(text))
        await leases.hold(text);
      if (text.includes('"complete"')) await results.hold(text);
      return forward();
    });
    await s.until(async () => (leases.runs.size >= 32 && delivered.length > 32) || undefined);
    leases.open();
    await s.until(async () => s.services.to('ship')[gids.length - 1]);
    open();
    await s.until(async () => results.runs.size >= 96 || undefined);
    results.open();
    expect(new Set(await Promise.all(gids.map((gid) => s.end(gid))))).toEqual(new Set(['succeed']));
    expect([leases.runs.size, results.runs.size]).toEqual([32, 96]);
  },

  async 'a worker takes no more than it has room for, and the rest when it has room again'(s) {
    const { held, open } = gate();
    s.services.on('ship', held);
    const { app, polls } = await worker(s, [workflow([s.call('ship')])], { runsMax: 2 });
    const handles = await Promise.all([1, 2, 3, 4, 5].map((n) => enqueue(s, app, `${s.gid}-${n}`)));
    await s.services.called('ship', 2);
    const before = polls.length;
    // A full worker says that it is alive.
    await s.until(async () => polls.slice(before).find(({ room }) => room === 0));
    expect(s.services.to('ship'), 'the runs').toHaveLength(2);
    expect(Math.max(...polls.map(({ room }) => room)), 'the room').toBe(2);
    open();
    for (const handle of handles) await handle.smoothResult();
    expect(s.services.to('ship')).toHaveLength(5);
  },

  async 'a worker leaves its queue at a shutdown, and another resumes its workflows'(s) {
    const main = workflow([GO, returns('go')]);
    const first = await worker(s, [main]);
    const handle = await s.start(first.app);
    await handle.waiting();
    await first.app.do('shutdown', {});
    const before = [...first.delivered];
    const { worker: id } = first.polls[0]!;
    const own = first.polls.filter((poll) => poll.worker === id).sort((a, b) => a.seq - b.seq);
    expect(own.at(-1), 'the last poll').toMatchObject({ leaving: true, room: 0 });
    await handle.signal();
    await worker(s, [main]);
    expect(await handle.result()).toBe('now');
    expect(first.delivered).toEqual(before);
  },

  // run.ts RU6
  async 'a pivot that is recorded as its worker shuts down still runs'(s) {
    const [recorded, leaving] = [gate(), gate()];
    const main = workflow([s.bareCall('pay', { pivot: true })]);
    const first = await worker(s, [main], {}, async ({ text }, forward) => {
      if (/"leaving":\s*true/.test(text)) leaving.open();
      const response = await forward();
      if (!text.includes('pivot_step')) return response;
      recorded.open();
      await leaving.held();
      return response;
    });
    const handle = await enqueue(s, first.app);
    await recorded.held();
    await first.app.do('shutdown', {});
    await worker(s, [main]);
    await handle.smoothResult();
    expect(s.services.trace).toEqual(['pay']);
  },

  async 'a worker with both finishes the workflows of its callback, and starts new ones on its queue'(
    s,
  ) {
    const app = await s.app([workflow([GO, returns('go')])]);
    const old = await s.start(app);
    await old.waiting();
    app.settings = { ...app.settings, queue: s.gid, keepsCallback: true };
    await app.deploy();
    const fresh = await s.start(app, 1, `${s.gid}-new`);
    await fresh.waiting();
    await old.signal();
    expect(await old.result()).toBe('now');
    app.isUnreachable = true;
    await fresh.signal();
    expect(await fresh.smoothResult()).toBe('now');
  },

  async "a child runs on its parent's queue, or on the one that it names"(s) {
    const [near, far] = ['near', 'far'].map((name) => workflow([returns('input')], { name }));
    const queue = `${s.gid}-far`;
    const main = workflow([
      { do: 'child', name: 'one', workflow: 'near', input: 1 },
      { do: 'child', name: 'two', workflow: 'far', input: 2, queue },
      { do: 'fanOut', name: 'all', workflow: 'near', items: [3, 4], concurrency: 2 },
      returns('one', 'two', 'all'),
    ]);
    const { app } = await worker(s, [main, near!]);
    const other = await worker(s, [far!], { queue });
    expect(await (await s.start(app)).smoothResult()).toEqual([1, 2, [3, 4]]);
    expect(new Set(other.delivered)).toEqual(new Set([`${s.gid}~two`]));
  },

  async 'schedules and signal-with-start name a queue, from a worker and from a client'(s) {
    const [main, waiter] = [
      workflow([returns('input')]),
      workflow([GO, returns('go')], { name: 'waiter' }),
    ];
    const { app } = await worker(s, [main, waiter]);
    const client = await s.app([main, waiter]);
    client.isUnreachable = true;
    for (const [from, to] of [
      [app, {}],
      [client, { queue: s.gid }],
    ] as const) {
      const id = `${s.gid}-${from === app ? 'worker' : 'client'}`;
      const times = { everyMs: 3_600_000, overlap: 'skip', paused: true } as const;
      await from.do('schedule', { id, workflow: 'main', input: 7, ...times, ...to });
      const gid = String(await from.do('operateSchedule', { id, action: 'trigger' }));
      expect(await s.end(gid)).toBe('succeed');
      const signalled = s.handle(app, `${id}-signalled`, 'waiter');
      const signal = { input: 1, signal: 'go', data: 'now' };
      await from.do('signalWithStart', { ...signalled.address, ...signal, ...to });
      expect(await signalled.smoothResult()).toBe('now');
    }
  },

  async 'a workflow starts on commit without an inbound route, although its submit is lost'(s) {
    await s.hurries();
    const main = workflow([s.call('ship', { payload: variable('input') }), returns('input')]);
    const { app } = await sender(s, [main], { queue: s.gid });
    app.isUnreachable = true;
    const start = { gid: s.gid, workflow: 'main', argument: { row: 1 }, run: true };
    expect(await app.do('workflowOnCommit', start)).toEqual({ row: 1 });
    expect(s.services.payloads('ship')).toEqual([{ row: 1 }]);
  },

  async 'a check-back waits for a worker with its barrier, and no other barrier answers it'(s) {
    await s.hurries();
    const { app, prepared, database } = await sender(s, [], {});
    const stranger = { database: (await s.world.database('mysql')).url, answersCheckBacks: true };
    const wrong = await worker(s, [], stranger);
    const given = { queue: s.gid, argument: { row: 1 } };
    await app.do('sendOnCommit', { ...given, id: s.gid, action: s.services.url('mail') });
    const { action, compensate } = s.sagaStep('ship');
    await app.do('sagaOnCommit', {
      ...given,
      gid: `${s.gid}-saga`,
      steps: [{ action, compensate }],
    });
    // This one is prepared last, so the others are due when its check-back has been answered.
    const other = await sender(s, [], stranger);
    await other.app.do('sendOnCommit', { ...given, id: `${s.gid}-other`, action });
    expect(await s.end(other.prepared[0])).toBe('succeed');
    for (const gid of prepared)
      expect(await s.node.query(gid)).toMatchObject({ status: 'prepared' });
    await worker(s, [], { database, answersCheckBacks: true });
    expect(await Promise.all(prepared.map((gid) => s.end(gid)))).toEqual(['succeed', 'succeed']);
    expect(await s.end(`${s.gid}-saga`)).toBe('succeed');
    expect(new Set(wrong.delivered)).toEqual(new Set(other.prepared));
  },

  async 'a full worker answers the check-back of a sender that has died before its commit'(s) {
    await s.hurries();
    const database = await s.world.database();
    const settings = { database: database.url, answersCheckBacks: true };
    const { held, open } = gate();
    s.defer(open);
    s.services.on('busy', held);
    const full = await worker(s, [workflow([s.call('busy')])], { ...settings, runsMax: 1 });
    await enqueue(s, full.app, `${s.gid}-busy`);
    await s.services.called('busy');
    const doomed = await s.process();
    let gid: string | undefined;
    const endpoint = await s.proxy(async ({ text }, forward) => {
      await forward();
      await doomed.kill();
      gid ??= (JSON.parse(text) as { gid: string }).gid;
      return RESET;
    });
    const app = await s.app([], { ...settings, endpoints: [endpoint] }, doomed);
    const message = { id: s.gid, action: s.services.url('mail'), queue: s.gid, argument: 1 };
    await app.try('sendOnCommit', message).catch(() => undefined);
    expect(await s.end(await s.until(async () => gid))).toBe('failed');
    expect([await database.effects(s.gid), s.services.to('mail')]).toEqual([[], []]);
  },

  async 'a check-back for the name of a barrier waits until an operator gives it a database id'(s) {
    await s.hurries();
    const [right, other] = [await s.world.database(), await s.world.database('mysql')];
    const [committed, abandoned] = [`${s.gid}-committed`, `${s.gid}-abandoned`];
    const action = s.services.url('mail');
    for (const gid of [committed, abandoned]) {
      await post(s.node.origin, '/api/dtmsvr/prepare', {
        gid,
        trans_type: 'msg',
        steps: [{ action }],
        payloads: [JSON.stringify(gid)],
        query_prepared: `queue:${s.gid}?barrier=shop-db`,
      });
    }
    await right.commitMessage(committed);
    const wrong = await worker(s, [], { database: other.url, answersCheckBacks: true });
    await worker(s, [], { database: right.url, answersCheckBacks: true });
    await s.until(async () => {
      const { body } = await exchange(s.node.origin, { method: 'GET', target: '/v1/problems' });
      const { problems } = JSON.parse(body) as { problems: { kind: string; subject?: string }[] };
      return problems.find(({ kind, subject }) => kind === 'no_worker' && subject === s.gid);
    });
    const url = `queue:${s.gid}?barrier=db:${await right.id()}`;
    for (const gid of [committed, abandoned]) {
      expect(await s.node.query(gid)).toMatchObject({ status: 'prepared' });
      const edit = { branchId: '00', op: 'msg', url, reason: 'conformance' };
      const { status } = await post(s.node.origin, `/v1/transactions/${gid}/edit-branch`, edit);
      expect(status).toBe(200);
    }
    expect([await s.end(committed), await s.end(abandoned)]).toEqual(['succeed', 'failed']);
    expect([s.services.payloads('mail'), wrong.delivered]).toEqual([[committed], []]);
  },
};
