// Outboxes and their delivery, on the real machine and a clock that the test moves.

import { describe, expect, it } from 'vitest';
import {
  type AdminCommand,
  decodeAdminResult,
  repairTransaction,
} from '../../../../src/engine/admin/index.ts';
import { CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import { Machine } from '../../../../src/engine/machine/index.ts';
import { LeaderTasks } from '../../../../src/engine/replica/leader-tasks.ts';
import {
  addWebhook,
  editWebhook,
  pauseWebhook,
  recordDeliveries,
  recordGoneReceiver,
  removeWebhook,
  resumeWebhook,
  settleDeadLetters,
  webhookView,
} from '../../../../src/features/webhooks/commands.ts';
import { WEBHOOKS_MACHINE, webhooksEngine } from '../../../../src/features/webhooks/engine.ts';
import {
  DEAD_QUEUE,
  Outbox,
  type StatusEvent,
  WEBHOOKS,
  type Webhook,
} from '../../../../src/features/webhooks/outbox.ts';
import { WEBHOOK_PROBLEMS } from '../../../../src/features/webhooks/problems.ts';
import type { Rejection } from '../../../../src/server/egress/signed-poster.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { SILENT } from '../../../support/raft-memory.ts';
import {
  bareInput,
  DEFAULTS,
  Replica,
  START_MS,
  sagaInput,
} from '../../engine/machine/fixtures.ts';
import { WEBHOOK } from './webhook.ts';

const NAMED = { id: WEBHOOK.id, name: WEBHOOK.name };

class Leader extends Replica {
  readonly clock = new ManualClock();
  readonly sent: (StatusEvent & { readonly atMs: number })[] = [];
  respond: (event: StatusEvent, hook: Webhook) => 'takes' | 'fails' | 'hangs' | Rejection = () =>
    'takes';
  readonly warnings: object[] = [];
  isQuarantined = false;
  readonly #watchers = new Set<() => void>();
  readonly #feature = webhooksEngine(() => ({
    close: () => undefined,
    send: (hook, event, done) => {
      this.sent.push({ ...event, atMs: this.clock.monotonicMs() });
      const answer = this.respond(event, hook);
      if (typeof answer === 'object')
        this.clock.after(1, () => done(`status ${answer.status}`, answer));
      else if (answer !== 'hangs')
        this.clock.after(1, () => done(answer === 'fails' ? 'status 500' : undefined));
    },
  }));
  readonly tasks = new LeaderTasks(this.#feature.leaderTasks!, {
    clock: this.clock,
    nowMs: () => START_MS + this.clock.monotonicMs(),
    reader: () => expect.fail('it reads no ranges'),
    loggerOf: () => ({ ...SILENT, warn: (fields) => void this.warnings.push(fields) }),
    fatal: (error) => expect.fail(error.stack),
    isQuarantined: () => this.isQuarantined,
    admin: {
      state: this.state,
      isAvailable: true,
      watch: (_catalog, listener) => {
        const watcher = () => listener(this.state);
        this.#watchers.add(watcher);
        watcher();
        return () => void this.#watchers.delete(watcher);
      },
      propose: async (command, input) => ({
        kind: 'done',
        index: 0,
        result: this.propose(command, input) as never,
      }),
    },
  });

  constructor(hook: Partial<Webhook> = {}) {
    super({ features: [WEBHOOKS_MACHINE] });
    this.propose(addWebhook, { ...WEBHOOK, ...hook });
    this.tasks.lead(1);
  }

  propose<Input>(command: AdminCommand<Input>, input: Input): unknown {
    this.nowMs = START_MS + this.clock.monotonicMs();
    const result = this.operate({
      kind: 'directive',
      name: command.name,
      input: JSON.stringify(input),
      actor: CLUSTER_ACTOR,
      reason: '',
    });
    if (result.kind !== 'success') throw new Error(result.message);
    for (const watcher of this.#watchers) watcher();
    this.tasks.applied();
    return decodeAdminResult(result)[1];
  }

  sagas(prefix: string, count: number): void {
    for (let at = 0; at < count; at += 1) this.submit(sagaInput(`${prefix}${at}`, 1));
    this.tasks.applied();
  }

  async after(durationMs: number) {
    await this.clock.advance(durationMs);
    return webhookView(this.state, WEBHOOKS.get(this.state, WEBHOOK.name) ?? WEBHOOK);
  }
}

describe('an outbox', () => {
  it.each<[Partial<Webhook>, string]>([
    [{}, 'a0 null submitted false,b0 null submitted false,a0 submitted failed true'],
    [{ statuses: ['failed'], types: ['saga'] }, 'a0 submitted failed true'],
    [{ gidPrefix: 'b' }, 'b0 null submitted false'],
    [{ types: ['tcc'] }, ''],
  ])('OB1: gets each change once that matches %j', async (filter, expected) => {
    const leader = new Leader(filter);
    for (const prefix of ['a', 'b', 'a']) leader.sagas(prefix, 1);
    leader.operate({ kind: 'resetNextCronTime', gids: ['a0'], mustExist: true });
    leader.operate({ kind: 'forceStop', gid: 'a0', by: 'ann', reason: '' });
    await leader.after(100);
    expect(
      leader.sent
        .map((one) => `${one.gid} ${String(one.previousStatus)} ${one.status} ${one.forced}`)
        .join(),
    ).toBe(expected);
  });

  it('says of a failure whether steps may remain', async () => {
    const leader = new Leader();
    leader.sagas('a', 1);
    leader.operate({ kind: 'forceStop', gid: 'a0', by: 'ann', reason: '' });
    await leader.after(100);
    expect(leader.sent.map(({ outcome }) => outcome)).toEqual([undefined, 'unknown']);
  });

  it('OB2: never reuses a number, so a repeated report deletes no later event', async () => {
    const leader = new Leader();
    leader.sagas('a', 1);
    expect(await leader.after(100)).toMatchObject({ waiting: 0, delivered: 1 });
    leader.respond = () => 'hangs';
    leader.sagas('b', 1);
    const results = [[1, 1]] as const;
    leader.propose(recordDeliveries, { ...NAMED, results, firsts: [], isFailing: false });
    expect(await leader.after(100)).toMatchObject({ waiting: 1, delivered: 1 });
  });

  it('is known to a node that leads again after another has added its hook', () => {
    const leader = new Leader();
    leader.sagas('a', 1);
    const [former, other] = [leader.machine, { ...WEBHOOK, id: 'other', name: 'other' }];
    former.forget();
    leader.machine = new Machine({ features: [WEBHOOKS_MACHINE] });
    leader.propose(addWebhook, other);
    leader.machine = former;
    leader.sagas('b', 1);
    expect(webhookView(leader.state, other).waiting).toBe(1);
  });

  it('OB3: counts what it has no room for, and refuses no transaction', async () => {
    const leader = new Leader({ eventsMax: 2, attemptsMax: 1 });
    leader.respond = () => 'fails';
    leader.sagas('a', 3);
    expect(leader.get('a2').state.status).toBe('submitted');
    expect(await leader.after(100)).toMatchObject({ waiting: 0, deadLetters: 2, dropped: 1 });
    leader.sagas('b', 2);
    expect(() => leader.propose(settleDeadLetters, { ...NAMED, action: 'redeliver' })).toThrow(
      'room for only 0',
    );
    expect(await leader.after(100)).toMatchObject({ waiting: 0, deadLetters: 2, dropped: 3 });
  });

  it('begins its dead letters behind those that were settled by their numbers', async () => {
    const leader = new Leader({ attemptsMax: 1 });
    leader.respond = () => 'fails';
    leader.sagas('a', 6);
    await leader.after(100);
    const firsts = [[2], [1, 4], [3]].map((numbers) => {
      leader.propose(settleDeadLetters, { ...NAMED, action: 'discard', numbers });
      return new Outbox(leader.state, WEBHOOK.id).bounds(DEAD_QUEUE).first;
    });
    expect(firsts).toEqual([1, 3, 5]);
  });

  it('gives up its dead letters in pieces, and leaves no key when its hook is removed', async () => {
    const leader = new Leader({ attemptsMax: 1 });
    leader.sagas('a', 1_003);
    const results = Array.from({ length: 1_003 }, (_, at) => [1, at + 1, 'no'] as const);
    leader.propose(recordDeliveries, { ...NAMED, results, firsts: [], isFailing: false });
    const choice = { ...NAMED, action: 'redeliver', through: 1_002 } as const;
    expect(leader.propose(settleDeadLetters, { ...choice, numbers: [5, 5] })).toMatchObject({
      count: 1,
    });
    expect(leader.propose(settleDeadLetters, choice)).toMatchObject({ count: 999, more: true });
    expect(leader.propose(settleDeadLetters, choice)).toMatchObject({
      count: 2,
      left: 1,
      more: false,
    });
    leader.propose(removeWebhook, NAMED);
    leader.sagas('b', 1);
    await leader.after(1_000);
    expect(leader.state.keys({ gte: '\x10', lt: '\x11' })).toEqual([]);
    expect(leader.sent).toEqual([]);
  });
});

describe('the delivery', () => {
  it('repeats a poisoned event ever more slowly, also under a new leader, while the others pass it', async () => {
    const leader = new Leader({ inflightMax: 1 });
    leader.respond = ({ gid }) => (gid === 'a0' ? 'fails' : 'takes');
    leader.sagas('a', 20);
    expect(await leader.after(200)).toMatchObject({
      delivered: 19,
      waiting: 1,
      oldestMs: START_MS,
    });
    leader.tasks.stopLeading();
    leader.tasks.lead(2);
    expect(await leader.after(60_000)).toMatchObject({ waiting: 0, deadLetters: 1 });
    expect(
      leader.sent.filter(({ gid }) => gid === 'a0').map(({ atMs }) => Math.round(atMs / 1_000)),
    ).toEqual([0, 1, 6]);
  });

  it('WD2: only probes a dead receiver, and sends everything when it is back', async () => {
    const leader = new Leader();
    leader.respond = () => 'fails';
    leader.sagas('a', 100);
    expect(await leader.after(120_000)).toMatchObject({ failing: true, waiting: 100 });
    expect(leader.sent.length).toBeLessThan(32);
    leader.respond = () => 'takes';
    expect(await leader.after(12_000)).toMatchObject({
      failing: false,
      waiting: 0,
      delivered: 100,
    });
  });

  it('WD1: leaves an event without a committed result to the next leader', async () => {
    const leader = new Leader();
    leader.sagas('a', 1);
    expect(await leader.after(10)).toMatchObject({ waiting: 1, delivered: 0 });
    expect(leader.sent).toHaveLength(1);
    leader.tasks.stopLeading();
    leader.tasks.lead(2);
    expect(await leader.after(100)).toMatchObject({ waiting: 0, delivered: 1 });
    expect(leader.sent).toHaveLength(2);
  });

  it('gets to a new event behind many poisoned ones', async () => {
    const leader = new Leader();
    leader.respond = ({ gid }) => (gid === 'good0' ? 'takes' : 'fails');
    leader.sagas('a', 50);
    leader.sagas('good', 1);
    expect(await leader.after(1_000)).toMatchObject({ delivered: 1 });
  });

  it('gives a receiver that hangs no more than its places, and goes on with the other hooks', async () => {
    const leader = new Leader();
    leader.propose(addWebhook, { ...WEBHOOK, id: 'slow', name: 'slow' });
    leader.respond = (_event, { name }) => (name === 'slow' ? 'hangs' : 'takes');
    leader.sagas('a', 20);
    expect(await leader.after(200)).toMatchObject({ delivered: 20 });
    expect(leader.sent).toHaveLength(20 + WEBHOOK.inflightMax);
  });

  it('logs the last losses of a burst, although nothing happens after them', async () => {
    const leader = new Leader({ eventsMax: 1 });
    leader.sagas('a', 2);
    await leader.after(100);
    leader.sagas('b', 6);
    await leader.after(100);
    expect(leader.warnings).toMatchObject([{ count: 1 }]);
    await leader.after(60_000);
    expect(leader.warnings).toMatchObject([{ count: 1 }, { count: 5 }]);
  });

  it('waits for the end of a quarantine', async () => {
    const leader = new Leader();
    leader.tasks.stopLeading();
    leader.isQuarantined = true;
    leader.tasks.lead(2);
    leader.sagas('a', 1);
    await leader.after(60_000);
    expect(leader.sent).toEqual([]);
    leader.isQuarantined = false;
    leader.tasks.startWaiting();
    expect(await leader.after(100)).toMatchObject({ delivered: 1 });
  });
});

describe('a change of a webhook', () => {
  it('WD3: keeps the events during a pause, also under a new leader', async () => {
    const leader = new Leader();
    leader.propose(pauseWebhook, NAMED);
    leader.sagas('a', 3);
    await leader.after(60_000);
    leader.tasks.lead(2);
    expect(await leader.after(60_000)).toMatchObject({ waiting: 3, paused: { gone: false } });
    expect(leader.sent).toEqual([]);
    leader.propose(resumeWebhook, NAMED);
    expect(await leader.after(100)).toMatchObject({ waiting: 0, delivered: 3, paused: null });
  });

  it('sends what hangs or waits for a retry to the new URL at once', async () => {
    const leader = new Leader({ attemptsMax: 10 });
    const url = 'https://new.example/';
    leader.respond = ({ gid }, hook) => {
      if (hook.url === url) return 'takes';
      return gid === 'a0' ? 'hangs' : 'fails';
    };
    leader.sagas('a', 2);
    expect((await leader.after(60_000)).waiting).toBe(2);
    leader.propose(editWebhook, { ...NAMED, url });
    expect(await leader.after(100)).toMatchObject({ waiting: 0, delivered: 2 });
  });

  it('filters only later events, and takes no capacity that would drop one', async () => {
    const leader = new Leader();
    leader.sagas('a', 2);
    expect(() => leader.propose(editWebhook, { ...NAMED, eventsMax: 2 })).toThrow('holds 2 events');
    leader.propose(editWebhook, { ...NAMED, gidPrefix: 'c' });
    for (const prefix of ['b', 'c']) leader.sagas(prefix, 1);
    leader.propose(editWebhook, { ...NAMED, gidPrefix: null });
    leader.sagas('d', 1);
    await leader.after(100);
    expect(leader.sent.map(({ gid }) => gid)).toEqual(['a0', 'a1', 'c0', 'd0']);
  });
});

describe('a receiver', () => {
  it('pauses its webhook by 410, which costs no event an attempt', async () => {
    const leader = new Leader({ attemptsMax: 1, inflightMax: 2 });
    leader.respond = () => ({ status: 410, retryAfterMs: 0 });
    leader.sagas('a', 5);
    const paused = { paused: { gone: true }, waiting: 5, deadLetters: 0 };
    expect([await leader.after(600_000), leader.sent.length]).toMatchObject([paused, 2]);
    leader.respond = () => 'takes';
    leader.propose(resumeWebhook, NAMED);
    expect(await leader.after(100)).toMatchObject({ waiting: 0, delivered: 5 });
  });

  it('that was replaced cannot pause the webhook by a late 410', () => {
    const leader = new Leader();
    leader.propose(editWebhook, { ...NAMED, url: 'https://new.example/' });
    leader.propose(recordGoneReceiver, { ...NAMED, results: [], firsts: [], isFailing: false });
    expect(WEBHOOKS.get(leader.state, NAMED.name)?.paused).toBeUndefined();
  });

  it('WD3: gets nothing before its Retry-After, not even from the next leader', async () => {
    const leader = new Leader();
    leader.respond = () => ({ status: 429, retryAfterMs: 90_000 });
    leader.sagas('a', 1);
    await leader.after(100);
    leader.respond = () => 'takes';
    leader.sagas('b', 1);
    await leader.after(40_000);
    leader.tasks.lead(2);
    expect([(await leader.after(49_000)).waiting, leader.sent.length]).toEqual([2, 1]);
    expect(await leader.after(1_100)).toMatchObject({ waiting: 0, notBeforeMs: null });
  });
});

it('a receiver that has left an event waiting for an hour is a problem', async () => {
  const leader = new Leader({ attemptsMax: 20 });
  const raft = { logTimeNowMs: () => START_MS + leader.clock.monotonicMs() };
  const listedAfter = async (durationMs: number) => {
    await leader.after(durationMs);
    const report = await WEBHOOK_PROBLEMS.check({ admin: leader, raft } as never);
    return report?.problems.map(({ severity, kind }) => `${severity} ${kind}`);
  };
  leader.respond = () => 'fails';
  leader.sagas('a', 20);
  expect(await listedAfter(3_000_000)).toEqual(['warning webhook_failing']);
  expect(await listedAfter(700_000)).toEqual(['problem webhook_failing']);
  leader.respond = () => 'takes';
  expect(await listedAfter(86_400_000)).toEqual([]);
});

it('WD4: an event that is sent after a restart does not say that nothing remains', async () => {
  const leader = new Leader({ statuses: ['failed'] });
  leader.propose(pauseWebhook, NAMED);
  for (const gid of ['restarted', 'left']) {
    const workflow = { type: 'workflow', queryPrepared: 'http://app/' } as const;
    const events = [
      { type: 'fail', reason: 'wrong fee' },
      { type: 'suspend', force: false, retries: [] },
    ] as const;
    const transaction = bareInput(gid, workflow);
    leader.operate({ kind: 'startWorkflow', transaction, defaults: DEFAULTS, run: '0', events });
    leader.advance(gid, 'aborting', [], { to: 'failed', reason: 'wrong fee' });
  }
  leader.propose(repairTransaction, { gid: 'restarted', action: 'restart' });
  leader.propose(resumeWebhook, NAMED);
  await leader.after(1_000);
  expect(leader.sent.map(({ gid, outcome, restartedAs }) => [gid, outcome, restartedAs])).toEqual([
    ['restarted', 'unknown', 'restarted~restart-1'],
    ['left', 'none', undefined],
  ]);
});
