// A fault that one transaction meets while it is driven stops neither the leader nor anybody else.

import { describe, expect, it } from 'vitest';
import type { OperationRequest } from '../../../../src/engine/commands/index.ts';
import {
  createPatterns,
  type Pattern,
  type Patterns,
} from '../../../../src/engine/patterns/index.ts';
import type {
  TransactionInput,
  TransactionType,
} from '../../../../src/engine/transaction/index.ts';
import { NODE_DEFAULTS, SchedulerNode, saga } from '../../../support/scheduler-node.ts';

const defaults = NODE_DEFAULTS;
const EMPTY = { steps: undefined, payloads: undefined };

/** What makes one transaction of each type that calls somebody. */
const REQUESTS: Readonly<Record<TransactionType, (gid: string) => readonly OperationRequest[]>> = {
  saga: (gid) => [submit(saga(gid, 2))],
  msg: (gid) => [submit(saga(gid, 2, { type: 'msg' }))],
  tcc: (gid) =>
    twoPhase(gid, 'tcc', { kind: 'tcc', confirm: 'http://a/yes', cancel: 'http://a/no' }),
  xa: (gid) => twoPhase(gid, 'xa', { kind: 'xa', url: 'http://a/xa' }),
  workflow: (gid) => [
    {
      kind: 'prepareWorkflow',
      transaction: saga(gid, 0, {
        ...EMPTY,
        type: 'workflow',
        queryPrepared: 'http://a/run',
        customData: '{"name":"n","data":null}',
      }),
      defaults,
    },
  ],
};
const TYPES = Object.keys(REQUESTS) as readonly TransactionType[];

function submit(transaction: TransactionInput): OperationRequest {
  return { kind: 'submit', transaction, defaults };
}

function twoPhase(
  gid: string,
  type: 'tcc' | 'xa',
  registration: Extract<OperationRequest, { kind: 'registerBranch' }>['registration'],
): readonly OperationRequest[] {
  const transaction = saga(gid, 0, { ...EMPTY, type });
  const payload = new Uint8Array([123]);
  return [
    { kind: 'prepare', transaction, defaults },
    { kind: 'registerBranch', gid, branchId: '01', registration, payload },
    submit(transaction),
  ];
}

/** Functions of a pattern that the leader calls while it drives. */
type Step = 'next' | 'callOf' | 'failureEndsRow';

/** Sagas whose failed calls throw while `fault.isBroken`, so that nobody knows what came of them. */
function losingFailures(fault: { readonly isBroken: boolean }): Patterns {
  const { saga: sagas } = createPatterns();
  if (sagas === undefined) throw new Error('there is no saga pattern');
  const broken: Pattern = {
    ...sagas,
    failureEndsRow(op) {
      if (fault.isBroken) throw new Error('a deliberate fault');
      return sagas.failureEndsRow(op);
    },
  };
  return { ...createPatterns(), saga: broken };
}

/** Patterns that throw at one step, for the transactions named `broken…`, while `isBroken`. */
function faulty(step: Step, fault: { isBroken: boolean }): Patterns {
  const fail = (gid: string): void => {
    if (fault.isBroken && gid.startsWith('broken'))
      throw new Error(`a deliberate fault in ${step}`);
  };
  const wrap = (pattern: Pattern | undefined): Pattern | undefined =>
    pattern && {
      ...pattern,
      next(transaction, nowMs, knowledge) {
        if (step === 'next') fail(transaction.definition.gid);
        return pattern.next(transaction, nowMs, knowledge);
      },
      ...(step === 'callOf'
        ? {
            callOf(transaction, row) {
              fail(transaction.definition.gid);
              const branch = transaction.definition.branches[row];
              return (
                pattern.callOf?.(transaction, row) ?? {
                  op: branch?.op ?? '',
                  payload: new Uint8Array(),
                }
              );
            },
          }
        : {}),
    };
  const { saga: sagas, tcc, xa, msg, dtmWorkflow, typedWorkflow } = createPatterns();
  return {
    saga: wrap(sagas),
    tcc: wrap(tcc),
    xa: wrap(xa),
    msg: wrap(msg),
    dtmWorkflow: wrap(dtmWorkflow),
    typedWorkflow: wrap(typedWorkflow),
  };
}

function run(node: SchedulerNode, requests: readonly OperationRequest[]): void {
  for (const request of requests) node.applyNow(node.request(request));
}

function parkedOf(node: SchedulerNode, gid: string) {
  return node.committedNow(gid)?.state.parked;
}

describe.each(TYPES)('a %s that cannot be driven', (type) => {
  it.each(['next', 'callOf'] as const)(
    'DR4: is parked when %s throws; others go on',
    async (step) => {
      const fault = { isBroken: true };
      const node = new SchedulerNode({ patterns: faulty(step, fault) });
      node.lead();
      run(node, REQUESTS[type]('healthy'));
      run(node, REQUESTS[type]('broken'));
      await node.clock.advance(15_000);
      expect(parkedOf(node, 'broken')).toMatchObject({
        reason: `a deliberate fault in ${step}`,
        count: 1,
      });
      expect(node.failures).toEqual([{ gid: 'broken', message: `a deliberate fault in ${step}` }]);
      expect(parkedOf(node, 'healthy')).toBeUndefined();
      expect(node.caller.written.every(({ call }) => call.gid === 'healthy')).toBe(true);
      expect(node.caller.written.length).toBeGreaterThan(0);
      // Tried again after a minute, then after two; then the fault is healed.
      await node.clock.advance(60_000);
      expect(parkedOf(node, 'broken')?.count).toBe(2);
      fault.isBroken = false;
      await node.clock.advance(100_000);
      expect(node.caller.written.some(({ call }) => call.gid === 'broken')).toBe(false);
      await node.clock.advance(20_000);
      expect(node.caller.written.some(({ call }) => call.gid === 'broken')).toBe(true);
      expect(parkedOf(node, 'broken')).toBeUndefined();
    },
  );
});

describe('parking', () => {
  it('holds when the caller throws, and leaves nothing in flight', async () => {
    const node = new SchedulerNode();
    node.lead();
    node.caller.answer = ({ gid }) => {
      if (gid === 'broken') throw new Error('no such protocol');
      return { kind: 'success' };
    };
    run(node, [submit(saga('broken', 1)), submit(saga('healthy', 1))]);
    await node.clock.advance(1000);
    expect(parkedOf(node, 'broken')?.reason).toBe('no such protocol');
    expect((await node.statuses('healthy'))[0]).toBe('succeed');
    expect(node.scheduler.stats()).toMatchObject({ inflightCallCount: 0, runningCount: 0 });
  });

  it('keeps recording results of calls that were under way', async () => {
    const fault = { isBroken: false };
    const node = new SchedulerNode({ patterns: faulty('next', fault) });
    node.lead();
    node.caller.answer = ({ branchId }) => ({
      kind: 'success',
      afterMs: branchId === '01' ? 10 : 500,
    });
    run(node, [submit(saga('broken', 2, { customData: '{"concurrent":true}' }))]);
    fault.isBroken = true;
    await node.clock.advance(100);
    expect(parkedOf(node, 'broken')?.count).toBe(1);
    expect(await node.statuses('broken')).toEqual([
      'submitted',
      'prepared',
      'succeed',
      'prepared',
      'prepared',
    ]);
    await node.clock.advance(1000);
    expect((await node.statuses('broken'))[4]).toBe('succeed');
    expect(parkedOf(node, 'broken')?.count).toBe(1);
    expect(node.scheduler.stats().runningCount).toBe(0);
    expect(node.caller.written).toHaveLength(2);
  });

  it('ends in time when a call that was under way lasts nearly as long', async () => {
    const fault = { isBroken: false };
    const node = new SchedulerNode({ patterns: faulty('next', fault) });
    node.lead();
    node.caller.answer = ({ branchId }) => ({
      kind: 'success',
      afterMs: branchId === '01' ? 10 : 55_000,
    });
    const options = { requestTimeoutS: 60, timeoutToFailS: 600 };
    run(node, [submit(saga('broken', 2, { customData: '{"concurrent":true}', options }))]);
    fault.isBroken = true;
    await node.clock.advance(56_000);
    expect(parkedOf(node, 'broken')?.count).toBe(1);
    expect(node.scheduler.stats().runningCount).toBe(0);
    fault.isBroken = false;
    await node.clock.advance(5_000);
    expect((await node.statuses('broken'))[0]).toBe('succeed');
  });

  it('holds when the result of a call cannot be worked out', async () => {
    const { saga: sagas } = createPatterns();
    if (sagas === undefined) throw new Error('there is no saga pattern');
    const broken: Pattern = {
      ...sagas,
      failureEndsRow: () => {
        throw new Error('a deliberate fault');
      },
    };
    const node = new SchedulerNode({ patterns: { ...createPatterns(), saga: broken } });
    node.lead();
    node.caller.answer = () => ({ kind: 'failure' });
    run(node, [submit(saga('g', 1))]);
    await node.clock.advance(1000);
    expect(parkedOf(node, 'g')?.reason).toBe('a deliberate fault');
    expect(node.caller.written).toHaveLength(1);
  });

  it('compensates an action whose result was lost to a fault', async () => {
    const fault = { isBroken: true };
    const node = new SchedulerNode({ patterns: losingFailures(fault) });
    node.lead();
    node.caller.answer = () => ({ kind: 'failure' });
    run(node, [submit(saga('g', 1, { options: { timeoutToFailS: 30 } }))]);
    await node.clock.advance(1000);
    expect(parkedOf(node, 'g')?.count).toBe(1);
    fault.isBroken = false;
    node.caller.answer = () => ({ kind: 'success' });
    // It times out while it is parked.
    await node.clock.advance(65_000);
    expect(await node.statuses('g')).toEqual(['failed', 'succeed', 'prepared']);
    expect(node.caller.sequence).toEqual(['action 01', 'compensate 01']);
  });

  it('compensates an action whose result was lost to a fault while nothing could be proposed', async () => {
    const fault = { isBroken: true };
    const node = new SchedulerNode({ patterns: losingFailures(fault) });
    node.lead();
    node.caller.answer = () => ({ kind: 'failure', afterMs: 1_990 });
    run(node, [submit(saga('g', 1, { options: { timeoutToFailS: 2 } }))]);
    await node.clock.advance(1_980);
    node.refusing = true;
    await node.clock.advance(15);
    node.refusing = false;
    fault.isBroken = false;
    node.caller.answer = () => ({ kind: 'success' });
    await node.clock.advance(70_000);
    expect(await node.statuses('g')).toEqual(['failed', 'succeed', 'prepared']);
    expect(node.caller.sequence).toEqual(['action 01', 'compensate 01']);
  });

  it('ends at once when somebody asks for a try', async () => {
    const fault = { isBroken: true };
    const node = new SchedulerNode({ patterns: faulty('next', fault) });
    node.lead();
    run(node, [submit(saga('broken', 1))]);
    await node.clock.advance(1000);
    expect(node.scheduler.stats().runningCount).toBe(0);
    fault.isBroken = false;
    run(node, [{ kind: 'resetNextCronTime', gids: ['broken'], mustExist: true }]);
    await node.clock.advance(100);
    expect((await node.statuses('broken'))[0]).toBe('succeed');
  });

  it('is told to whoever is alerted, once', async () => {
    const told: string[] = [];
    const node = new SchedulerNode({
      patterns: faulty('next', { isBroken: true }),
      alerts: {
        send: (alert, done) => {
          told.push(`${alert.example.gid}: ${alert.example.detail}`);
          queueMicrotask(() => done({ delivered: true }));
        },
      },
    });
    node.lead();
    run(node, [submit(saga('broken', 1))]);
    await node.clock.advance(70_000);
    const text = 'broken: it could not be driven: a deliberate fault in next';
    expect(told).toEqual([text]);
  });

  it('outlives the leader: the next one leaves the transaction alone as well', async () => {
    const node = new SchedulerNode({ patterns: faulty('next', { isBroken: true }) });
    node.lead();
    run(node, [submit(saga('broken', 1))]);
    await node.clock.advance(1000);
    node.leadAgain();
    await node.clock.advance(10_000);
    expect(parkedOf(node, 'broken')?.count).toBe(1);
    expect(node.failures).toHaveLength(1);
  });
});
