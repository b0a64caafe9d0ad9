// What `wait_result` returns, by type and by how the last call ended (docs/internals/protocol.md §5.4).

import { describe, expect, it } from 'vitest';
import { dtmKindOf, type Transaction } from '../../../../src/engine/transaction/index.ts';
import { waitReply } from '../../../../src/server/dtm/wait-reply.ts';
import type { Reply } from '../../../../src/server/listener/reply.ts';
import { transaction } from '../fakes.ts';

type State = Transaction['state'];
type Outcome = State['branches'][number]['firstAttempts'][number]['outcome'];

const AT_MS = Date.UTC(2026, 0, 5);
const CAUSE = 'no such table: accounts';
const LONG = new RegExp(
  `^your http/grpc result should be specified as in:\\nhttps?://\\S+\\nunkown result will be retried: ${CAUSE}`,
);

/** A transaction whose one row of the direction has ended so. */
function stuck(
  type: 'saga' | 'tcc' | 'xa' | 'msg',
  status: 'submitted' | 'aborting',
  outcome: Outcome | undefined,
  detail = CAUSE,
): Transaction {
  const { definition, state } = transaction({ type, status, finishTimeMs: undefined });
  const forward = { saga: 'action', tcc: 'confirm', xa: 'commit', msg: 'action' } as const;
  const backward = { saga: 'compensate', tcc: 'cancel', xa: 'rollback', msg: 'action' } as const;
  const op = (status === 'submitted' ? forward : backward)[type];
  const row = state.branches[1];
  if (row === undefined) throw new Error('no row');
  const attempt = { attempt: 1, term: 1, atMs: AT_MS, durationMs: 3, retryAtMs: AT_MS };
  const called = outcome === undefined ? [] : [{ ...attempt, outcome, detail }];
  return {
    definition: {
      ...definition,
      type,
      kind: dtmKindOf(type),
      steps: [],
      branches: [{ branchId: '01', op, url: 'http://a/x', payload: undefined }],
    },
    state: {
      ...state,
      branches: [
        {
          ...row,
          status: 'prepared',
          isUndoRequired: true,
          attemptCount: called.length,
          firstAttempts: called,
          finishTimeMs: undefined,
          retryAtMs: outcome === undefined ? undefined : AT_MS + 10_000,
        },
      ],
    },
  };
}

function notFinished(stands: Transaction, waited: 'submit' | 'abort'): Reply {
  return waitReply({ kind: 'notFinished', transaction: stands }, 'pay-7', waited);
}

function timedOut(stands: Transaction, waited: 'submit' | 'abort'): Reply {
  return waitReply({ kind: 'timedOut', transaction: stands }, 'pay-7', waited);
}

function final(changes: Partial<State>, waited: 'submit' | 'abort'): Reply {
  return waitReply({ kind: 'final', transaction: transaction(changes) }, 'pay-7', waited);
}

const UNKNOWN = { kind: 'error', code: 'OUTCOME_UNKNOWN', gid: 'pay-7' };
const ONGOING = { kind: 'ongoing', message: 'ONGOING' };
const GOES_ON = {
  submitted: 'the transaction goes on and may still succeed',
  aborting: 'the rollback goes on',
};
const NEXT = 'the next call is made by 2026-01-05T00:00:10.000Z';
const notYet = (op: string) =>
  `${op} of branch 01: it answered that it has not finished yet: ${CAUSE}`;

describe.each(['tcc', 'xa'] as const)('5.4: waiting for %s', (type) => {
  describe.each([
    ['submit', 'submitted'],
    ['abort', 'aborting'],
  ] as const)('after %s', (waited, status) => {
    it('5.4.2: a branch that is ongoing is answered ONGOING, with why, what goes on, and until when', () => {
      const stands = stuck(type, status, 'ongoing');
      const op = stands.definition.branches[0]?.op ?? '';
      const detail = `${notYet(op)}; ${GOES_ON[status]}; ${NEXT}`;
      expect(notFinished(stands, waited)).toEqual({ ...ONGOING, detail });
    });

    it('12.42: a branch that is still running when time is up is answered as unknown', () => {
      expect(timedOut(stuck(type, status, undefined), waited)).toMatchObject(UNKNOWN);
    });

    it('5.4.3: an unknown error is a plain error with the cause', () => {
      const reply = notFinished(stuck(type, status, 'unknown'), waited);
      expect(reply).toMatchObject({ kind: 'error', code: undefined });
      expect('message' in reply && reply.message).toMatch(LONG);
    });

    it('5.4.4, 12.52: a failure that is retried is FAILURE only in a rollback', () => {
      const reply = notFinished(stuck(type, status, 'failure'), waited);
      const rollback = {
        kind: 'failure',
        message: expect.stringMatching(/ accounts FAILURE$/) as unknown,
      };
      expect(reply).toMatchObject(waited === 'abort' ? rollback : ONGOING);
    });
  });

  it('5.4.1: everything done is a success', () => {
    expect(final({ type, status: 'succeed' }, 'submit')).toMatchObject({ kind: 'success' });
    const rolledBack = { type, status: 'failed', rollbackReason: 'stock gone' } as const;
    expect(final(rolledBack, 'abort')).toMatchObject({ kind: 'success' });
  });

  it.each(['submit', 'abort'] as const)('a forced stop meanwhile is no success of %s', (waited) => {
    const forced = { by: 'ops', reason: '' };
    const rollbackReason = 'force stopped by ops';
    expect(final({ type, status: 'failed', forced, rollbackReason }, waited)).toEqual({
      kind: 'failure',
      message: 'force stopped by ops FAILURE',
      status: 'failed',
      outcome: 'unknown',
    });
  });
});

describe('5.4: waiting for a message', () => {
  it('5.4.2: a branch that is ongoing is not finished', () => {
    const ongoing = notFinished(stuck('msg', 'submitted', 'ongoing'), 'submit');
    const detail = `${notYet('action')}; ${GOES_ON.submitted}; ${NEXT}`;
    expect(ongoing).toEqual({ ...ONGOING, detail, status: 'submitted', outcome: 'unknown' });
  });

  it('5.4.3, 5.4.4: an unknown error is a plain error, and a failure is ONGOING', () => {
    const unknown = notFinished(stuck('msg', 'submitted', 'unknown'), 'submit');
    expect(unknown).toMatchObject({ kind: 'error', code: undefined });
    const failure = notFinished(stuck('msg', 'submitted', 'failure'), 'submit');
    expect(failure).toMatchObject(ONGOING);
  });
});

describe('P7: a wait that lost its leader', () => {
  it('is unknown, whatever was waited for', () => {
    for (const waited of ['submit', 'abort'] as const) {
      const reply = waitReply({ kind: 'unknown', message: 'no leader' }, 'pay-7', waited);
      expect(reply).toMatchObject({ kind: 'error', code: 'OUTCOME_UNKNOWN' });
    }
  });
});

describe('P7: a wait that no service has ended', () => {
  describe.each(['saga', 'msg', 'tcc', 'xa'] as const)('of a %s', (type) => {
    it.each([undefined, 'ongoing', 'unknown', 'failure'] as const)(
      'is unknown when it runs out, also if an earlier call ended as %s',
      (outcome) => {
        expect(timedOut(stuck(type, 'submitted', outcome), 'submit')).toMatchObject(UNKNOWN);
      },
    );

    it('is unknown if it was parked before any call, and an error if the egress policy refused the call', () => {
      expect(notFinished(stuck(type, 'submitted', undefined), 'submit')).toMatchObject(UNKNOWN);
      const denied = stuck(type, 'submitted', 'unknown', 'refused by the egress policy: no');
      expect(notFinished(denied, 'submit')).toMatchObject({ kind: 'error', code: undefined });
    });
  });

  it('is a failure for a saga whose rollback is decided', () => {
    expect(timedOut(stuck('saga', 'aborting', undefined), 'submit').kind).toBe('failure');
  });
});
