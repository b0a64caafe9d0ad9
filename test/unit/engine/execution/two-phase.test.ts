// TCC and XA as clients ask for them: prepare, submit, abort, in every state. Names begin with the
// number of the statement in docs/internals/protocol.md that they check.

import { describe, expect, test } from 'vitest';
import { blockersOf, describeTransaction } from '../../../../src/engine/descriptions/index.ts';
import { activeRange } from '../../../../src/engine/state/index.ts';
import { bareInput, DEFAULTS, Replica, result } from '../machine/fixtures.ts';
import { abort, bare, finish, message, prepared, register } from './two-phase-fixtures.ts';

const STRICT = { ...DEFAULTS, strictResubmit: true };

describe.each(['tcc', 'xa'] as const)('%s', (type) => {
  test('1.4: a prepare creates it without rows, and is repeatable', () => {
    const replica = new Replica();
    expect(message(replica.prepare(bare(type)))).toBe('success');
    expect(message(replica.prepare(bare(type)))).toBe('success');
    expect(replica.get('g').definition.branches).toEqual([]);
    expect(replica.get('g').state.status).toBe('prepared');
  });

  test('5.5.1: a prepared one is due at its own limit, by default at TimeoutToFail', () => {
    const replica = new Replica();
    replica.prepare(bare(type));
    expect(replica.get('g').state.dueMs).toBe(replica.nowMs + 35_000);
    replica.prepare(bareInput('h', { type, options: { timeoutToFailS: 3 } }));
    expect(replica.get('h').state.dueMs).toBe(replica.nowMs + 3000);
  });

  test('5.1.6: a bare submit without any prepare is accepted, branchless, and may succeed at once', () => {
    const replica = new Replica();
    expect(message(replica.submit(bare(type)))).toBe('success');
    replica.advance('g', 'submitted', [], { to: 'succeed' });
    expect(replica.get('g').state.status).toBe('succeed');
    expect(replica.state.keys(activeRange())).toHaveLength(0);
  });

  test('5.2.5, 11.12: each branch adds two rows, backward first', () => {
    const { definition, state } = prepared(type).get('g');
    const shown = definition.branches.map(({ branchId, op, url }) => `${branchId} ${op} ${url}`);
    expect(shown).toEqual(
      type === 'tcc'
        ? [
            '01 cancel http://s01/undo',
            '01 confirm http://s01/ok',
            '02 cancel http://s02/undo',
            '02 confirm http://s02/ok',
          ]
        : [
            '01 rollback http://s01/xa',
            '01 commit http://s01/xa',
            '02 rollback http://s02/xa',
            '02 commit http://s02/xa',
          ],
    );
    expect(state.branches.map(({ status }) => status)).toEqual(Array(4).fill('prepared'));
  });

  test('5.3.1: a bare submit keeps the registered rows, and what it gives besides overrides', () => {
    const replica = prepared(type, { timeoutToFailS: 60, branchHeaders: { a: '1' } });
    const before = replica.get('g').definition;
    replica.nowMs += 500;
    const given = { retryIntervalS: 2 };
    expect(message(replica.submit(bare(type, { options: given })))).toBe('success');
    const { definition, state } = replica.get('g');
    expect(definition.branches).toEqual(before.branches);
    expect(definition.payloads).toEqual(before.payloads);
    expect(definition.timeoutMs).toBe(60_000);
    expect(definition.options.branchHeaders).toEqual({ a: '1' });
    expect(state.branches.map(({ intervalMs }) => intervalMs)).toEqual(Array(4).fill(2000));
    expect(state).toMatchObject({ status: 'submitted', acceptedTerm: 1 });
    expect(state.updateTimeMs - state.createTimeMs).toBe(500);
  });

  test('12.1: a second submit keeps rows and progress, so that no confirm or commit is skipped', () => {
    const replica = prepared(type);
    replica.submit(bare(type));
    replica.advance('g', 'submitted', [result(1, 'success')]);
    expect(message(replica.submit(bare(type)))).toBe('success');
    expect(replica.rows('g')).toBe('prepared succeed prepared prepared');
    replica.advance('g', 'submitted', [], { to: 'succeed' });
    expect(replica.get('g').state.status).toBe('submitted');
  });

  test('12.41: a submit of one that succeeded is a success, unless dtm’s answer is asked for', () => {
    const replica = prepared(type);
    replica.submit(bare(type));
    finish(replica);
    expect(message(replica.submit(bare(type)))).toBe('success');
    expect(message(replica.submit(bare(type), STRICT))).toBe(
      "failure: current status 'succeed', cannot sumbmit. FAILURE",
    );
  });

  test('12.12: a submit that states another type commits nothing, however strict', () => {
    for (const defaults of [DEFAULTS, STRICT]) {
      const replica = prepared(type);
      for (const other of ['saga', 'msg', type === 'tcc' ? 'xa' : 'tcc'] as const) {
        const submit = bareInput('g', { type: other });
        expect(message(replica.submit(submit, defaults))).toBe(
          "failure: current status 'prepared', cannot sumbmit. FAILURE",
        );
      }
      expect(replica.get('g').state.status).toBe('prepared');
    }
  });

  test('1.4: a submit of one that rolls back, or has, is a failure with the stored reason', () => {
    const replica = prepared(type);
    abort(replica, type, 'stock gone');
    expect(message(replica.submit(bare(type)))).toBe(
      "failure: current status 'aborting', cannot sumbmit. stock gone FAILURE",
    );
    finish(replica);
    expect(message(replica.submit(bare(type)))).toBe(
      "failure: current status 'failed', cannot sumbmit. stock gone FAILURE",
    );
  });

  test('11.6: a submit that states the other type is refused', () => {
    const replica = prepared(type);
    const other = type === 'tcc' ? 'xa' : 'tcc';
    expect(message(replica.submit(bare(other)))).toBe(
      "failure: current status 'prepared', cannot sumbmit. FAILURE",
    );
  });

  test('1.4: an abort rolls back, keeps the reason exactly, and wants every backward row', () => {
    const replica = prepared(type);
    expect(message(abort(replica, type, 'stock gone. FAILURE '))).toBe('success');
    const { state } = replica.get('g');
    expect(state.status).toBe('aborting');
    expect(state.rollbackReason).toBe('stock gone. FAILURE ');
    expect(state.branches.map(({ isUndoRequired }) => isUndoRequired)).toEqual([
      true,
      false,
      true,
      false,
    ]);
  });

  test('12.24: an abort of one that rolls back is a success, and hurries its attempts', () => {
    const replica = prepared(type);
    abort(replica, type, 'first');
    replica.advance('g', 'aborting', [result(2, 'unknown')]);
    expect(replica.get('g').state.dueMs).toBe(replica.nowMs + 10_000);
    expect(message(abort(replica, type))).toBe('success');
    expect(replica.get('g').state).toMatchObject({
      status: 'aborting',
      rollbackReason: 'first',
      dueMs: replica.nowMs,
    });
    expect(message(abort(replica, type, 'second'))).toBe('success');
    expect(replica.get('g').state.rollbackReason).toBe('second');
  });

  test('P6: an abort of one that ended by abort is a success, unless dtm’s answer is asked for', () => {
    const replica = prepared(type);
    abort(replica, type);
    finish(replica);
    expect(replica.get('g').state.status).toBe('failed');
    expect(message(abort(replica, type))).toBe('success');
    expect(message(abort(replica, type, '', true))).toBe(
      `failure: trans type: '${type}' current status 'failed', cannot abort. FAILURE`,
    );
  });

  test('an abort of one that was stopped by force is refused: nothing was rolled back', () => {
    const replica = prepared(type);
    replica.operate({ kind: 'forceStop', gid: 'g', by: 'ops', reason: '' });
    expect(message(abort(replica, type))).toBe(
      `failure: trans type: '${type}' current status 'failed', cannot abort. FAILURE`,
    );
  });

  test('P3: after a forced stop it says which branches were not undone', () => {
    const replica = prepared(type);
    abort(replica, type);
    replica.advance('g', 'aborting', [result(2, 'success')]);
    replica.operate({ kind: 'forceStop', gid: 'g', by: 'ops', reason: '' });
    expect(describeTransaction(replica.get('g'), replica.nowMs).notUndone).toEqual(['01']);
  });

  test('P4: what it waits for is named', () => {
    const replica = prepared(type);
    const description = () => describeTransaction(replica.get('g'), replica.nowMs);
    expect(description()).toMatchObject({ waitingFor: 'its submit or abort', notUndone: [] });
    replica.submit(bare(type));
    const row = type === 'tcc' ? 3 : 1;
    replica.advance('g', 'submitted', [result(row, 'unknown')]);
    expect(blockersOf(replica.get('g'), replica.nowMs)).toHaveLength(1);
    expect(description().waitingFor).toMatch(/^the next attempt of (confirm 02|commit 01)$/);
  });

  test('P3: an abort of what is submitted or has succeeded is refused (TW1)', () => {
    const replica = prepared(type);
    replica.submit(bare(type));
    for (const status of ['submitted', 'succeed']) {
      expect(message(abort(replica, type))).toBe(
        `failure: trans type: '${type}' current status '${status}', cannot abort. FAILURE`,
      );
      finish(replica);
    }
  });

  test('12.12: an abort must state the stored type (TQ3)', () => {
    const replica = prepared(type);
    for (const stated of ['', 'saga', 'workflow', type === 'tcc' ? 'xa' : 'tcc']) {
      expect(message(abort(replica, stated))).toBe(
        `failure: trans type: '${type}' current status 'prepared', cannot abort. FAILURE`,
      );
    }
    expect(replica.get('g').state.status).toBe('prepared');
  });

  test('11.7: an abort answers with the wait_result that was stored', () => {
    const replica = prepared(type, { waitResult: true });
    expect(abort(replica, type)).toMatchObject({ kind: 'success', waitResult: true });
  });

  test('5.5.2: a timeout is believed only of a prepared one whose limit has passed', () => {
    const replica = prepared(type);
    const reason = 'Timeout after 35 seconds';
    const decision = { to: 'aborting', reason, compensate: [] } as const;
    replica.advance('g', 'prepared', [], decision);
    expect(replica.get('g').state.status).toBe('prepared');
    replica.nowMs += 35_000;
    replica.submit(bare(type));
    replica.advance('g', 'submitted', [], decision);
    expect(replica.get('g').state.status).toBe('submitted');
  });

  test('12.14: a timeout rolls back with the effective limit as its reason', () => {
    const replica = prepared(type);
    replica.nowMs += 35_000;
    const reason = 'Timeout after 35 seconds';
    replica.advance('g', 'prepared', [], { to: 'aborting', reason, compensate: [] });
    const { state } = replica.get('g');
    expect(state).toMatchObject({ status: 'aborting', rollbackReason: reason });
    expect(state.branches.map(({ isUndoRequired }) => isUndoRequired)).toEqual([
      true,
      false,
      true,
      false,
    ]);
  });

  test('P3: it ends only when every row of its direction has succeeded', () => {
    const forward = prepared(type);
    forward.submit(bare(type));
    forward.advance('g', 'submitted', [result(3, 'success')], { to: 'succeed' });
    expect(forward.get('g').state.status).toBe('submitted');
    const backward = prepared(type);
    abort(backward, type);
    backward.advance('g', 'aborting', [result(2, 'success')], { to: 'failed', reason: '' });
    expect(backward.get('g').state.status).toBe('aborting');
  });

  test('5.9.3: a failure does not end a row', () => {
    const replica = prepared(type);
    replica.submit(bare(type));
    replica.advance('g', 'submitted', [result(3, 'failure')]);
    expect(replica.rows('g')).toBe('prepared prepared prepared prepared');
    expect(replica.get('g').state.branches[3]).toMatchObject({ attemptCount: 1, unknownCount: 1 });
  });

  test('12.25: a result that arrives after a forced stop is recorded', () => {
    const replica = prepared(type);
    replica.submit(bare(type));
    replica.operate({ kind: 'forceStop', gid: 'g', by: 'ops', reason: '' });
    replica.advance('g', 'submitted', [result(3, 'success')], { to: 'succeed' });
    expect(replica.rows('g')).toBe('prepared prepared prepared succeed');
    expect(replica.get('g').state.status).toBe('failed');
  });
});

describe.each(['tcc', 'xa'] as const)('the branch count of %s', (type) => {
  test.each([2, 3])('%i covers both branches', (branchCount) => {
    expect(message(prepared(type).submit(bare(type, { branchCount })))).toBe('success');
  });

  const withBranch = (id: string) => {
    const replica = prepared(type);
    expect(message(register(replica, type, id))).toBe('success');
    return replica;
  };

  test.each(['0201', '42af'])('2 covers the branch %s', (id) => {
    expect(message(withBranch(id).submit(bare(type, { branchCount: 2 })))).toBe('success');
  });

  test('a second attempt is aborted only if it finds a nested branch, and sends a count', () => {
    const counted = bare(type, { branchCount: 0 });
    expect(message(prepared(type).prepare(counted))).toBe('success');
    const replica = withBranch('0101');
    expect(message(replica.prepare(bare(type)))).toBe('success');
    expect(message(replica.prepare(counted))).toContain("'aborting', cannot prepare");
  });

  test.each([
    [0, '01'],
    [1, '02'],
  ])('%i aborts it because of branch %s', (branchCount, id) => {
    const replica = prepared(type);
    expect(message(replica.submit(bare(type, { branchCount })))).toContain(
      `branch ${id} is from another attempt`,
    );
    expect(replica.get('g').state.status).toBe('aborting');
  });
});

test.each([DEFAULTS, STRICT])(
  'a repeated submit does not ignore a new concurrency key',
  (defaults) => {
    const replica = prepared('tcc');
    replica.submit(bare('tcc'));
    const keyed = bare('tcc', { options: { extensions: { concurrencyKey: 'k' } } });
    expect(message(replica.submit(keyed, defaults))).toContain('without this concurrency_key');
  },
);
