import { expect, it } from 'vitest';
import { type End, Ledger } from '../../cluster/soak/load/ledger.ts';

const LEGS = {
  debit: { transfer: 't', account: 1, cents: -5, isRefused: false },
  credit: { transfer: 't', account: 2, cents: 5, isRefused: false },
};

/** Each step is an end, or a call such as `action debit`, optionally with another branch id. */
function play(steps: string) {
  const problems: string[] = [];
  const ledger = new Ledger((problem) => problems.push(problem));
  ledger.open('t', Object.values(LEGS));
  for (const step of steps.split(', ')) {
    const [op = '', leg, branchId = leg] = step.split(' ');
    if (branchId === undefined) ledger.close('t', op as End, 100);
    else ledger.book({ gid: 't', branchId, op }, LEGS[leg as keyof typeof LEGS]);
  }
  ledger.audit();
  return { ledger, problems };
}

it.for([
  'action debit',
  'action debit, action debit, action credit, succeed, action credit',
  'action debit, compensate credit, compensate debit, failed, action credit, compensate debit',
  'try debit, try credit, confirm credit, confirm debit, confirm debit, succeed',
  'cancel debit, failed, try debit',
  'failed',
])('accepts %s', (steps) => {
  expect(play(steps).problems).toEqual([]);
});

it.for([
  'action debit, succeed',
  'action debit, action credit, action credit again, succeed',
  'action debit, action credit, compensate credit, succeed',
  'action debit, action credit, succeed, compensate debit',
  'action debit, failed',
  'failed, action debit',
  'try debit, try credit, confirm debit, succeed',
  'try debit, cancel debit, confirm debit, failed',
])('finds the transfer and the account that are wrong after %s', (steps) => {
  expect(play(steps).problems).toEqual([
    expect.stringMatching(/^t (has|got)/),
    expect.stringMatching(/^account \d is off by -?5$/),
  ]);
});

it('finds a reservation that was never cancelled', () => {
  expect(play('try debit, failed').problems).toEqual([
    't has the status failed after [t debit: try]',
  ]);
});

it('forgets ended transfers, keeps their balances, and reports a call after that', () => {
  const { ledger, problems } = play('action debit, action credit, succeed');
  expect(ledger.forget(100)).toEqual([]);
  expect(ledger.lastSucceeded(5)).toEqual(['t']);
  expect(ledger.forget(101)).toEqual(['t']);
  expect(ledger.book({ gid: 't', branchId: 'debit', op: 'action' }, LEGS.debit)).toBe(false);
  ledger.audit();
  expect(problems).toEqual(['t got action debit, but was never sent or ended long ago']);
});
