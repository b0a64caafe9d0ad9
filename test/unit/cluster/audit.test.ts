// The audit of cluster/load.sh notices what it is there to notice.

import { describe, expect, it } from 'vitest';
import { audit, type Transfer } from '../../../cluster/demo/audit.ts';

function auditOf(told: Transfer['told'], status: string | undefined, a: number, b: number) {
  return audit([{ gid: 'g', from: 'a', to: 'b', amount: 30, told }], {
    statuses: new Map(status === undefined ? [] : [['g', status]]),
    openingBalance: 100,
    balances: { a, b },
  });
}

describe('the audit of a load', () => {
  it('accepts a transfer that ended as its client was told', () => {
    expect(auditOf('succeed', 'succeed', 70, 130)).toEqual([]);
    expect(auditOf('failed', 'failed', 100, 100)).toEqual([]);
  });

  it('accepts either end of a transfer whose client was told nothing', () => {
    expect(auditOf(undefined, 'succeed', 70, 130)).toEqual([]);
    expect(auditOf(undefined, undefined, 100, 100)).toEqual([]);
  });

  it('notices a transfer that the cluster has lost, or has ended otherwise', () => {
    expect(auditOf('succeed', undefined, 70, 130)).toEqual([
      'g is lost, but its client was told succeed',
    ]);
    expect(auditOf('failed', 'succeed', 100, 100)).toEqual([
      'g is succeed, but its client was told failed',
    ]);
  });

  it('notices money that has moved twice, or half of the way', () => {
    expect(auditOf('succeed', 'succeed', 40, 160)).toEqual([
      'a holds 40, and not 70',
      'b holds 160, and not 130',
    ]);
    expect(auditOf('failed', 'failed', 70, 100)).toEqual(['a holds 70, and not 100']);
  });
});
