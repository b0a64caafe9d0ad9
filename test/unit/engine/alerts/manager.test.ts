// Alerts on a leader with a manual clock: one for each target and kind of error, whatever becomes of leaders.

import { describe, expect, it } from 'vitest';
import { type Alert, recordAlerts, targetHistory } from '../../../../src/engine/admin/index.ts';
import type { AlertOutcome } from '../../../../src/engine/alerts/index.ts';
import { CLUSTER_ACTOR, type OperationRequest } from '../../../../src/engine/commands/index.ts';
import type { TransactionInput } from '../../../../src/engine/transaction/index.ts';
import { ALERT } from '../../../support/alert.ts';
import { NODE_DEFAULTS, SchedulerNode, saga } from '../../../support/scheduler-node.ts';

const MINUTE_MS = 60_000;
const UNAVAILABLE = {
  kind: 'unknown',
  detail: 'POST /act answered 503; only 200 means done',
} as const;
const DEAD = { delivered: false, reason: 'dead' } as const;

class Watched {
  readonly alerts: Alert[] = [];
  answer: AlertOutcome | 'never' = { delivered: true };
  readonly node: SchedulerNode;

  constructor(options: ConstructorParameters<typeof SchedulerNode>[0] = {}) {
    this.node = new SchedulerNode({
      ...options,
      alerts: {
        send: (alert, done) => {
          this.alerts.push(alert);
          const { answer } = this;
          if (answer !== 'never') this.node.clock.after(1, () => done(answer));
        },
      },
    });
    this.node.caller.answer = () => UNAVAILABLE;
    this.node.lead();
  }

  run(...requests: readonly OperationRequest[]): void {
    for (const request of requests) this.node.applyNow(this.node.request(request));
  }

  sagas(count: number, hostOf: (at: number) => string = () => 's1'): void {
    for (let at = 0; at < count; at += 1) {
      const steps = [{ action: `http://${hostOf(at)}/act`, compensate: '' }];
      this.run(submit(saga(`g${this.node.committed.length}`, 1, { steps })));
    }
  }

  heal(): void {
    this.node.caller.answer = () => ({ kind: 'success' });
  }

  minutes(count: number): Promise<void> {
    return this.node.clock.advance(count * MINUTE_MS);
  }

  get events(): readonly string[] {
    return this.alerts.map(({ message, count }) => `${message.sequence} ${message.event} ${count}`);
  }

  get told(): readonly string[] {
    return this.alerts.map(
      ({ example: { url, status, retryCount } }) => `${retryCount} ${status} ${url}`,
    );
  }
}

function bare(type: 'tcc' | 'xa' | 'msg' | 'workflow', over: Partial<TransactionInput> = {}) {
  return saga('g', 0, { type, steps: undefined, payloads: undefined, ...over });
}
const prepare = (transaction: TransactionInput): OperationRequest => ({
  kind: 'prepare',
  transaction,
  defaults: NODE_DEFAULTS,
});
const submit = (transaction: TransactionInput): OperationRequest => ({
  kind: 'submit',
  transaction,
  defaults: NODE_DEFAULTS,
});
const register = (
  registration: Extract<OperationRequest, { kind: 'registerBranch' }>['registration'],
): OperationRequest => ({
  kind: 'registerBranch',
  gid: 'g',
  branchId: '01',
  registration,
  payload: new Uint8Array(),
});

const TCC = { kind: 'tcc', confirm: 'http://a/confirm', cancel: 'http://a/cancel' } as const;
const MSG = bare('msg', {
  steps: [{ action: 'http://a/send', compensate: '' }],
  payloads: [new Uint8Array()],
});
const WORKFLOW = bare('workflow', {
  queryPrepared: 'http://a/resume',
  customData: '{"name":"buy","data":null}',
});

const CASES: readonly (readonly [string, readonly OperationRequest[], string])[] = [
  ['a saga action', [submit(saga('g', 1))], '3 submitted http://s1/act'],
  [
    'a confirm of tcc',
    [prepare(bare('tcc')), register(TCC), submit(bare('tcc'))],
    '3 submitted http://a/confirm',
  ],
  [
    'a cancel of tcc after its timeout',
    [prepare(bare('tcc')), register(TCC)],
    '3 aborting http://a/cancel',
  ],
  [
    'a commit of xa',
    [prepare(bare('xa')), register({ kind: 'xa', url: 'http://a/xa' }), submit(bare('xa'))],
    '3 submitted http://a/xa',
  ],
  ['a message', [submit(MSG)], '3 submitted http://a/send'],
  [
    'a URL with a password',
    [prepare({ ...MSG, queryPrepared: 'http://u:canary@a/query?to=b@c' })],
    '3 prepared http://a/query?to=b@c',
  ],
  [
    '12.36: the check-back of a message',
    [prepare({ ...MSG, queryPrepared: 'http://a/query' })],
    '3 prepared http://a/query',
  ],
  [
    '12.8: the callback of a workflow',
    [{ kind: 'prepareWorkflow', transaction: WORKFLOW, defaults: NODE_DEFAULTS }],
    '3 prepared http://a/resume',
  ],
];

describe('alerts of the leader', () => {
  it.each(CASES)(
    '%s that keeps failing is told of once, at its third error',
    async (_, requests, told) => {
      const watched = new Watched();
      watched.run(...requests);
      await watched.minutes(3.5);
      expect(watched.node.caller.written.length).toBeGreaterThan(3);
      expect(watched.told).toEqual([told]);
    },
  );

  it('a compensation is told of apart from its action', async () => {
    const watched = new Watched();
    watched.node.caller.answer = ({ op, branchId }) =>
      op === 'action' && branchId === '02' ? { kind: 'failure' } : { kind: 'unknown' };
    watched.run(submit(saga('g', 2, { customData: '{"concurrent":true}', options: {} })));
    await watched.minutes(3.5);
    expect([...watched.told].sort()).toEqual([
      '3 aborting http://s1/undo',
      '3 aborting http://s2/undo',
    ]);
  });

  it('AM2: there is one opening and one end, however often the leader changes', async () => {
    const watched = new Watched();
    watched.sagas(20);
    await watched.minutes(1.5);
    for (let count = 0; count < 6; count += 1) {
      watched.node.leadAgain();
      await watched.minutes(1.1);
      watched.heal();
    }
    expect(watched.events).toEqual(['1 open 20', '2 end 0']);
    expect(watched.node.alerts?.list()).toMatchObject([
      {
        id: watched.alerts[0]?.id,
        target: 'http://s1:80',
        errorKind: 'http_503',
        countMax: 20,
        delivery: 'delivered',
      },
    ]);
    expect(targetHistory(watched.node.state, 'http://s1:80', 0)).toMatchObject([
      { event: 'recovered' },
      { event: 'failing' },
    ]);
  });

  it('AM2: a message that may not have arrived is sent by the next leader as it was', async () => {
    const watched = new Watched();
    watched.answer = 'never';
    watched.sagas(1);
    await watched.minutes(2);
    watched.node.leadAgain();
    await watched.minutes(1);
    expect(watched.alerts).toEqual([watched.alerts[0], watched.alerts[0]]);
  });

  it('what a former leader wants to record is refused', async () => {
    const { node } = new Watched();
    const given = node.admin.propose(
      recordAlerts,
      { term: 0, alerts: [ALERT] },
      { actor: CLUSTER_ACTOR },
    );
    await node.clock.advance(10);
    expect([(await given).kind, node.alerts?.list()]).toEqual(['failed', []]);
  });

  it('AM3: an alert stays open while a new leader has not got to its transactions', async () => {
    const watched = new Watched({
      alertsConfig: { quietMs: 100 },
      config: { rampInitial: 0, rampUpMs: 1e9 },
    });
    watched.sagas(1);
    await watched.minutes(1.5);
    watched.node.leadAgain();
    await watched.minutes(0.2);
    expect(watched.events).toEqual(['1 open 1']);
  });

  it('an update comes only if the count has changed, and not before its interval', async () => {
    const watched = new Watched({ alertsConfig: { retryLimit: 1, updateIntervalMs: MINUTE_MS } });
    for (let count = 0; count < 4; count += 1) {
      watched.sagas(1);
      await watched.minutes(0.2);
    }
    expect(watched.node.alerts?.list()).toMatchObject([{ count: 4 }]);
    await watched.minutes(3);
    expect(watched.events).toEqual(['1 open 1', '2 update 4']);
  });

  it('trouble that comes back within the quiet time belongs to the same alert', async () => {
    const watched = new Watched({ alertsConfig: { retryLimit: 1 } });
    for (let count = 0; count < 3; count += 1) {
      watched.node.caller.answer = () => UNAVAILABLE;
      watched.sagas(1);
      watched.heal();
      await watched.minutes(1);
    }
    await watched.minutes(1);
    expect(watched.events).toEqual(['1 open 1', '2 end 0']);
  });

  it('a message is tried a bounded number of times, and an update makes up for it', async () => {
    const watched = new Watched({ alertsConfig: { retryLimit: 1, updateIntervalMs: MINUTE_MS } });
    watched.answer = DEAD;
    watched.sagas(1);
    await watched.minutes(0.9);
    watched.answer = { delivered: true };
    await watched.minutes(2);
    expect(watched.events).toEqual(['1 open 1', '1 open 1', '1 open 1', '2 update 1']);
    expect(watched.node.alerts?.stats()).toMatchObject({
      sentCount: 1,
      failedCount: 1,
      openCount: 1,
    });
  });

  it('a target that is down is told of, although its calls are held back', async () => {
    const watched = new Watched();
    const { caller } = watched.node;
    caller.answer = () =>
      caller.askedCount === 1
        ? { kind: 'unknown', detail: 'POST /act got no answer: connection refused' }
        : { kind: 'unreachable' };
    watched.sagas(10);
    await watched.minutes(1.1);
    expect(watched.alerts).toMatchObject([{ errorKind: 'connection_refused', count: 10 }]);
  });

  it('too many targets share one alert', async () => {
    const watched = new Watched({ alertsConfig: { retryLimit: 1 } });
    watched.sagas(270, (at) => `h${at}`);
    await watched.minutes(0.2);
    expect(watched.alerts).toHaveLength(251);
    expect(watched.alerts.at(-1)).toMatchObject({ target: '', errorKind: 'many', count: 20 });
  });

  it('12.16: errors are still counted where the interval stops doubling, and also without a webhook', async () => {
    const node = new SchedulerNode({
      config: { retryIntervalMsMax: 10_000 },
      alertsConfig: { intervalMsMax: 10_000 },
    });
    node.caller.answer = () => UNAVAILABLE;
    node.lead();
    await node.submit(saga('g', 1));
    await node.clock.advance(25_000);
    expect(node.alerts?.list()).toMatchObject([{ gids: ['g'], delivery: 'noWebHook' }]);
  });

  it('12.36, AM1: a dead webhook delays no call and no decision', async () => {
    const timesOf = async (answer: AlertOutcome | 'never') => {
      const watched = new Watched({ alertsConfig: { inflightMax: 1 } });
      watched.answer = answer;
      for (const gid of ['a', 'b', 'c', 'd']) watched.run(submit({ ...saga('x', 1), gid }));
      await watched.minutes(3.5);
      return watched.node.caller.written.map(({ atMs, call }) => `${atMs} ${call.gid}`);
    };
    const expected = await timesOf({ delivered: true });
    expect(await timesOf('never')).toEqual(expected);
    expect(await timesOf(DEAD)).toEqual(expected);
  });

  it('ongoing is no error, and a call that recovers is not told of', async () => {
    const watched = new Watched();
    let calls = 0;
    watched.node.caller.answer = () => {
      calls += 1;
      return { kind: calls < 15 ? 'ongoing' : 'success' };
    };
    watched.run(submit(saga('g', 1)));
    await watched.minutes(3.5);
    expect([watched.alerts.length, watched.node.committedNow('g')?.state.status]).toEqual([
      0,
      'succeed',
    ]);
  });

  it('AlertRetryLimit 0 and 1 tell of the first error', async () => {
    for (const retryLimit of [0, 1]) {
      const watched = new Watched({ alertsConfig: { retryLimit } });
      watched.run(submit(saga('g', 1)));
      await watched.node.clock.advance(1_000);
      expect(watched.told).toEqual(['1 submitted http://s1/act']);
    }
  });
});

it.each([
  ['saga', () => saga('g', 1)],
  ['workflow', () => bare('workflow', { queryPrepared: 'http://s1/resume' })],
] as const)(
  'retries by hand of a %s count as errors, although they double no pause',
  async (type, make) => {
    const watched = new Watched();
    watched.run({
      kind: type === 'saga' ? 'submit' : 'prepareWorkflow',
      transaction: make(),
      defaults: NODE_DEFAULTS,
    });
    for (let count = 0; count < 4; count += 1) {
      await watched.node.clock.advance(300);
      watched.run({ kind: 'resetNextCronTime', gids: ['g'], mustExist: true });
    }
    await watched.node.clock.advance(1_000);
    expect(watched.events).toEqual(['1 open 1']);
  },
);

describe('alerts about the list of problems', () => {
  const kept = (...gids: string[]) => [
    { area: 'keys', kind: 'key_kept', count: gids.length, summary: 'A key is kept.', gids },
  ];
  async function report(
    watched: Watched,
    minutes: number,
    conditions: ReturnType<typeof kept>,
    unknownAreas?: string[],
  ): Promise<void> {
    for (let minute = 0; minute < minutes; minute += 1) {
      watched.node.alerts?.report(conditions, unknownAreas);
      await watched.minutes(1);
    }
  }

  it('AM2: one stays open through a failover, and a check that fails', async () => {
    const watched = new Watched();
    await report(watched, 2, kept('a'));
    watched.node.leadAgain();
    await watched.minutes(5);
    await report(watched, 5, [], ['keys']);
    await report(watched, 2, kept('a'));
    expect(watched.events).toEqual(['1 open 1']);
    await report(watched, 3, []);
    expect(watched.events).toEqual(['1 open 1', '2 end 0']);
  });

  it('a problem that replaces another of its kind is announced', async () => {
    const watched = new Watched();
    await report(watched, 1, kept('a'));
    await report(watched, 15, kept('b'));
    expect(watched.alerts.map(({ gids }) => gids)).toEqual([['a'], ['b']]);
  });
});
