// The mark of a compensation that its barrier has skipped. test/unit/client/branch-message.test.ts has
// the handlers that send these receipts.

import { describe, expect, it } from 'vitest';
import { barrierHintsOf, effectsOf } from '../../../../src/engine/patterns/index.ts';
import { Replica, result, START_MS, sagaInput } from '../machine/fixtures.ts';
import { Workflows } from './lineage-fixtures.ts';

/** Its action has sent a message, and row 0 is the compensation that is due. */
function abortingSaga(): Replica {
  const replica = new Replica();
  replica.submit(sagaInput('g', 2));
  const results = [result(1, 'success', { receipt: '00' }), result(3, 'failure')];
  replica.advance('g', 'submitted', results, { to: 'aborting', reason: 'no', compensate: [0] });
  return replica;
}

function compensatedSaga(): Replica {
  const replica = abortingSaga();
  replica.advance('g', 'aborting', [result(0, 'success', { receipt: '01' })]);
  return replica;
}

function compensatedWorkflow(receipt?: string): Replica {
  const replica = new Workflows({ type: 'suspend', retries: [] });
  const [name, compensation] = ['debit', { url: '', payload: '' }];
  replica.work(
    'g',
    [
      { type: 'step', name, url: '', fingerprint: '', compensation },
      { type: 'result', name, status: 'succeed', data: '', receipt: '00' },
      { type: 'fail', reason: 'no' },
    ],
    [{ type: 'compensated', name, receipt }],
  );
  return replica;
}

function marksOf(replica: Replica) {
  return replica.get('g').state.branches.filter(({ details }) => details?.hasSkippedWork);
}

describe.each([
  ["the scheduler's result", compensatedSaga],
  ["a worker's event", () => compensatedWorkflow('01')],
])('BF3: %s', (_, compensated) => {
  it('marks the compensation', () => {
    const replica = compensated();
    expect(marksOf(replica)).toMatchObject([{ status: 'succeed' }]);
    expect(effectsOf(replica.get('g'))).toMatchObject([{ state: 'done' }]);
  });
});

it("BF3: only the receipt of the compensation's success counts", () => {
  const replica = abortingSaga();
  replica.advance('g', 'aborting', [result(0, 'unknown', { receipt: '01' })]);
  replica.advance('g', 'aborting', [result(0, 'success', { attempt: 2, receipt: '00' })]);
  expect(replica.get('g').state.branches[0]?.status).toBe('succeed');
  expect(marksOf(replica)).toEqual([]);
});

it("BH1: a barrier is told to expect no record of a message's receipt", () => {
  expect(barrierHintsOf(abortingSaga().get('g'), 0, START_MS)).toBeUndefined();
});
