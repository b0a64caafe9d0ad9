// A whole replica on a restored directory, with a clock that the test moves.

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { AUDIT_LOG, repairTransaction } from '../../../../src/engine/admin/index.ts';
import { bootstrapCluster, Recovery } from '../../../../src/engine/backup/index.ts';
import {
  CLUSTER_ACTOR,
  type OperationRequest,
  type RepairRequest,
} from '../../../../src/engine/commands/index.ts';
import type { LocalReplica } from '../../../../src/engine/replica/index.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import {
  bareInput,
  bytes,
  DAY_MS,
  DEFAULTS,
  Replica,
  result,
  sagaInput,
} from '../machine/fixtures.ts';
import { Disk, sourceOf, TARGET } from './fixture.ts';
import { settled, startRestored } from './restored-replica.ts';

const ASKER = {
  actor: { method: 'jwt', name: 'ada', roles: ['admin'], address: '' },
  reason: 'the bank has it',
} as const;

describe('a node that was restored from a backup of last week', () => {
  let clock: ManualClock;
  let disk: Disk;
  let replica: LocalReplica;
  let recovery: Recovery;
  let callCount: number;
  let called: string[];

  const of = <T>(promise: Promise<T>) => settled(clock, promise);
  const pass = (ms: number) => of(new Promise<void>((resolve) => clock.after(ms, resolve)));

  async function statusOf(gid: string) {
    const read = await of(replica.coordinator.query(gid));
    return read.kind === 'value' ? read.value?.state.status : read;
  }

  async function start(): Promise<void> {
    replica = await startRestored(disk, clock, ({ gid, op, branchId }) => {
      called.push(`${gid} ${op} ${branchId}`);
      callCount += 1;
    });
    recovery = new Recovery(replica);
  }

  beforeEach(async () => {
    clock = new ManualClock();
    disk = new Disk();
    callCount = 0;
    called = [];
    const old = new Replica();
    old.nowMs = clock.wallMs() - 6 * DAY_MS;
    old.submit(sagaInput('running', 1));
    old.prepare(bareInput('late', { type: 'tcc' }));
    old.submit(sagaInput('expired', 1));
    old.operate({ kind: 'forceStop', gid: 'expired', by: 'me', reason: '' });
    await bootstrapCluster(disk, sourceOf(old), TARGET);
    await start();
  });
  afterEach(() => of(replica.stop()));

  it('calls nobody, times nothing out and deletes nothing before the release, and then holds what is uncertain', async () => {
    const seen = async () => [callCount, await statusOf('late'), await statusOf('expired')];
    await pass(3_000);
    expect(await seen()).toEqual([0, 'prepared', 'failed']);
    expect(await of(recovery.report('', 10))).toMatchObject({
      value: {
        unfinished: [
          { gid: 'running', onRelease: 'goOn' },
          { gid: 'late', onRelease: 'rollBack', uncertain: true },
        ],
      },
    });
    await of(recovery.release(5_000, ASKER));
    await pass(3_000);
    // Both are uncertain, so they stay held.
    expect(await seen()).toEqual([0, 'prepared', undefined]);
  });

  it('lets an operator submit a transaction whose time is up', async () => {
    await of(recovery.submit('late', DEFAULTS, 5_000, ASKER));
    await of(recovery.release(5_000, ASKER));
    await pass(1_000);
    expect(await statusOf('late')).toBe('succeed');
  });

  it('lets an operator abort a prepared TCC, so that no repeated submit confirms it', async () => {
    const abort = (gid: string) => of(recovery.abort(gid, 5_000, ASKER));
    expect(await abort('running')).toMatchObject({ result: { kind: 'error' } });
    expect(await abort('late')).toMatchObject({ result: { kind: 'success' } });
    expect(await abort('late')).toMatchObject({ result: { kind: 'success' } });
    expect(await statusOf('late')).toBe('aborting');
    await of(recovery.release(5_000, ASKER));
    const transaction = bareInput('late', { type: 'tcc' });
    await of(
      replica.coordinator.execute({ kind: 'submit', transaction, defaults: DEFAULTS }, 5_000),
    );
    await pass(1_000);
    expect(await statusOf('late')).toBe('failed');
  });

  async function startAtVersion3(): Promise<void> {
    await of(replica.stop());
    disk = new Disk();
    const old = new Replica();
    old.nowMs = clock.wallMs() - DAY_MS;
    old.submit(sagaInput('running', 1));
    const voters = TARGET.identity.voters.map((voter) => ({ ...voter, address: 'a:1' }));
    await bootstrapCluster(disk, sourceOf(old), {
      ...TARGET,
      identity: { ...TARGET.identity, voters },
    });
    await start();
  }

  it('audits who has released it', async () => {
    await startAtVersion3();
    await of(recovery.release(5_000, ASKER));
    expect(AUDIT_LOG.newest(replica.admin.state)).toMatchObject({
      ...ASKER,
      action: 'quarantine.release',
      before: { quarantined: true },
      after: { quarantined: false },
    });
  });

  it('takes repairs in the quarantine, and calls nobody for them', async () => {
    await startAtVersion3();
    await pass(10);
    const by = { actor: CLUSTER_ACTOR };
    await of(replica.admin.propose(repairTransaction, { action: 'abort', gid: 'running' }, by));
    expect(await statusOf('running')).toBe('aborting');
    await pass(300);
    expect([callCount, await statusOf('running')]).toEqual([0, 'aborting']);
  });

  it('stays released after a restart, and then proposes no further release', async () => {
    await of(recovery.release(5_000, ASKER));
    await of(replica.stop());
    await start();
    expect(replica.scheduler.stats().leading).toBe(true);
    expect(await of(recovery.release(5_000, ASKER))).toBeUndefined();
  });

  describe('with transactions that are uncertain', () => {
    const registration = {
      kind: 'tcc',
      confirm: 'http://a/confirm',
      cancel: 'http://a/cancel',
    } as const;
    const branchOf = (gid: string) =>
      ({
        kind: 'registerBranch',
        gid,
        branchId: '01',
        registration,
        payload: bytes('{}'),
      }) as const;
    const submitOf = (gid: string, type: 'tcc' | 'saga' | 'msg' = 'tcc') =>
      ({ kind: 'submit', transaction: bareInput(gid, { type }), defaults: DEFAULTS }) as const;
    const abortOf = (gid: string) =>
      ({ kind: 'abort', gid, type: 'tcc', rollbackReason: '' }) as const;
    const ask = (request: OperationRequest) => of(replica.coordinator.execute(request, 5_000));
    const repair = (gid: string, request: RepairRequest) =>
      of(replica.admin.propose(repairTransaction, { gid, ...request }, ASKER));
    const report = async () => {
      const read = await of(recovery.report('', 1_000));
      return read.kind === 'value' ? read.value.unfinished : [];
    };

    async function recover(fill: (old: Replica) => void, uncertainGids: string[] = []) {
      await of(replica.stop());
      disk = new Disk();
      const old = new Replica();
      old.nowMs = clock.wallMs() - DAY_MS;
      old.prepare(bareInput('open', { type: 'tcc' }));
      old.operate(branchOf('open'));
      fill(old);
      const voters = TARGET.identity.voters.map((voter) => ({ ...voter, address: 'a:1' }));
      const identity = { ...TARGET.identity, voters };
      const survivor = { ...sourceOf(old), storedIndex: 1, uncertainGids, problems: [] };
      await bootstrapCluster(disk, survivor, { ...TARGET, identity });
      await start();
    }

    it('RY3: lets none time out or go on without its own release, whoever asks, and also after a restart', async () => {
      await recover((old) => {
        for (let at = 0; at < 250; at += 1) old.submit(sagaInput(`s${at}`, 1));
      });
      await repair('s0', { action: 'release' });
      expect((await report()).filter(({ uncertain }) => !uncertain)).toMatchObject([{ gid: 's0' }]);
      await of(recovery.release(5_000, ASKER));
      await of(replica.stop());
      await start();
      const prepare = { ...submitOf('open'), kind: 'prepare' } as const;
      for (const request of [
        submitOf('open'),
        abortOf('open'),
        branchOf('open'),
        prepare,
        submitOf('s1', 'saga'),
      ])
        expect(await ask(request)).toMatchObject({
          result: { kind: 'error', code: 'QUARANTINED' },
        });
      await ask({ kind: 'resetNextCronTime', gids: ['open', 's1'], mustExist: true });
      expect(await repair('s1', { action: 'retry' })).toMatchObject({ code: 'NOT_POSSIBLE' });
      const moved = {
        action: 'edit-branch',
        branchId: '01',
        op: 'action',
        url: 'http://b/do',
      } as const;
      expect(await repair('s1', moved)).toMatchObject({ result: { changed: true } });
      expect(
        await repair('s2', { action: 'resolve-branch', branchId: '01', op: 'action' }),
      ).toMatchObject({ result: { changed: true } });
      await pass(2_000);
      expect(new Set(called)).toEqual(new Set(['s0 action 01']));
      expect([await statusOf('open'), await statusOf('s2')]).toEqual(['prepared', 'submitted']);
      expect(await report()).toHaveLength(250);

      for (const gid of ['s1', 's2', 'open']) await repair(gid, { action: 'release' });
      await pass(1_000);
      expect(new Set(called)).toEqual(new Set(['s0 action 01', 's1 action 01', 'open cancel 01']));
      expect(await statusOf('s2')).toBe('succeed');
    });

    it.each(['submit', 'abort'] as const)(
      'takes a lost branch, which then follows the %s',
      async (verb) => {
        await recover(() => undefined);
        await of(recovery.release(5_000, ASKER));
        const lost = { action: 'add-branch', branchId: '02', registration } as const;
        expect(await repair('open', lost)).toMatchObject({ result: { changed: true } });
        await pass(500);
        expect(called).toEqual([]);
        await of(
          verb === 'submit'
            ? recovery.submit('open', DEFAULTS, 5_000, ASKER)
            : recovery.abort('open', 5_000, ASKER),
        );
        await pass(500);
        // Both go from the last branch to the first.
        expect(called).toEqual([verb === 'submit' ? 'open confirm 02' : 'open cancel 02']);
        expect(await repair('open', { ...lost, branchId: '03' })).toMatchObject({
          code: 'NOT_POSSIBLE',
        });
      },
    );

    it('RO1: reverses a decision only if it may not have been committed', async () => {
      await recover(
        (old) => {
          for (const gid of ['aborted', 'submitted', 'obeyed', 'committed']) {
            old.prepare(bareInput(gid, { type: 'tcc' }));
            old.operate(branchOf(gid));
            old.operate(gid === 'aborted' ? abortOf(gid) : submitOf(gid));
          }
          old.advance('obeyed', 'submitted', [result(1, 'unknown')]);
          old.submit(sagaInput('message', 1, { type: 'msg' }));
          for (const gid of ['saga', 'undone']) {
            old.submit(sagaInput(gid, 3));
            old.advance(gid, 'submitted', [result(1, 'failure')], {
              to: 'aborting',
              reason: 'no',
              compensate: [],
            });
          }
        },
        ['aborted', 'submitted', 'obeyed', 'message', 'saga', 'undone'],
      );
      await repair('aborted', { action: 'reverse' });
      expect(await repair('aborted', { action: 'reverse' })).toMatchObject({
        result: { changed: false },
      });
      await of(recovery.release(5_000, ASKER));
      expect(
        (await report()).filter(({ uncommitted }) => !uncommitted).map(({ gid }) => gid),
      ).toEqual(['committed', 'open']);
      for (const gid of ['obeyed', 'committed', 'open'])
        expect(await repair(gid, { action: 'reverse' }), gid).toMatchObject({
          code: 'NOT_POSSIBLE',
        });
      for (const gid of ['submitted', 'message', 'saga']) await repair(gid, { action: 'reverse' });
      await pass(500);
      expect([called, await statusOf('message')]).toEqual([[], 'failed']);
      for (const gid of ['aborted', 'submitted', 'saga', 'undone'])
        await repair(gid, { action: 'release' });
      await pass(500);
      expect(called.toSorted()).toEqual([
        'aborted confirm 01',
        'saga action 01',
        'submitted cancel 01',
        'undone compensate 03',
      ]);
    });

    it.each(['tcc', 'saga', 'msg'] as const)(
      'refuses the bare submit of a %s whose prepare is lost',
      async (type) => {
        await recover(() => undefined);
        await of(recovery.release(5_000, ASKER));
        expect(await ask(submitOf('lost', type))).toMatchObject({ result: { kind: 'error' } });
        expect(await statusOf('lost')).toBeUndefined();
      },
    );
  });

  it('RY2: refuses a second backup until the first is closed', async () => {
    const first = await of(recovery.backup());
    expect(await of(recovery.backup())).toMatchObject({ code: 'OVERLOADED' });
    if (first.kind === 'value') await first.value.close();
    const next = await of(recovery.backup());
    if (next.kind === 'value') await next.value.close();
    expect([first.kind, next.kind]).toEqual(['value', 'value']);
  });

  it('RY1: refuses a backup rather than give an older state when its disk is nearly full', async () => {
    disk.files.capacityBytes = 512 * 1024;
    await clock.until(() => replica.log.isSpaceLow());
    await of(recovery.submit('late', DEFAULTS, 5_000, ASKER));
    expect(await of(recovery.backup())).toMatchObject({ code: 'NO_SPACE' });
    disk.files.capacityBytes = Number.POSITIVE_INFINITY;
    await clock.until(() => !replica.log.isSpaceLow());
    const backup = await of(recovery.backup());
    if (backup.kind === 'value') await backup.value.close();
    expect(backup).toMatchObject({ value: { index: replica.store.appliedIndex } });
  });
});
