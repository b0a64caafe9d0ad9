// A failed transaction whose record may lack steps does not have the outcome `none`.

import { expect, it } from 'vitest';
import { repairTransaction } from '../../../../src/engine/admin/index.ts';
import {
  effectsOf,
  leavesOnlyUncompensated,
  outcomeOf,
} from '../../../../src/engine/patterns/index.ts';
import { FROZEN } from '../../../../src/engine/transaction/index.ts';
import { bareInput, DAY_MS, DEFAULTS, Replica, sagaInput } from '../machine/fixtures.ts';
import { restore } from '../machine/keyed-fixtures.ts';
import { propose } from '../repairs/operated-replica.ts';

it.each([
  sagaInput('g', 1),
  sagaInput('g', 1, { type: 'msg', queryPrepared: 'http://app/' }),
  bareInput('g', { type: 'tcc' }),
  bareInput('g', { type: 'xa' }),
])('the old cluster may have had the submit of a prepared $type', (input) => {
  const outcomes = [false, true].map((isRestored) => {
    const node = new Replica();
    node.prepare(input);
    if (isRestored) restore(node.state, node.nowMs, () => undefined);
    node.nowMs += 8 * DAY_MS;
    if (input.type === 'saga') node.advance('g', 'prepared', [], { to: 'failed', reason: 'old' });
    else propose(node, repairTransaction, { action: 'abort', gid: 'g' });
    return outcomeOf(node.get('g'));
  });
  expect(outcomes).toEqual(['none', 'unknown']);
});

it('the client of a stopped dtm workflow may have run a step that it has not recorded', () => {
  const node = new Replica();
  const transaction = bareInput('g', { type: 'workflow', queryPrepared: 'http://app/' });
  node.operate({ kind: 'prepareWorkflow', transaction, defaults: DEFAULTS });
  propose(node, repairTransaction, { action: 'force-stop', gid: 'g' });
  expect(effectsOf(node.get('g'))).toEqual([{ gid: 'g', step: '*', state: 'in_doubt' }]);
});

it.each([
  ['abort', false, true],
  ['abort', true, false],
  ['force-stop', false, false],
] as const)(
  'after %s (restored: %s), a TCC leaves only its branch without a cancel: %s',
  (action, isRestored, expected) => {
    const node = new Replica();
    node.prepare(bareInput('g', { type: 'tcc' }));
    for (const [at, cancel] of ['', 'http://app/cancel'].entries()) {
      const registration = { kind: 'tcc', confirm: '', cancel } as const;
      node.operate({
        kind: 'registerBranch',
        gid: 'g',
        branchId: `0${at}`,
        registration,
        payload: new Uint8Array(),
      });
    }
    if (isRestored) restore(node.state, node.nowMs, () => undefined);
    propose(node, repairTransaction, { action, gid: 'g' });
    expect(outcomeOf(node.get('g'))).toBe('unknown');
    expect(leavesOnlyUncompensated(node.get('g'))).toBe(expected);
  },
);

it('the client of an expired dtm workflow may have run a step that it has not recorded', () => {
  const node = new Replica();
  const transaction = bareInput('g', { type: 'workflow' });
  node.operate({ kind: 'prepareWorkflow', transaction, defaults: DEFAULTS });
  node.nowMs += 8 * DAY_MS;
  node.advance('g', 'prepared', [], { to: 'failed', reason: FROZEN.expiredWithoutCallback });
  expect(effectsOf(node.get('g'))).toEqual([{ gid: 'g', step: '*', state: 'in_doubt' }]);
});
