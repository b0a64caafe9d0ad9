// Which key a call gets, and when a leader may use it.

import { expect, it } from 'vitest';
import {
  gateKeyedCalls,
  verdictOf,
  withKeyChanges,
} from '../../../../src/engine/scheduler/keyed-calls.ts';
import type { Run } from '../../../../src/engine/scheduler/run.ts';
import { keyExpiresMs, keyTextOf } from '../../../../src/engine/transaction/index.ts';
import { SMALL_STEP_BACK_MS } from '../../../../src/raft/index.ts';
import { KEYED, keyedInput } from '../machine/keyed-fixtures.ts';
import { KeyedLeader, REFUSAL, UNKNOWN } from './keyed-leader.ts';

const ACTION = 1;

/** The key is announced, and the call has no result. */
async function afterSendIntent() {
  const node = await new KeyedLeader().start(keyedInput([KEYED]), {
    'action 01': { kind: 'hang' },
  });
  const transaction = node.committedNow('g')!;
  const key = transaction.state.branches[ACTION]!.key!;
  return {
    transaction,
    key,
    at: { term: node.term, nowMs: key.sinceMs!, wallMs: key.sinceMs!, aheadOfWallUntilMs: 0 },
  };
}

it('a key never changes its derivation, and depends on the seed', async () => {
  const { transaction } = await afterSendIntent();
  const { definition, state } = transaction;
  const options = { ...definition.options, extensions: { keySeed: 'another' } };
  const other = { definition: { ...definition, options }, state };
  expect(keyTextOf(transaction, ACTION)).toBe('ac90fd38-8f36-4db9-a61e-d258c0aad802');
  expect(keyTextOf(other, ACTION)).not.toBe(keyTextOf(transaction, ACTION));
});

it('after an outage, a key expires by the wall clock before cluster time has caught up', async () => {
  const { transaction, key, at } = await afterSendIntent();
  const verdictAt = (term: number, wallMs: number) =>
    verdictOf(transaction, ACTION, { ...at, term, wallMs });
  // The clocks may have taken a step back that no leader notes.
  const expiresMs = keyExpiresMs(key) - SMALL_STEP_BACK_MS;
  expect(verdictAt(at.term + 1, expiresMs - 1)).toBe('call');
  expect(verdictAt(at.term + 1, expiresMs)).toBe('stuck');
  expect(verdictAt(at.term, keyExpiresMs(key))).toBe('call');
});

it('does not call while its proposal says that nothing was sent', async () => {
  const { transaction, at } = await afterSendIntent();
  const callsWith = (unsent: number[]) => {
    const advance = { kind: 'advance', results: [] } as never;
    const command = withKeyChanges(advance, { sendIntents: [], unsent });
    const run = { transaction, inflight: new Set(), outstanding: { command } } as unknown as Run;
    return gateKeyedCalls(run, [ACTION], at, () => true).call;
  };
  expect([callsWith([]), callsWith([ACTION])]).toEqual([[ACTION], []]);
});

it.each([
  ['ch/1', ['http://pay/charges/ch%2F1/refund']],
  ['..', []],
  ['.', []],
  ['', []],
])('the id "%s" leads a refund to %j', async (id, urls) => {
  const steps = [
    { action: 'http://pay/charges', compensate: 'http://pay/charges/{id}/refund' },
    { action: 'http://pay/charges', compensate: '' },
  ];
  const input = keyedInput([{ ...KEYED, compensateInputs: { id: '/id' } }, KEYED], { steps });
  const node = await new KeyedLeader().start(input, {
    'action 01': { kind: 'success', detail: JSON.stringify({ id }) },
    'action 02': REFUSAL,
    'compensate 01': UNKNOWN,
  });
  const refunds = node.caller.written.filter(({ call }) => call.op === 'compensate');
  expect(await node.status()).toBe('aborting');
  expect(refunds.map(({ call }) => call.url)).toEqual(urls);
});
