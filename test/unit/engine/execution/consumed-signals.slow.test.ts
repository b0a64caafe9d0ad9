// A retried signal is recognized after continue-as-new (signal-slots.ts SS2).

import { expect, it } from 'vitest';
import { pendingSignals } from '../../../../src/engine/patterns/index.ts';
import type { WorkflowEvent } from '../../../../src/engine/transaction/index.ts';
import { CONTINUE, ROWS_MAX, SUSPEND, Workflows } from './lineage-fixtures.ts';

const range = (first: number, count: number): number[] =>
  Array.from({ length: count }, (_, at) => first + at);

class Account extends Workflows {
  constructor() {
    super(SUSPEND);
  }

  deposit(id: number, { name = 'deposit#', data = '1' } = {}): string {
    const before = pendingSignals(this.get('g')).length;
    const change = { signal: { name, id: String(id), data } };
    const { kind } = this.operate({ kind: 'changeWorkflow', gid: 'g', change, rowsMax: ROWS_MAX });
    if (kind !== 'success') return kind;
    return pendingSignals(this.get('g')).length > before ? 'queued' : 'repeat';
  }

  /** One run, which gets these deposits, consumes the first `count`, and continues as new. */
  consume(ids: readonly number[], count = ids.length): this {
    for (const id of ids) expect(this.deposit(id)).toBe('queued');
    const events = range(1, count).flatMap((slot): WorkflowEvent[] => [
      { type: 'wait', name: `deposit#${slot}`, durationMs: 0 },
      { type: 'result', name: `deposit#${slot}`, status: 'succeed', data: '' },
    ]);
    this.work('g', events, [CONTINUE]);
    expect(pendingSignals(this.get('g'))).toHaveLength(ids.length - count);
    return this;
  }
}

it.each([
  ['one run', [range(0, 203)]],
  ['several runs', [range(0, 100), range(100, 100), range(200, 3)]],
  ['a run before two that had none', [range(0, 203), [], []]],
])('SS2: of the signals of %s, exactly the newest 200 are remembered', (_, runs) => {
  const account = new Account();
  for (const ids of runs) account.consume(ids);
  expect(range(0, 203).filter((id) => account.deposit(id) !== 'repeat')).toEqual([0, 1, 2]);
});

it('SS2: signals that are still queued are recognized too, and displace none of the 200', () => {
  const account = new Account().consume(range(0, 203), 200);
  expect(range(0, 204).filter((id) => account.deposit(id) !== 'repeat')).toEqual([203]);
});

it('SS2: a remembered id is refused with other data, and is free for another name', () => {
  const account = new Account().consume([7]);
  expect(account.deposit(7, { data: '2' })).toBe('failure');
  expect(account.deposit(7, { name: 'bonus#' })).toBe('queued');
});
