// A transaction that is stuck says why: in query, in all, and to whoever waits for it.

import { describe, expect, it } from 'vitest';
import type { Transaction } from '../../../../src/engine/transaction/index.ts';
import { saga, testApi, transaction } from '../fakes.ts';

const AT_MS = Date.UTC(2026, 0, 5, 2, 0, 2);
const CREATED = 'POST /orders answered 201; only 200 means done';

type Outcome = 'success' | 'failure' | 'ongoing' | 'unknown';

/** The saga of the example in docs/internals/protocol.md §1.5, whose action was called twice and ended so. */
function called(
  outcome: Outcome,
  detail: string,
  changes: Partial<Transaction['state']> = {},
): Transaction {
  const { definition, state } = transaction({
    status: 'submitted',
    finishTimeMs: undefined,
    ...changes,
  });
  const attempt = { attempt: 2, term: 1, atMs: AT_MS, durationMs: 3, outcome, detail };
  const [compensation, action] = state.branches;
  if (compensation === undefined || action === undefined) throw new Error('no rows');
  const row = {
    ...action,
    status: 'prepared' as const,
    finishTimeMs: undefined,
    attemptCount: 2,
    retryAtMs: AT_MS + 20_000,
    firstAttempts: [{ ...attempt, retryAtMs: AT_MS + 20_000 }],
  };
  return { definition, state: { ...state, branches: [compensation, row] } };
}

async function queried(value: Transaction) {
  const { coordinator, get } = testApi();
  coordinator.stored = { kind: 'value', value };
  coordinator.page = { kind: 'value', value: { transactions: [value], nextPosition: '' } };
  const { json } = await get('/api/dtmsvr/query?gid=pay-7');
  const listed = (await get('/api/dtmsvr/all')).json.transactions?.[0];
  expect(listed).toEqual(json.transaction);
  const { branches } = json as unknown as { branches: readonly object[] };
  return { transaction: json.transaction, branches };
}

describe('a stuck transaction in query and all', () => {
  it('shows the attempts, the last error and the next try of the branch, and what it waits for', async () => {
    const { transaction: shown, branches } = await queried(called('unknown', CREATED));
    expect(branches[1]).toMatchObject({
      attempt_count: 2,
      last_error: CREATED,
      next_attempt_time: '2026-01-05T10:00:22+08:00',
    });
    expect(branches[0]).not.toHaveProperty('attempt_count');
    expect(shown).toMatchObject({
      waiting_for: expect.stringContaining('01') as unknown,
      last_error: `action of branch 01: ${CREATED}`,
    });
  });

  it('has none of this once it succeeded at the first attempt', async () => {
    const { transaction: shown, branches } = await queried(transaction());
    for (const view of [shown, ...branches]) {
      for (const key of ['waiting_for', 'last_error', 'attempt_count', 'next_attempt_time']) {
        expect(view).not.toHaveProperty(key);
      }
    }
  });

  it.each([
    ['ongoing', '', 'it answered that it has not finished yet'],
    ['ongoing', '{"wait":1}', 'it answered that it has not finished yet: {"wait":1}'],
    ['failure', 'no', 'it answered that it failed, but action is called until it succeeds: no'],
  ] as const)('puts an answer that is %s into words', async (outcome, detail, text) => {
    const { branches } = await queried(called(outcome, detail));
    expect(branches[1]).toMatchObject({ last_error: text });
  });

  it('still says what went wrong when it was given up', async () => {
    const { transaction: shown } = await queried(
      called('unknown', CREATED, { status: 'failed', rollbackReason: 'Timeout after 35 seconds' }),
    );
    expect(shown).toMatchObject({ last_error: `action of branch 01: ${CREATED}` });
    expect(shown).not.toHaveProperty('waiting_for');
  });

  it('names the branches that nobody undid after a forced stop', async () => {
    const forced = { by: 'ops', reason: '' };
    const { transaction: shown } = await queried(
      called('unknown', CREATED, { status: 'failed', forced }),
    );
    expect(shown).toMatchObject({ not_undone: ['01'] });
  });
});

describe('who waits for a stuck transaction', () => {
  it('reads dtm’s words, and beside them what the branch answered', async () => {
    const { coordinator, post, rpc } = testApi();
    coordinator.wait = { kind: 'notFinished', transaction: called('unknown', CREATED) };
    const goesOn = 'the transaction goes on and may still succeed; the next call is made by';
    const detail = expect.stringContaining(`action of branch 01: ${CREATED}; ${goesOn}`) as string;
    const waiting = saga({ wait_result: true });
    expect(await post('submit', waiting)).toMatchObject({
      status: 425,
      json: { dtm_result: 'ONGOING', message: 'ONGOING', detail },
    });
    const call = { jsonrpc: '2.0', id: 1, method: 'submit', params: waiting };
    expect((await rpc(call)).json.error).toEqual({
      code: -32_603,
      message: 'ONGOING',
      data: { detail },
    });
  });

  it('P7: is not told by a quoted answer that it has failed', async () => {
    const { coordinator, post, rpc } = testApi();
    const said = 'POST /FAILURE answered 500; only 200 means done';
    coordinator.wait = { kind: 'notFinished', transaction: called('unknown', said) };
    const waiting = saga({ wait_result: true });
    const call = { jsonrpc: '2.0', id: 1, method: 'submit', params: waiting };
    for (const { text } of [await post('submit', waiting), await rpc(call)]) {
      expect(text).not.toContain('FAILURE');
      expect(text).toContain('AILURE answered 500');
    }
  });
});
