// Which transactions leave a tombstone, what it refuses, and when it may be deleted.

import { expect, it } from 'vitest';
import { recordTimeJump } from '../../../../src/engine/execution/index.ts';
import { TOMBSTONES, tombstoneKey } from '../../../../src/engine/state/index.ts';
import {
  ACCEPTED_BEFORE,
  type TransactionInput,
} from '../../../../src/engine/transaction/index.ts';
import { bareInput, DEFAULTS, result, sagaInput } from '../machine/fixtures.ts';
import { WithHistory } from '../machine/history-fixtures.ts';
import { KEYED, keyedInput, keyedStep, restore } from '../machine/keyed-fixtures.ts';

const DAY_MS = 86_400_000;
const MIXED = keyedInput([{}, KEYED]);
const WORKFLOW = bareInput('g', { type: 'workflow', queryPrepared: 'http://app/' });

/** The transaction is stopped, and deleted four days later. */
function expired(transaction: TransactionInput): WithHistory {
  const replica = new WithHistory().expire(0);
  const events = [
    { type: 'step', name: 'a', url: 'http://a/', fingerprint: 'f', compensation: undefined },
  ] as const;
  if (transaction.type === 'saga') replica.submit(transaction);
  else
    replica.operate({ kind: 'startWorkflow', transaction, defaults: DEFAULTS, run: '0', events });
  expect(
    replica.operate({ kind: 'forceStop', gid: 'g', by: 'operator', reason: 'test' }).kind,
  ).toBe('success');
  replica.nowMs += 4 * DAY_MS;
  return replica.expire(replica.nowMs);
}

function survivesSweep(replica: WithHistory, settingMs: number): boolean {
  expect(replica.give('sweepTombstones', { expired: [tombstoneKey('g')], settingMs }).kind).toBe(
    'success',
  );
  return replica.state.keys(TOMBSTONES).length > 0;
}

it('GR1, GR3: no request under a remembered gid starts anything, or reports a failure', () => {
  const replica = expired(MIXED);
  const workflow = { transaction: WORKFLOW, defaults: DEFAULTS };
  const results = [
    replica.submit(MIXED),
    replica.submit(sagaInput('g', 1)),
    replica.submit(WORKFLOW),
    replica.prepare(bareInput('g', { type: 'tcc' })),
    replica.operate({ kind: 'prepareWorkflow', ...workflow }),
    replica.operate({ kind: 'startWorkflow', ...workflow, run: '1', events: [] }),
    replica.operate({ kind: 'abort', gid: 'g', type: '', rollbackReason: '' }),
  ];
  for (const result of results)
    expect(result).toMatchObject({ kind: 'error', code: ACCEPTED_BEFORE });
  expect(replica.placeOf('g')).not.toContain('live');
});

/** A workflow that succeeds after one step with a barrier, and is deleted four days later. */
function succeeded(): WithHistory {
  const replica = new WithHistory().expire(0);
  const events = [
    { type: 'step', name: 'a', url: 'http://a/', fingerprint: 'f', compensation: undefined },
    { type: 'result', name: 'a', status: 'succeed', data: '' },
    { type: 'complete', result: '' },
  ] as const;
  const start = { transaction: WORKFLOW, defaults: DEFAULTS, run: '0', events };
  expect(replica.operate({ kind: 'startWorkflow', ...start })).toMatchObject({ status: 'succeed' });
  replica.nowMs += 4 * DAY_MS;
  return replica.expire(replica.nowMs);
}

it('GR1: remembers every failed gid, except against the option', () => {
  const extensions = { ...MIXED.options.extensions, gidRetentionMs: DAY_MS };
  const replicas = [
    expired(sagaInput('g', 2)),
    expired(keyedInput([KEYED, KEYED])),
    expired(WORKFLOW),
    expired({ ...MIXED, options: { extensions } }),
  ];
  expect(replicas.map(({ state }) => state.keys(TOMBSTONES).length)).toEqual([1, 1, 1, 0]);
  expect(replicas[0]?.submit(sagaInput('g', 2))).toMatchObject({ code: ACCEPTED_BEFORE });
});

it.each([
  ['without a key costs no disk', sagaInput('g', 1), 0],
  ['with a key is remembered', keyedInput([KEYED]), 1],
])('GR1: the gid of a successful saga %s', (_, saga, count) => {
  const replica = new WithHistory().expire(0);
  replica.submit(saga);
  replica.advance('g', 'submitted', [result(1, 'success')], { to: 'succeed' });
  expect(replica.get('g').state.status).toBe('succeed');
  expect(replica.state.keys(TOMBSTONES)).toHaveLength(count);
});

const ATTEMPT = `m.${'a'.repeat(22)}`;

it.each([
  ['whose sender has chosen its gid is remembered', 'm', { defaults: '1.0' }, 1],
  ['of a dtm client is remembered, whatever its gid', ATTEMPT, {}, 1],
  ['that is the attempt of a commit costs no disk', ATTEMPT, { defaults: '1.0' }, 0],
] as const)('GR1: a failed message %s', (_, gid, extensions, count) => {
  const replica = new WithHistory().expire(0);
  const message = { type: 'msg', queryPrepared: 'http://app/', options: { extensions } } as const;
  replica.prepare(sagaInput(gid, 1, message));
  replica.operate({ kind: 'forceStop', gid, by: 'operator', reason: 'test' });
  expect(replica.get(gid).state.status).toBe('failed');
  expect(replica.state.keys(TOMBSTONES)).toHaveLength(count);
});

it('GR2: the gid of a workflow with barriers is free for a plain saga, and not for keys', () => {
  const replica = succeeded();
  expect([replica.submit(MIXED).kind, replica.submit(sagaInput('g', 1)).kind]).toEqual([
    'error',
    'success',
  ]);
});

it('keeps such a tombstone for 30 days in a cluster without keys', () => {
  const replica = succeeded();
  expect(survivesSweep(replica, 100 * DAY_MS)).toBe(true);
  replica.nowMs += 27 * DAY_MS;
  expect(survivesSweep(replica, 100 * DAY_MS)).toBe(false);
});

it('does not count a jump of the clock towards the retention of a tombstone', () => {
  const replica = expired(MIXED);
  replica.nowMs += 500 * DAY_MS;
  recordTimeJump(replica.state, { toMs: replica.nowMs, byMs: 500 * DAY_MS });
  replica.nowMs += 96 * DAY_MS - 1;
  expect(survivesSweep(replica, 100 * DAY_MS)).toBe(true);
  replica.nowMs += 1_001;
  expect(survivesSweep(replica, 100 * DAY_MS)).toBe(false);
});

it('GR1: a restored workflow that may have used barriers in the old cluster is remembered', () => {
  const replica = new WithHistory().expire(0);
  const start = { transaction: WORKFLOW, defaults: DEFAULTS, run: '0', events: [keyedStep('a')] };
  replica.operate({ kind: 'startWorkflow', ...start });
  restore(replica.state, replica.nowMs, () => {
    replica.operate({ kind: 'forceStop', gid: 'g', by: 'operator', reason: 'test' });
  });
  expect(replica.state.keys(TOMBSTONES)).toEqual([tombstoneKey('g')]);
});
