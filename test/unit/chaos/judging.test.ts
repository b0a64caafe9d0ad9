// What a chaos run judges by, besides the checker of histories: outcomes, money and silence.

import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { Books } from '../../cluster/chaos/history/books.ts';
import type { Plan, Status } from '../../cluster/chaos/history/model.ts';
import { outcomeOfAnswer, outcomeOfError } from '../../cluster/chaos/history/outcomes.ts';
import { longestSilence, silenceTable } from '../../cluster/chaos/history/silence.ts';
import { FAULTS, withSequel } from '../../cluster/chaos/rig/faults.ts';

describe('the outcome of a request', () => {
  it.each([
    [503, '{"code":"NO_LEADER"}', { kind: 'nothingDone' }],
    [408, '{"code":"RECEIVE_TIMEOUT"}', { kind: 'nothingDone' }],
    [504, '{"code":"OUTCOME_UNKNOWN"}', { kind: 'unknown' }],
    [500, '{"code":"INTERNAL"}', { kind: 'wrong' }],
    [503, '{"message":"FAILURE"}', { kind: 'wrong' }],
    [409, "current status 'failed', cannot sumbmit.", { kind: 'conflict', status: 'failed' }],
  ])('that is answered with %d %s is %j', (status, text, outcome) => {
    expect(outcomeOfAnswer({ kind: 'submit' }, { status, text })).toMatchObject(outcome);
  });

  it('without an answer is unknown, unless the connection was refused', () => {
    const codes = ['ECONNRESET', 'UND_ERR_HEADERS_TIMEOUT', 'ECONNREFUSED'];
    const kinds = codes.map((code) => outcomeOfError({ code }).kind);
    expect(kinds).toEqual(['unknown', 'unknown', 'nothingDone']);
  });
});

describe('the audit of the money', () => {
  const saga: Plan = { type: 'saga', isRefused: false };
  const tcc: Plan = { type: 'tcc', atTimeout: 'never' };

  function audit(plan: Plan, calls: string, status?: Status, ...branches: string[]) {
    const books = new Books();
    books.announce('g', { plan, from: 'a1', to: 'a2', amount: 7 });
    for (const [op, branch] of calls.split(', ').map((call) => call.split(' '))) {
      books.call('g', branch!, op!);
    }
    return books.audit(new Map(status && [['g', { status, branches }]]));
  }

  it('accepts calls that are repeated or late', () => {
    expect(audit(saga, 'action 01, action 02, action 01', 'succeed')).toEqual([]);
    expect(audit(tcc, 'confirm 01, try 01, confirm 01', 'succeed', '01')).toEqual([]);
    expect(audit(tcc, 'cancel 01, try 01', 'failed', '01')).toEqual([]);
  });

  it('finds a step that was left out', () => {
    expect(audit(saga, 'action 01', 'succeed')).toEqual([
      'g is succeed after [action 01] instead of [action 01, action 02]',
      'account a2 is off by -7',
    ]);
  });

  it('finds a compensation that was left out', () => {
    const calls = 'action 01, action 02, compensate 02';
    expect(audit({ type: 'saga', isRefused: true }, calls, 'failed')).toContain(
      'account a1 is off by -7',
    );
  });

  it('finds a branch that was forgotten, or both confirmed and cancelled', () => {
    expect(audit(tcc, 'try 01', 'failed')).toEqual(['account a1 is off by -7']);
    expect(audit(tcc, 'confirm 01, cancel 01', 'succeed', '01')).toContain(
      'account a1 is off by 7',
    );
  });

  it('finds a transaction that ran without being recorded, although the total is right', () => {
    expect(audit(saga, 'action 01, action 02', 'absent')).toHaveLength(3);
  });

  it('finds a transaction that has not ended', () => {
    expect(audit(saga, 'action 01')).toContain('g has not ended');
  });
});

describe('silence', () => {
  it('is the longest gap, also at the beginning and at the end', () => {
    const confirmedMs = [0, 500, 510, 600, 610, 2000];
    expect(longestSilence(confirmedMs, 490, 620)).toBe(90);
    expect(longestSilence(confirmedMs, 300, 620)).toBe(200);
    expect(longestSilence(confirmedMs, 490, 910)).toBe(300);
    expect(longestSilence(confirmedMs, 700, 800)).toBe(100);
  });

  it('is told for each class that has happened', () => {
    const rounds = [900, 20, 1000, 40].map((duringMs, i) => ({
      fault: 'a',
      duringMs,
      healingMs: i,
    }));
    const table = silenceTable(
      ['a', 'b', 'c'],
      [...rounds, { fault: 'c', duringMs: 5, healingMs: 6 }],
    );
    expect(table.split('\n').slice(2)).toEqual([
      '| `a` | 4 | 470 | 1000 | 3 |',
      '| `c` | 1 | 5 | 5 | 6 |',
    ]);
  });
});

it('docs/reference/guarantees.md names every class of faults', () => {
  const page = readFileSync(
    new URL('../../../docs/reference/guarantees.md', import.meta.url),
    'utf8',
  );
  for (const { name } of FAULTS.flatMap(withSequel)) expect(page).toContain(`\`${name}\``);
});
