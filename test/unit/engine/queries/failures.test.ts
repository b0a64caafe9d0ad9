// Why a transaction has failed, and the filters by that and by the status that is shown.

import { describe, expect, it } from 'vitest';
import { repairTransaction } from '../../../../src/engine/admin/index.ts';
import {
  failureOf,
  indexedStatusesOf,
  matches,
  type TransactionFilter,
  unfinishedOf,
} from '../../../../src/engine/descriptions/index.ts';
import type { Call } from '../../../../src/server/admin/call.ts';
import { checkedFilter } from '../../../../src/server/admin/filters.ts';
import { summaryView } from '../../../../src/server/admin/transaction-views.ts';
import { SUSPEND, Workflows } from '../execution/lineage-fixtures.ts';
import { Replica, result, sagaInput } from '../machine/fixtures.ts';
import { propose } from '../repairs/operated-replica.ts';

function rollingBack(reason: string): Replica {
  const node = new Replica();
  node.submit(sagaInput('g', 2));
  const results = [result(1, 'success'), result(3, 'failure')];
  node.advance('g', 'submitted', results, { to: 'aborting', reason, compensate: [0, 2] });
  return node;
}

const REFUSED = 'url:http://s1/do?token=secret return failed: no funds FAILURE';
const isMatch = (node: Replica, filter: TransactionFilter): boolean =>
  matches(filter, node.get('g'), node.nowMs) &&
  indexedStatusesOf(filter).includes(node.get('g').state.status);

describe('a failure', () => {
  it.each([
    [REFUSED, 'refused', '02'],
    ['Timeout after 35 seconds', 'timeout', undefined],
    ['RetryCount is greater than RetryLimit, RetryLimit: 3', 'exhausted', undefined],
    ['aborted by ann: why', 'cancelled', undefined],
  ])('of a saga with the reason %s is %s', (reason, kind, step) => {
    expect(failureOf(rollingBack(reason).get('g'))).toMatchObject({ kind, step });
  });

  it.each([
    ['failed: no stock', { kind: 'failed', reason: 'no stock' }],
    ['refused: step pay was refused', { kind: 'refused', step: 'pay' }],
    ['exhausted: step pay has no result', { kind: 'exhausted', step: 'pay' }],
  ])('of a workflow with the reason %s is %j', (reason, expected) => {
    const node = new Workflows({ type: 'fail', reason }, SUSPEND);
    expect(failureOf(node.get('g'))).toMatchObject(expected);
  });

  it('is a force stop, whatever began the rollback', () => {
    const node = rollingBack(REFUSED);
    propose(node, repairTransaction, { action: 'force-stop', gid: 'g' });
    expect(failureOf(node.get('g'))).toMatchObject({ kind: 'stopped', reason: 'no funds' });
  });

  it('TV1: has its reason shown and searched only with payload:read', () => {
    const node = rollingBack(REFUSED);
    const calm = { isQuarantined: false, holdOf: () => undefined, isThrottled: () => false };
    const shown = (showsTexts: boolean) =>
      summaryView(node.get('g'), { nowMs: node.nowMs, ...calm }, showsTexts).failure?.reason;
    expect([shown(false), shown(true)]).toEqual([null, 'no funds']);
    const viewer = { may: () => false } as unknown as Call;
    expect(() => checkedFilter({ failureText: 'secret' }, viewer)).toThrow('payload:read');
  });
});

describe('a filter', () => {
  it.each<[TransactionFilter, boolean]>([
    [{ failureKind: 'refused' }, true],
    [{ failureKind: 'refused', failureText: 'no funds' }, true],
    [{ failureKind: 'timeout', failureText: 'no funds' }, false],
    [{ failureText: 'no stock' }, false],
  ])('by the failure %j matches a refused saga: %s', (filter, expected) => {
    expect(isMatch(rollingBack(REFUSED), filter)).toBe(expected);
  });

  it('by a failure never matches a running transaction, whatever reason its client has sent', () => {
    const node = new Replica();
    node.submit(sagaInput('g', 1, { rollbackReason: 'no funds' }));
    expect(matches({ failureText: 'no funds' }, node.get('g'), node.nowMs)).toBe(false);
  });

  it('finds a workflow by the status that is shown, and by the stored one', () => {
    const node = new Workflows({ type: 'sleep', name: 'nap', durationMs: 60_000 }, SUSPEND);
    const found = (['sleeping', 'prepared', 'running', 'waiting'] as const).filter((status) =>
      isMatch(node, unfinishedOf({ statuses: [status] })),
    );
    expect(found).toEqual(['sleeping', 'prepared']);
  });
});
